package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
)

var testKey = [32]byte{1, 2, 3}

func view(d Dir) Dir { return Encrypted(d, Encryption{Key: testKey}) }

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func content(t *testing.T, d Dir, name string) []byte {
	t.Helper()
	p, err := ReadFile(d, name)
	noError(t, err)
	return p
}

func randomBytes(r *rand.Rand, n int) []byte {
	p := make([]byte, n)
	for i := range p {
		p[i] = byte(r.Uint32())
	}
	return p
}

// wiretap is a disk that remembers all ciphertext that was ever sent to it, including what a crash then loses.
type wiretap struct {
	tappedDir
	t    *testing.T
	seen map[tappedByte]bool
}

type tappedDir = Dir

type tappedByte struct {
	header string
	off    int64
}

type tappedFile struct {
	File
	tap *wiretap
}

func (w *wiretap) Open(name string, m Mode) (File, error) {
	f, err := w.tappedDir.Open(name, m)
	return tappedFile{f, w}, err
}

func (f tappedFile) WriteAt(p []byte, off int64) (int, error) {
	header := make([]byte, headerLen)
	f.ReadAt(header, 0)
	for i := range p {
		if at := (tappedByte{string(header), off + int64(i)}); off >= dataStart {
			if f.tap.seen[at] {
				f.tap.t.Fatalf("offset %d is written twice with one key stream", at.off-dataStart)
			}
			f.tap.seen[at] = true
		}
	}
	return f.File.WriteAt(p, off)
}

// Appends, overwrites, truncations, reopening and power losses: the file always has the right content, what was synced
// stays, and no byte of a key stream is used twice.
func TestEncryptedFileNeverReusesAKeyStream(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 0))
		mem := NewMem()
		tap := &wiretap{mem, t, map[tappedByte]bool{}}
		d := view(tap)
		f, err := d.Open("f", CreateNew)
		noError(t, errors.Join(err, d.Sync()))
		var want []byte
		safe := 0 // how much of it is synced and unchanged since
		for range 60 {
			switch op := r.IntN(10); {
			case op < 5:
				p, off := randomBytes(r, 1+r.IntN(700)), len(want)
				if op == 0 {
					off = r.IntN(len(want) + 1)
				}
				_, err = f.WriteAt(p, int64(off))
				want = append(want, make([]byte, max(off+len(p)-len(want), 0))...)
				copy(want[off:], p)
				safe = min(safe, off)
			case op == 5:
				want = want[:r.IntN(len(want)+1)*r.IntN(2)]
				safe, err = min(safe, len(want)), f.Truncate(int64(len(want)))
			case op == 6:
				safe, err = len(want), f.Sync()
			case op == 7:
				noError(t, f.Close())
				f, err = d.Open("f", ReadWrite)
			default:
				mem = mem.Crash(r, r.IntN(101))
				tap.tappedDir = mem
				d = view(tap)
				left := content(t, d, "f")
				if !bytes.HasPrefix(left, want[:safe]) {
					t.Fatalf("seed %d: a power loss has changed what was synced", seed)
				}
				want, safe = left, len(left)
				f, err = d.Open("f", ReadWrite)
			}
			noError(t, err)
			if got := content(t, d, "f"); !equalButForHoles(got, want) {
				t.Fatalf("seed %d: the file has %d bytes that differ from the %d written", seed, len(got), len(want))
			}
		}
	}
}

// equalButForHoles ignores zeros in want: the rest of a sector that a power loss has left empty may read as noise.
func equalButForHoles(got, want []byte) bool {
	return slices.EqualFunc(got, want, func(g, w byte) bool { return g == w || w == 0 })
}

