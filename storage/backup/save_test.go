package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestATableIsReadOnlyWhenItIsNew(t *testing.T) {
	b, src, now := &mem.Bucket{}, open(t), time.Unix(1e9, 0)
	var mu sync.Mutex
	var opened []string
	watched := disk.Faulty(src, func(op disk.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if op == disk.OpOpen {
			opened = append(opened, name)
		}
		return nil
	})
	var saver Saver
	save := func(database string, wantOpened ...string) Manifest {
		t.Helper()
		opened, now = nil, now.Add(time.Hour)
		name, err := saver.Save(t.Context(), b, "c", now, []Source{{Path: "db", Dir: watched}}, map[string]any{"db": database})
		if err != nil {
			t.Fatal(err)
		}
		if slices.Sort(opened); !slices.Equal(opened, wantOpened) {
			t.Errorf("it has read %q, want %q", opened, wantOpened)
		}
		m, err := Read(t.Context(), b, name)
		dir := open(t)
		if err == nil {
			err = Restore(t.Context(), b, m, dir)
		}
		if err != nil {
			t.Fatal(err)
		}
		if db, _ := dir.Dir("db"); !maps.Equal(contents(t, db), contents(t, src)) {
			t.Errorf("restored: %q", contents(t, db))
		}
		return m
	}
	write(t, src, "1.sst", "one")
	write(t, src, "MANIFEST", "a")
	save("first", "1.sst", "MANIFEST")
	write(t, src, "2.sst", "two")
	write(t, src, "MANIFEST", "b")
	m := save("first", "2.sst", "MANIFEST")
	if err := b.Delete(t.Context(), m.Files[0].Key); err != nil {
		t.Fatal(err)
	}
	save("first", "1.sst", "MANIFEST")
	write(t, src, "1.sst", "ONE")
	save("second", "1.sst", "2.sst", "MANIFEST")
}

// distant is a bucket that takes a second for each transfer.
type distant struct{ mem.Bucket }

func (d *distant) Put(ctx context.Context, key string, p []byte) error {
	time.Sleep(time.Second)
	return d.Bucket.Put(ctx, key, p)
}

func (d *distant) Get(ctx context.Context, key string, off int64, p []byte) error {
	time.Sleep(time.Second)
	return d.Bucket.Get(ctx, key, off, p)
}

func (d *distant) Delete(ctx context.Context, key string) error {
	time.Sleep(time.Second)
	return d.Bucket.Delete(ctx, key)
}

func TestFilesAreTransferredSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds = 3
		b, src, began := &distant{}, open(t), time.Now()
		for i := range rounds * maxTransfers {
			write(t, src, fmt.Sprint(i), fmt.Sprint(i))
		}
		name, err := Save(t.Context(), b, "c", began, []Source{{Path: "db", Dir: src}})
		if err != nil {
			t.Fatal(err)
		}
		m, err := Read(t.Context(), b, name)
		if err == nil {
			err = Restore(t.Context(), b, m, open(t))
		}
		if took := time.Since(began); err != nil || took != 2*(rounds+1)*time.Second {
			t.Errorf("a backup and a restore took %v of simulated time: %v", took, err)
		}

		if _, err := Save(t.Context(), b, "c", time.Now(), []Source{{Path: "db", Dir: open(t)}}); err != nil {
			t.Fatal(err)
		}
		began = time.Now()
		_, err = Prune(t.Context(), b, 1)
		if took := time.Since(began); err != nil || took != (rounds+2)*time.Second { // one manifest is read, and one deleted
			t.Errorf("removing the backup took %v of simulated time: %v", took, err)
		}
	})
}
