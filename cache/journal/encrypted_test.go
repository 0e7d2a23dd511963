package journal

import (
	"errors"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/storage/disk"
)

// An encrypted journal goes on in a new segment after a restart and after a full disk, and never needs room for a copy.
func TestEncryptedSegmentsAreNeverCopied(t *testing.T) {
	full := false
	mem := disk.NewMem()
	watched := disk.Faulty(filling{mem, &full}, func(_ disk.Op, name string) error {
		if strings.Contains(name, suffix+".") {
			t.Errorf("%s is a copy of a segment", name)
		}
		return nil
	})
	w := &work{form: forms["encrypted"]}
	for range 3 {
		j, err := Open(Config{}, w.form(watched), "node")
		if err := errors.Join(err, w.append(j, 1000)); err != nil {
			t.Fatal(err)
		}
		full = true
		for range 3 {
			if _, _, err := j.Append(Record{Type: Write, Ino: 2, Len: 1500}, make([]byte, 1500)); !errors.Is(err, ErrFull) {
				t.Fatal(err)
			}
		}
		full = false
		if err := errors.Join(w.append(j, 1000), steps["sync"](j, w), j.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if files, bytes, err := Unpublished(w.form(mem), "node"); files != 1 || bytes != 6000 || err != nil {
		t.Errorf("%d files and %d bytes are unpublished: %v", files, bytes, err)
	}
	w.check(t, mem.Crash(nil, 0))
}

// A segment whose header is damaged must not pass for an empty one.
func TestDamagedHeaderIsRefused(t *testing.T) {
	mem := disk.NewMem()
	w := &work{form: forms["encrypted"]}
	j, err := Open(Config{}, w.form(mem), "node")
	if err := errors.Join(err, w.append(j, 100), j.Sync(), j.Close()); err != nil {
		t.Fatal(err)
	}
	f, err := mem.Open(segmentName(1), disk.ReadWrite)
	if err == nil {
		_, err = f.WriteAt(make([]byte, 512), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Config{}, w.form(mem), "node"); !errors.Is(err, disk.ErrNotEncrypted) {
		t.Errorf("got %v", err)
	}
}
