package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage/disk"
)

// written makes a log of n commands and gives its directory, its segment and where the last byte in that is.
func written(t *testing.T, n int) (path, segment string, end int) {
	path = t.TempDir()
	l := listen(t)
	m := startMember(t, path, "a", []Voter{{ID: "a", Addr: l.Addr().String()}}, l, &tape{})
	awaitLeader(t, m)
	for i := range n {
		if _, err := m.log.Propose(t.Context(), command(i)); err != nil {
			t.Fatal(err)
		}
	}
	m.stop()
	all, err := filepath.Glob(filepath.Join(path, "*.wal"))
	if err != nil || len(all) != 1 {
		t.Fatalf("segments %v, %v", all, err)
	}
	p, err := os.ReadFile(all[0])
	if err != nil {
		t.Fatal(err)
	}
	return path, filepath.Base(all[0]), len(bytes.TrimRight(p, "\x00"))
}

func command(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%04d ", i), 100) }

// A log whose end a power loss tore, in the midst of an entry or between two, with zeros behind it or
// with nothing, starts with the entries before that, and takes new ones.
func TestTornTail(t *testing.T) {
	const n = 20
	path, segment, end := written(t, n)
	for _, cut := range []int{1, 300, end / 2} {
		for _, short := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d bytes, cut %v", cut, short), func(t *testing.T) {
				t.Parallel()
				torn := t.TempDir()
				if err := os.CopyFS(torn, os.DirFS(path)); err != nil {
					t.Fatal(err)
				}
				name := filepath.Join(torn, segment)
				st, err := os.Stat(name)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.Truncate(name, int64(end-cut)); err != nil {
					t.Fatal(err)
				}
				if !short {
					if err := os.Truncate(name, st.Size()); err != nil {
						t.Fatal(err)
					}
				}
				l := listen(t)
				m := startMember(t, torn, "a", []Voter{{ID: "a", Addr: l.Addr().String()}}, l, &tape{})
				defer m.stop()
				awaitLeader(t, m)
				if _, err := m.log.Propose(t.Context(), []byte("new")); err != nil {
					t.Fatal(err)
				}
				got := m.machine.all()
				if len(got) < 2 || got[len(got)-1] != "new" {
					t.Fatalf("%d commands", len(got))
				}
				for i, c := range got[:len(got)-1] {
					if c != string(command(i)) {
						t.Fatalf("command %d is another", i)
					}
				}
			})
		}
	}
}

// A full disk ends the process by name; what was acknowledged before is there once it has room.
func TestFullDisk(t *testing.T) {
	testenv.Long(t)
	path := t.TempDir()
	if err := unix.Mount("tmpfs", path, "tmpfs", 0, "mode=0700,size=40m"); err != nil {
		t.Skip("a small disk needs root: ", err)
	}
	t.Cleanup(func() { unix.Unmount(path, unix.MNT_DETACH) })
	dir, err := disk.OS(path)
	if err != nil {
		t.Fatal(err)
	}
	voters := []Voter{{ID: "a", Addr: "alone"}}
	died := make(chan error, 1)
	open := func(m *tape) *member {
		log, err := New(Config{Group: "g", Node: "a", Voters: voters}, m, Deps{
			Disk: dir, Stream: Alone(), Slog: slog.New(slog.DiscardHandler),
			Fatal: func(err error) {
				select {
				case died <- err:
				default:
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		return &member{log: log, machine: m}
	}
	m := open(&tape{})
	awaitLeader(t, m)
	big := bytes.Repeat([]byte{7}, 1<<20-100)
	acked := 0
	for err == nil {
		if _, err = m.log.Propose(t.Context(), big); err == nil {
			acked++
		}
	}
	if err := <-died; !errors.Is(err, disk.ErrNoSpace) {
		t.Errorf("it ended with %v", err)
	}
	m.log.Close()
	if err := unix.Mount("", path, "", unix.MS_REMOUNT, "size=200m"); err != nil {
		t.Fatal(err)
	}
	m = open(&tape{})
	defer m.log.Close()
	awaitLeader(t, m)
	if _, err := m.log.Propose(t.Context(), []byte("new")); err != nil {
		t.Fatal(err)
	}
	got := m.machine.all()
	if len(got) <= acked || slices.ContainsFunc(got[:len(got)-1], func(c string) bool { return c != string(big) }) {
		t.Errorf("%d commands were acknowledged, %d are there", acked, len(got)-1)
	}
}
