package format

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/prefetch"
)

func zipFile(names ...string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range names {
		f, _ := w.CreateRaw(&zip.FileHeader{Name: name, CompressedSize64: 1000, UncompressedSize64: 1000})
		f.Write(make([]byte, 1000))
	}
	w.Close()
	return b.Bytes()
}

const tensorHeader = `{"__metadata__":{"format":"pt"},"b":{"dtype":"F32","data_offsets":[40,100]},"a":{"data_offsets":[0,40]}}`

func safetensorsFile() []byte {
	return slices.Concat(binary.LittleEndian.AppendUint64(nil, uint64(len(tensorHeader))), []byte(tensorHeader), make([]byte, 100))
}

// parquetFile has one row group of two columns, of which the second has a dictionary page.
func parquetFile() []byte {
	footer := []byte{
		0x15, 2, // version
		0x19, 0x1c, 0x48, 1, 's', 0, // schema
		0x16, 20, // rows
		0x19, 0x1c, 0x19, 0x2c, // row groups, and the columns of the first
		0x26, 8, 0x1c, 0x76, 60, 0x26, 8, 0, 0, // 30 bytes at 4
		0x26, 68, 0x1c, 0x76, 40, 0x26, 80, 0x26, 68, 0, 0, // 20 bytes; data at 40, dictionary at 34
		0, 0,
	}
	return slices.Concat([]byte("PAR1"), make([]byte, 50), footer, binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), []byte("PAR1"))
}

func TestParse(t *testing.T) {
	const data = int64(8 + len(tensorHeader))
	for _, c := range []struct {
		kind prefetch.Kind
		file []byte
		want []Member
	}{
		{prefetch.Zip, zipFile("x.npy", "y.npy"), []Member{{0, 1035, 0, 0}, {1035, 1035, 0, 0}}},
		{prefetch.Zip, zipFile("m/data.pkl", "m/data/0"), []Member{{0, 1040, 0, 0}, {1040, 1038, 0, 1}}},
		{prefetch.Safetensors, safetensorsFile(), []Member{{data, 40, 0, 1}, {data + 40, 60, 0, 2}}},
		{prefetch.Parquet, parquetFile(), []Member{{4, 30, 1, 0}, {34, 20, 2, 0}}},
	} {
		if got, err := Parse(c.kind, bytes.NewReader(c.file), int64(len(c.file))); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("kind %d: got %v, %v; want %v", c.kind, got, err, c.want)
		}
		if got, err := Parse(c.kind, bytes.NewReader(c.file), int64(len(c.file)-30)); err == nil {
			t.Errorf("kind %d: a truncated file has the members %v", c.kind, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(zipFile("m/data.pkl", "m/data/0"))
	f.Add(safetensorsFile())
	f.Add(parquetFile())
	f.Fuzz(func(t *testing.T, file []byte) {
		for _, kind := range []prefetch.Kind{prefetch.Zip, prefetch.Safetensors, prefetch.Parquet} {
			members, _ := Parse(kind, bytes.NewReader(file), int64(len(file)))
			for _, m := range members {
				if m.Off < 0 || m.Len < 0 || m.Off+m.Len > int64(len(file)) {
					t.Errorf("kind %d: member %v lies outside %d bytes", kind, m, len(file))
				}
			}
		}
	})
}

// testdata/generate.py wrote the files with pyarrow, NumPy and safetensors.
func TestParseRealFiles(t *testing.T) {
	load := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	var members map[string][][3]int64
	if err := json.Unmarshal(load("members.json"), &members); err != nil || len(members) != 3 {
		t.Fatalf("%d files, %v", len(members), err)
	}
	for name, want := range members {
		file := load(name)
		if got := Recognise(bytes.NewReader(file), int64(len(file))); got != prefetch.KindOf(name) {
			t.Errorf("%s is taken for kind %d", name, got)
		}
		if got := Recognise(bytes.NewReader(file[1:]), int64(len(file)-1)); got != prefetch.NoSuffix {
			t.Errorf("%s without its first byte is taken for kind %d", name, got)
		}
		got, err := Parse(prefetch.KindOf(name), bytes.NewReader(file), int64(len(file)))
		// A zip member's local header may be longer than the index says, so its length is close but not exact.
		same := slices.EqualFunc(got, want, func(m Member, w [3]int64) bool {
			return m.Off == w[0] && int64(m.Column) == w[2] && (m.Len == w[1] || name == "sample.npz" && m.Len < w[1] && m.Len >= w[1]-32)
		})
		if err != nil || !same {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
}

func TestLayersAreOrderedByTheirNumbers(t *testing.T) {
	want := []string{"embed", "layers.1.a", "layers.1.b", "layers.2.a", "layers.10.a", "layers.19.a", "layers.100.a", "norm"}
	if got := slices.SortedFunc(slices.Values(slices.Sorted(slices.Values(want))), compareLayers); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
