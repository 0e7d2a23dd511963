package dirsource

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

func TestAVersionLastsAsLongAsItsBytes(t *testing.T) {
	write := func(body string) func(string) error {
		return func(f string) error { return os.WriteFile(f, []byte(body), 0o644) }
	}
	for name, c := range map[string]struct {
		change             func(file string) error
		sampled, unsampled error
	}{
		"chmod":          {func(f string) error { return os.Chmod(f, 0o600) }, nil, nil},
		"link":           {func(f string) error { return os.Link(f, f+"2") }, nil, nil},
		"growth":         {write("xy"), nil, storage.ErrChanged},
		"rewrite":        {write("y"), storage.ErrChanged, storage.ErrChanged},
		"longer rewrite": {write("yx"), storage.ErrChanged, storage.ErrChanged},
		"truncation":     {write(""), storage.ErrChanged, storage.ErrChanged},
	} {
		s, dir := newSource(t, "f")
		must(t, os.Chtimes(dir+"/f", time.Time{}, time.Unix(1, 0)))
		found, _, err := s.Inspect(t.Context(), []namespace.ObjectChange{{Key: "f"}})
		must(t, err)
		samples, err := s.Sample(t.Context(), found)
		must(t, errors.Join(err, c.change(dir+"/f")))
		for sample, want := range map[string]error{samples[0]: c.sampled, "": c.unsampled} {
			if err := s.GetSimilar(t.Context(), "f", found[0].ETag+sample, 0, make([]byte, 1)); !errors.Is(err, want) || samples[0] == "" {
				t.Errorf("%s with sample %q: %v, want %v", name, sample, err, want)
			}
		}
	}
}

func TestOnlyRecentWholeSecondsHideRewrites(t *testing.T) {
	for ctime, want := range map[int64]bool{100e9: true, 103e9: true, 100e9 + 1: false, 50e9: false} {
		if v := (version{ctime: ctime}); v.hidesRewrites(time.Unix(100, 5e8)) != want {
			t.Errorf("ctime %d: want %v", ctime, want)
		}
	}
}
