package matrix

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// Nothing here waits for a change to arrive: once a call has returned, every protocol must show it at every site.
func TestMatrix(t *testing.T) {
	f := openFabric(t)
	east, west := f.site(t, "east"), f.site(t, "west")
	m := &matrix{writers: f.clients(t, east, "main"), readers: f.clients(t, west, "main")}
	guest := harness.OpenGuestAs(t, uid, gid, kernelMount(east, "main"), kernelMount(west, "main"), kernelMount(west, "frozen"))
	m.writers[kernelNFS4] = kernelClient{guest, 0}
	m.readers[kernelNFS4] = kernelClient{guest, 1}
	for _, protocol := range slices.Sorted(maps.Keys(m.writers)) {
		t.Run("written by "+protocol, func(t *testing.T) { m.write(t, protocol) })
	}
	frozen := f.clients(t, west, "frozen")
	frozen[kernelNFS4] = kernelClient{guest, 2}
	t.Run("read-only portal", func(t *testing.T) { m.readOnly(t, frozen) })
}

type matrix struct{ writers, readers map[string]client }

// files is what a directory should have, by name.
type files map[string][]byte

func random(n int) []byte {
	p := make([]byte, n)
	rand.Read(p)
	return p
}

const (
	large   = "two words & 100% + #1.bin"
	foreign = "данные 数据 é.txt"
	renamed = "νέο όνομα.bin"
)

func (m *matrix) write(t *testing.T, protocol string) {
	w, dir := m.writers[protocol], "by "+protocol
	want := files{large: random(2<<20 + 17), foreign: random(300), "empty": {}}
	began := time.Now()
	must(t, w.Mkdir(dir))
	for name, content := range want {
		must(t, w.Put(dir+"/"+name, content))
	}
	for name := range want {
		i, err := m.readers["FUSE"].Stat(dir + "/" + name)
		if must(t, err); i.ModTime.Before(began.Add(-time.Minute)) || i.ModTime.After(time.Now().Add(time.Minute)) {
			t.Errorf("%s was written at %v, and has the time %v", name, began, i.ModTime)
		}
	}
	m.check(t, "after writing", m.readers, dir, want)

	want[foreign] = random(200) // shorter, so that a leftover would show
	must(t, w.Put(dir+"/"+foreign, want[foreign]))
	must(t, w.Rename(dir+"/"+large, dir+"/"+renamed))
	must(t, w.Remove(dir+"/empty"))
	want[renamed] = want[large]
	delete(want, large)
	delete(want, "empty")
	m.check(t, "after replacing, renaming and removing", m.readers, dir, want, large, "empty")
}

// check reads a directory with every protocol at once. gone are names that it no longer has.
func (m *matrix) check(t *testing.T, when string, readers map[string]client, dir string, want files, gone ...string) {
	times := map[string]time.Time{}
	for name := range want {
		i, err := m.writers["FUSE"].Stat(dir + "/" + name)
		must(t, err)
		times[name] = i.ModTime
	}
	var all sync.WaitGroup
	for protocol, r := range readers {
		all.Go(func() {
			complain := func(problem any) { t.Errorf("%s, read by %s: %v", when, protocol, problem) }
			names, err := r.List(dir)
			if slices.Sort(names); err != nil || !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
				complain(fmt.Sprintf("the listing is %q: %v", names, err))
			}
			for name, content := range want {
				if err := checkFile(r, dir+"/"+name, content, times[name]); err != nil {
					complain(fmt.Sprint(name, ": ", err))
				}
			}
			for _, name := range gone {
				if _, err := r.Stat(dir + "/" + name); err == nil {
					complain(name + " is still there")
				}
			}
		})
	}
	all.Wait()
}

func checkFile(r client, path string, want []byte, changed time.Time) error {
	i, err := r.Stat(path)
	switch {
	case err != nil:
		return err
	case i.IsDir || i.Size != int64(len(want)):
		return fmt.Errorf("%+v, want a file of %d bytes", i, len(want))
	case i.ModTime.Sub(changed).Abs() >= time.Second: // some protocols have whole seconds
		return fmt.Errorf("its time is %v, want %v", i.ModTime, changed)
	case i.UID != -1 && i.UID != uid || i.GID != -1 && i.GID != gid:
		return fmt.Errorf("it belongs to %d:%d", i.UID, i.GID)
	}
	got, err := r.Get(path)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("wrong content, of %d bytes", len(got))
	}
	return err
}

func (m *matrix) readOnly(t *testing.T, frozen map[string]client) {
	w, want := m.writers["FUSE"].(fuseClient), files{"old": random(100)}
	must(t, w.Mkdir("archive"))
	must(t, w.Put("archive/old", want["old"]))
	must(t, w.Chtimes("archive/old", time.Time{}, time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)))
	for protocol, c := range frozen {
		for change, err := range map[string]error{
			"create":  c.Put("archive/new", random(1)),
			"replace": c.Put("archive/old", random(1)),
			"mkdir":   c.Mkdir("archive/dir"),
			"rename":  c.Rename("archive/old", "archive/moved"),
			"remove":  c.Remove("archive/old"),
		} {
			if err == nil {
				t.Errorf("%s: %s succeeds", protocol, change)
			}
		}
	}
	m.check(t, "in the read-only portal", frozen, "archive", want)
}