func TestEncryptedFileIsNotCopiedWithoutNeed(t *testing.T) {
	mem := NewMem()
	d := view(mem)
	f, err := d.Open("f", Create)
	noError(t, err)
	_, err = f.WriteAt([]byte("first"), 0)
	noError(t, errors.Join(err, f.Close()))
	header := content(t, mem, "f")[:headerLen]
	f, err = d.Open("f", ReadWrite)
	noError(t, err)
	want := append([]byte("first"), bytes.Repeat([]byte("secret"), 100_000)...)
	var writers sync.WaitGroup
	for i := range 100 {
		writers.Go(func() { f.WriteAt(want[5+6000*i:][:6000], int64(5+6000*i)) })
	}
	writers.Wait()
	if stored := content(t, mem, "f"); !bytes.HasPrefix(stored, header) || bytes.Contains(stored, []byte("secret")) {
		t.Error("the file was rewritten, or is in the clear")
	}
	a, b := make([]byte, 1001), make([]byte, 3000)
	noError(t, ReadVectorAt(f, 7, a, nil, b))
	if !bytes.Equal(content(t, d, "f"), want) || !bytes.Equal(append(a, b...), want[7:4008]) {
		t.Error("other bytes were read")
	}
	if end := int64(len(want)); WouldRewrite(f, end) || !WouldRewrite(f, end-1) {
		t.Error("WouldRewrite is wrong at the end")
	}
	noError(t, f.Punch(4096, 8192))
	clear(want[4096:][:8192])
	if !bytes.Equal(content(t, d, "f"), want) {
		t.Error("a hole does not read as zeros")
	}
}

func TestEncryptedRefusesOtherFiles(t *testing.T) {
	mem := NewMem()
	noError(t, WriteFile(mem, "clear", bytes.Repeat([]byte("x"), 5000)))
	noError(t, WriteFile(Encrypted(mem, Encryption{Key: [32]byte{9}}), "other key", []byte("x")))
	for _, name := range []string{"clear", "other key"} {
		if _, err := ReadFile(view(mem), name); !errors.Is(err, ErrNotEncrypted) {
			t.Errorf("%s: %v", name, err)
		}
		f, err := Encrypted(mem, Encryption{Key: testKey, Disposable: true}).Open(name, ReadOnly)
		noError(t, err)
		if _, err := f.ReadAt(make([]byte, 1), 0); err != io.EOF {
			t.Errorf("%s is disposable, but not empty: %v", name, err)
		}
	}
	if err := Convert(mem, "other key", testKey, false); !errors.Is(err, ErrNotEncrypted) {
		t.Errorf("a file under another key is converted: %v", err)
	}
}

// Wherever the power is lost, running the conversion again in either direction gives the content.
func TestConvertSurvivesPowerLoss(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	want, mem := randomBytes(r, 9000), NewMem()
	noError(t, WriteFile(mem, "f", want))
	losses := 0
	d := Faulty(mem, func(Op, string) error {
		for _, encrypt := range []bool{true, false} {
			var left Dir = mem.Crash(r, 50)
			noError(t, Convert(left, "f", testKey, encrypt))
			if losses++; encrypt {
				left = view(left)
			}
			if !bytes.Equal(content(t, left, "f"), want) {
				t.Fatal("the content has changed")
			}
		}
		return nil
	})
	for _, encrypt := range []bool{true, false} {
		noError(t, errors.Join(Convert(d, "f", testKey, encrypt), d.Sync()))
	}
	if losses == 0 || !bytes.Equal(content(t, mem, "f"), want) {
		t.Errorf("after %d losses the file is not in the clear again", losses)
	}
}

func TestEncryptedGoldenFile(t *testing.T) {
	const name, text = "encrypted-v1.golden", "A file of a spoke, under the key 01 02 03 and 29 zeros."
	mem := NewMem()
	f, err := mem.Open(name, CreateNew)
	noError(t, err)
	k := deriveKeyStream(testKey, bytes.Repeat([]byte{7}, saltLen))
	_, err = k.writeAt(f, []byte(text), 0)
	noError(t, errors.Join(err, k.writeHeader(f, false)))
	golden.Format(t, "testdata/"+name, content(t, mem, name))
	if string(content(t, view(mem), name)) != text {
		t.Error("the format has changed")
	}
}
