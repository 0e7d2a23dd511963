package compat

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/testenv"
)

// archive is the path of a recorded store. make-store.sh explains the words in its name.
type archive string

func (a archive) name() string { return strings.TrimSuffix(filepath.Base(string(a)), ".tar.zst") }

func (a archive) has(word string) bool { return slices.Contains(strings.Split(a.name(), "-"), word) }

// store is an unpacked archive.
type store struct {
	archive
	t      *testing.T
	dir    string
	source string // the URL of the imported bucket
}

func (a archive) unpack(t *testing.T) *store {
	s := &store{archive: a, t: t, dir: testenv.SocketDir(t)}
	compressed, err := os.ReadFile(string(a))
	must(t, err)
	z, err := zstd.NewReader(bytes.NewReader(compressed))
	must(t, err)
	defer z.Close()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		must(t, err)
		must(t, extract(s.dir, h, r))
	}
	must(t, os.WriteFile(s.dir+"/master", []byte(strings.Repeat("1", 64)), 0o600))
	if a.has("bucket") {
		s.source = serveObjects(t, s.dir+"/objects")
	}
	return s
}

func extract(dir string, h *tar.Header, r io.Reader) error {
	path := filepath.Join(dir, h.Name)
	switch h.Typeflag {
	case tar.TypeDir:
		return os.MkdirAll(path, 0o700)
	case tar.TypeSymlink:
		return os.Symlink(h.Linkname, path)
	case tar.TypeLink:
		return os.Link(filepath.Join(dir, h.Linkname), path)
	}
	content, err := io.ReadAll(r)
	return errors.Join(err, os.WriteFile(path, content, 0o600))
}

// hubConfig returns the configuration of the node with a data directory and a bucket. more has further keys of [hub].
func (s *store) hubConfig(data, bucket, more string) config.Config {
	addr, err := harness.FreeAddr()
	must(s.t, err)
	// The spoke's certificate expired a day after the store was made; absence lets it renew all the same.
	text := fmt.Sprintf("[hub]\ndata = %q\nlisten = %q\nlease = \"5s\"\nabsence = \"175200h\"\n%s[hub.bucket]\npath = %q\n",
		filepath.Join(s.dir, data), addr, more, filepath.Join(s.dir, bucket))
	if s.has("encrypted") {
		text += fmt.Sprintf("[hub.encryption]\nkey_file = %q\n", s.dir+"/master")
	}
	if s.has("bucket") {
		text += fmt.Sprintf("[[hub.source]]\nbucket = \"source\"\nendpoint = %q\nanonymous = true\n", s.source)
	}
	if s.has("standby") && data == "hub" {
		text += fmt.Sprintf("[hub.standby]\naddress = \"127.0.70.4:9070\"\n[hub.standby.bucket]\npath = %q\n", s.dir+"/standby-bucket")
	}
	return s.parse(text)
}

func (s *store) parse(text string) config.Config {
	cfg, err := config.Parse("test", []byte(text))
	must(s.t, err)
	return cfg
}

// hubConfigs returns the configurations of all hub nodes.
func (s *store) hubConfigs() (all []config.Config) {
	if !s.has("three") {
		return []config.Config{s.hubConfig("hub", "bucket", "")}
	}
	// The nodes know each other by their recorded addresses, so only one test on a machine can run them at a time.
	harness.Eventually(s.t, "the recorded addresses are free", func() error {
		claim, err := net.Listen("unix", "@spokefs-test-recorded-hub")
		if err == nil {
			s.t.Cleanup(func() { claim.Close() })
		}
		return err
	})
	for i, data := range []string{"hub", "hub-2", "hub-3"} {
		all = append(all, s.hubConfig(data, "bucket", fmt.Sprintf("name = \"hub-%d\"\ncluster = \"127.0.70.%[1]d:9071\"\n", i+1)))
	}
	return all
}

func (s *store) log() *slog.Logger { return slog.New(slog.NewTextHandler(s.t.Output(), nil)) }

// start starts nodes at the same time, because one may wait for the others.
func (s *store) start(configs ...config.Config) []*node.Process {
	s.t.Helper()
	ctx := s.context()
	nodes := make([]*node.Process, len(configs))
	errs := make([]error, len(configs))
	var starting sync.WaitGroup
	for i, cfg := range configs {
		starting.Go(func() { nodes[i], errs[i] = node.Start(ctx, cfg, "test", s.log()) })
	}
	starting.Wait()
	for i, n := range nodes {
		if errs[i] == nil {
			s.t.Cleanup(func() {
				ctx, cancel := context.WithTimeout(context.Background(), hung)
				defer cancel()
				must(s.t, n.Close(ctx))
			})
		}
	}
	must(s.t, errors.Join(errs...))
	return nodes
}

func (s *store) startSpoke(hub config.Config) *node.Process {
	s.t.Helper()
	return s.start(s.parse(fmt.Sprintf("[spoke]\ndata = %q\nhub = %q\n", s.dir+"/spoke", hub.Hub.Listen)))[0]
}

// restore restores the backup into a new data directory, and returns that hub's configuration.
func (s *store) restore() config.Config {
	cfg := s.hubConfig("restored", "bucket", "")
	_, err := hubnode.Restore(s.context(), *cfg.Hub, "", node.Host(s.log()))
	must(s.t, err)
	return cfg
}

// promote has the standby take over from the dead hub, and returns the new hub's configuration.
func (s *store) promote() config.Config {
	cfg := s.hubConfig("standby", "standby-bucket", "")
	ctx, cancel := context.WithCancel(s.context())
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	var followed error
	following.Go(func() { followed = node.Follow(ctx, cfg, "test", s.log(), func() error { return nil }) })
	var promotion *hubnode.Promotion
	harness.Eventually(s.t, "the standby can be promoted", func() (err error) {
		promotion, err = hubnode.PlanPromotion(ctx, *cfg.Hub, node.Host(s.log()))
		return err
	})
	must(s.t, promotion.Run(ctx, false))
	following.Wait()
	must(s.t, followed)
	return cfg
}

// hung is when a step is taken for a hang, however slow the machine.
const hung = 3 * time.Minute

// context returns one that ends when a step has hung.
func (s *store) context() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), hung)
	s.t.Cleanup(cancel)
	return ctx
}
