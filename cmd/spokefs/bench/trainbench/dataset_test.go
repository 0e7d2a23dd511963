package trainbench

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/flate"
	"io"
	"testing"
	"time"
)

// small returns a built-in workload scaled down to a few kilobytes per sample, with its data set.
func small(t *testing.T, name string) (Job, *Dataset) {
	t.Helper()
	w, err := WorkloadNamed(name)
	if err != nil {
		t.Fatal(err)
	}
	w.Files, w.Size, w.Step, w.Transfer, w.Batch, w.Samples = 23, 3000, time.Millisecond, 2048, 2, min(w.Samples, 5)
	d, err := NewDataset(w)
	if err != nil {
		t.Fatal(err)
	}
	return Job{Workload: w, Ranks: 1, Epochs: 2, Order: Torch, Seed: 7, Subset: 1}, d
}

func TestReferenceDataset(t *testing.T) {
	d, err := NewDataset(workloads[0])
	if err != nil {
		t.Fatal(err)
	}
	if mean := d.Bytes() / int64(len(d.Files)); len(d.Files) != 4000 || len(d.dirs()) != 40 || mean < 108_000 || mean > 112_000 {
		t.Errorf("%d files in %d directories, mean size %d", len(d.Files), len(d.dirs()), mean)
	}
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.BestCompression)
	n, _ := io.Copy(w, d.Files[0].Reader())
	if w.Close(); int64(packed.Len()) < n {
		t.Errorf("%d bytes compress to %d", n, packed.Len())
	}
}

func TestVerifyFindsAnyWrongByte(t *testing.T) {
	_, d := small(t, "shards")
	f := d.Files[0]
	data, _ := io.ReadAll(f.Reader())
	for off := 0; off+700 < len(data); off += 37 {
		part := bytes.Clone(data[off : off+700])
		if err := f.verify(part, int64(off)); err != nil {
			t.Fatal(err)
		}
		part[off%700] ^= 1
		if f.verify(part, int64(off)) == nil {
			t.Fatalf("a flipped bit at offset %d passed", off+off%700)
		}
	}
}

func TestContainersAreValid(t *testing.T) {
	_, d := small(t, "shards")
	members, r := 0, tar.NewReader(d.Files[0].Reader())
	for _, err := r.Next(); err != io.EOF; _, err = r.Next() {
		if members++; err != nil {
			t.Fatal(err)
		}
	}
	if members != 5 {
		t.Errorf("the shard has %d members, want 5", members)
	}

	_, d = small(t, "unet3d")
	z, err := zip.NewReader(d.Files[0].Reader(), d.Files[0].Size)
	if err != nil {
		t.Fatal(err)
	}
	member, err := z.Open("x.npy")
	if err == nil {
		_, err = io.Copy(io.Discard, member) // checks the CRC
	}
	if err != nil {
		t.Error(err)
	}
}

func TestRealRates(t *testing.T) {
	for name, megabytes := range map[string]int{"retinanet-b200": 163, "resnet50-h100": 205} {
		if w, err := WorkloadNamed(name); err != nil || int(w.Demand()/1e6+0.5) != megabytes {
			t.Errorf("%s reads %.0f bytes a second: %v", name, w.Demand(), err)
		}
	}
}
