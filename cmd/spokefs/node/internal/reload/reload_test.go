package reload

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func parse(t *testing.T, text string) config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte("[hub]\ndata = '/hub'\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestReload(t *testing.T) {
	r := New(parse(t, "cache = '1GiB'"))
	var keep, calls int
	var refusal error
	r.Handle("hub.backup", func(c config.Config) error { keep, calls = c.Hub.Backup.Keep, calls+1; return nil })
	r.Handle("hub.scrub", func(config.Config) error { return refusal })

	for i, step := range []struct {
		text, want string
		refusal    error
	}{
		{text: "cache = '1024MiB'\nlease = '15s'", want: "{[] []} <nil>"},
		{text: "backup.keep = 3\nscrub_budget = '1GiB'", want: "{[hub.backup.keep] [hub.cache hub.scrub_budget]} <nil>"},
		{text: "backup.keep = 3", want: "{[] [hub.cache]} <nil>"}, // reported until the restart
		{text: "cache = '1GiB'\nscrub = '1d'\nbackup.keep = 4", refusal: errors.New("no"), want: "{[hub.backup.keep] []} hub.scrub: no"},
		{text: "cache = '1GiB'\nscrub = '1d'\nbackup.keep = 4\n[[hub.source]]\nbucket = 'other'", want: "{[hub.scrub] [hub.source]} <nil>"},
	} {
		refusal = step.refusal
		cfg := parse(t, step.text)
		if got := fmt.Sprint(r.Reload(cfg)); got != step.want {
			t.Errorf("%q: got %s, want %s", step.text, got, step.want)
		}
		if calls != i+1 || keep != cfg.Hub.Backup.Keep {
			t.Errorf("%q: the handler ran %d times and last saw keep = %d", step.text, calls, keep)
		}
	}

	calls = 0
	if _, err := r.Reload(parse(t, "[spoke]\ndata = '/spoke'")); err == nil || !strings.Contains(err.Error(), "[spoke] table") || calls > 0 {
		t.Errorf("a new table: %v, after %d calls of the handler", err, calls)
	}
}
