package mountkeeper

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
)

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectError(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want an error with %q", err, words)
	}
}

// serve runs a keeper until the function that it returns is called, which gives the keeper's result.
func serve(t *testing.T, socket string) func() error {
	k, err := Listen(socket, quiet)
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- k.Serve(ctx, Config{Hold: time.Hour}) }()
	return func() error {
		cancel()
		return <-result
	}
}

// pipeMount returns a stand-in for a mount, and a file that reaches its end once nobody holds that.
func pipeMount(t *testing.T, key string) (Mount, *os.File) {
	r, w, err := os.Pipe()
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return Mount{Key: key, Description: []byte(`{"a":1}`), Files: []*os.File{w}}, r
}

func TestMountsPassFromSpokeToSpoke(t *testing.T) {
	socket := filepath.Join(testenv.SocketDir(t), "new", "k")
	first, held, err := Connect(socket, quiet)
	if err != nil || len(held) > 0 {
		t.Fatalf("without a keeper: %v, %v", held, err)
	}
	first.Start()
	kept, keptEnd := pipeMount(t, "kept")
	dropped, droppedEnd := pipeMount(t, "dropped")
	must(t, first.Put(kept))
	must(t, first.Put(dropped))
	stop := serve(t, socket)
	if !first.Leave(t.Context()) {
		t.Fatal("the spoke may not leave")
	}
	first.Drop("dropped")
	first.Close()
	closeAll([]Mount{kept, dropped})
	io.ReadAll(droppedEnd)

	second, held, err := Connect(socket, quiet)
	if err != nil || len(held) != 1 || held[0].Key != "kept" || string(held[0].Description) != `{"a":1}` {
		t.Fatalf("the next spoke got %v, %v", held, err)
	}
	held[0].Files[0].WriteString("still open")
	held[0].Close()
	second.Close() // it failed to start
	expectError(t, stop(), "no spoke took 1 mounts")
	if p, _ := io.ReadAll(keptEnd); string(p) != "still open" {
		t.Errorf("read %q", p)
	}
}

func TestMistakes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := testenv.SocketDir(t)
	socket, file := filepath.Join(dir, "k"), filepath.Join(dir, "file")
	must(t, os.WriteFile(file, []byte("precious"), 0o600))
	_, err := Listen(file, quiet)
	expectError(t, err, "is not a socket")

	defer serve(t, socket)()
	_, err = Listen(socket, quiet)
	expectError(t, err, "another process keeps mounts")

	for _, text := range []string{`{"version":2,"kind":"ready"}`, `{"version":1,"kind":"put"}`, "hello"} {
		c, err := net.Dial("unixpacket", socket)
		must(t, err)
		io.WriteString(c, text)
		if p, _ := io.ReadAll(c); string(p) != `{"version":1,"kind":"ready"}` { // and then it hangs up
			t.Errorf("after %s: %s", text, p)
		}
		c.Close()
	}

	c, _, err := Connect(socket, quiet)
	must(t, err)
	defer c.Close()
	_, _, err = Connect(socket, quiet)
	expectError(t, err, "it serves another spoke")
}
