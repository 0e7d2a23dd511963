package spoke_test

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// Times in a bubble, where they are exact.
const (
	rtt    = 100 * time.Millisecond
	expiry = 40 * time.Second // by then a site that is cut off has lost its lease, and the hub has looked at it
)

var durable = fabric.Policy{DurableAtSpoke: true}

// farSite is a caller at a spoke behind a long link, who works by paths.
type farSite struct {
	*local.Spoke
	*local.Link
	t      *testing.T
	policy fabric.Policy
	who    fabric.Cred
}

// twoSites runs a test in a bubble. Site a has the policy and is used as by FUSE, b as by S3.
func twoSites(t *testing.T, policy fabric.Policy, test func(t *testing.T, h *local.Hub, a, b *farSite)) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		a, b := &farSite{t: t, policy: policy, who: fabric.Cred{Commit: fabric.CommitSync}}, &farSite{t: t}
		a.Spoke, a.Link = h.Far("a", spoke.Config{}, rtt)
		b.Spoke, b.Link = h.Far("b", spoke.Config{}, rtt)
		test(t, h, a, b)
	})
}

func (s *farSite) fs() fabric.FS {
	s.Site.Set("main", s.Spoke.Spoke, "/", s.policy)
	return s.Portal("main").As(s.who)
}

func (s *farSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// crash ends the spoke and starts it again; keep percent of what was not synced is there.
func (s *farSite) crash(keep int) { s.Cut(rand.New(rand.NewPCG(1, 1)), keep) }

func (s *farSite) find(p string) (a fabric.Attr, err error) {
	a.Ino = fabric.RootIno
	for name := range strings.SplitSeq(p, "/") {
		if a, err = s.fs().Lookup(s.t.Context(), a.Ino, name); err != nil {
			break
		}
	}
	return a, err
}

func (s *farSite) ino(p string) fabric.Ino {
	s.t.Helper()
	a, err := s.find(p)
	s.must(err)
	return a.Ino
}

// make makes a name unless it is there.
func (s *farSite) make(p string, t fabric.Type) fabric.Ino {
	s.t.Helper()
	a, err := s.find(p)
	if fabric.CodeOf(err) == fabric.NotExist {
		a, _, err = s.fs().Make(s.t.Context(), s.ino(path.Dir(p)), path.Base(p), fabric.NodeSpec{Type: t, Mode: 0o755})
	}
	s.must(err)
	return a.Ino
}

func (s *farSite) mkdir(p string) fabric.Ino { return s.make(p, fabric.TypeDir) }

// add appends to a file, made if necessary, and closes it.
func (s *farSite) add(p, text string) fabric.Ino {
	s.t.Helper()
	f, err := s.fs().Open(s.t.Context(), s.make(p, fabric.TypeFile), fabric.OpenWrite)
	s.must(err)
	_, _, err = f.Append(s.t.Context(), []byte(text))
	s.must(err)
	s.must(f.Close(s.t.Context()))
	return f.Ino()
}

func (s *farSite) sync(ino fabric.Ino) {
	s.t.Helper()
	s.must(s.fs().Sync(s.t.Context(), ino))
}

func (s *farSite) remove(p string) error {
	_, err := s.fs().Remove(s.t.Context(), s.ino(path.Dir(p)), path.Base(p), fabric.RemoveFile, fabric.Cond{})
	return err
}

func (s *farSite) rename(from, to string) {
	s.t.Helper()
	_, _, err := s.fs().Rename(s.t.Context(), s.ino(path.Dir(from)), path.Base(from), s.ino(path.Dir(to)), path.Base(to), fabric.RenameReplace)
	s.must(err)
}

func (s *farSite) link(from, to string) {
	s.t.Helper()
	_, _, err := s.fs().Link(s.t.Context(), s.ino(from), s.ino(path.Dir(to)), path.Base(to))
	s.must(err)
}

// show tells what is at a path: a file's text, {name:… name:…} of a directory, or <the error>. Parked names
// are left out, since they have numbers in them.
func (s *farSite) show(p string) string {
	failed := func(err error) string { return fmt.Sprintf("<%v>", fabric.CodeOf(err)) }
	ctx := s.t.Context()
	a, err := s.find(p)
	if err != nil {
		return failed(err)
	}
	if a.Type == fabric.TypeDir {
		var all []string
		for e, err := range s.fs().ReadDir(ctx, a.Ino, fabric.Pos{}) {
			if err != nil {
				return failed(err)
			}
			text := s.show(p + "/" + e.Name)
			if p != namespace.ParkName {
				text = e.Name + ":" + text
			}
			all = append(all, text)
		}
		slices.Sort(all)
		return "{" + strings.Join(all, " ") + "}"
	}
	f, err := s.fs().Open(ctx, a.Ino, fabric.OpenRead)
	if err != nil {
		return failed(err)
	}
	defer f.Close(ctx)
	text := make([]byte, 100)
	n, err := f.ReadAt(ctx, text, 0)
	if err != nil {
		return failed(err)
	}
	return string(text[:n])
}

func (s *farSite) sees(p, want string) {
	s.t.Helper()
	if got := s.show(p); got != want {
		s.t.Errorf("%s is %s, want %s", p, got, want)
	}
}

// trips is how many round trips f takes.
func trips(f func()) int {
	start := time.Now()
	f()
	return int((time.Since(start) + rtt - 1) / rtt)
}

// returns are the ways in which a site that was cut off comes back.
var returns = map[string]func(s *farSite){
	"healed":    func(s *farSite) { s.Heal(); time.Sleep(expiry) },
	"restarted": func(s *farSite) { s.crash(100); time.Sleep(expiry) },
}

// eachReturn is twoSites for each of them.
func eachReturn(t *testing.T, policy fabric.Policy, test func(t *testing.T, h *local.Hub, a, b *farSite, back func())) {
	for name, back := range returns {
		t.Run(name, func(t *testing.T) {
			twoSites(t, policy, func(t *testing.T, h *local.Hub, a, b *farSite) { test(t, h, a, b, func() { back(a) }) })
		})
	}
}
