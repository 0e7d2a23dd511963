package warmup

import (
	"bytes"
	"log/slog"
	"os"
	"testing"
)

func TestGoldenState(t *testing.T) {
	golden, err := os.ReadFile("testdata/warm-v1.json")
	if err != nil {
		t.Fatal(err)
	}
	var saved []byte
	m := &Manager{deps: Deps{Load: func() ([]byte, error) { return golden, nil }, Save: func(p []byte) error { saved = p; return nil }}}
	if err := m.load(); err != nil {
		t.Fatal(err)
	}
	if err := m.saveLocked(); err != nil || !bytes.Equal(saved, golden) || !m.jobs[0].live() || m.jobs[1].live() {
		t.Errorf("saved %s, %v", saved, err)
	}
}

func TestUnreadableStateIsKept(t *testing.T) {
	for _, text := range []string{`{"version":2}`, `{"version":1,"jo`} {
		m := New(Deps{
			Load: func() ([]byte, error) { return []byte(text), nil },
			Save: func([]byte) error { t.Error("the state was overwritten"); return nil },
			Log:  slog.New(slog.DiscardHandler),
		})
		if _, err := m.WarmJobs(t.Context()); err == nil || m.saveLocked() == nil {
			t.Errorf("%s was accepted", text)
		}
		m.Close()
	}
}
