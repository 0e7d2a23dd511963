// Package support writes a support bundle: an archive that describes a machine and its nodes, without secrets.
//
// Two rules keep secrets out. Only what is listed here is collected, so no file of a data directory and no environment
// variable is ever copied. And all text passes through a Redactor, because logs and errors can quote anything.
package support

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/doctor"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/internal/textfile"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// Limits of a bundle.
const (
	maxEntry     = 4 << 20 // bytes of one file; of a log, the end is kept
	journalLines = 20000
	askTimeout   = 15 * time.Second // for each question to a node
)

// Options says what to collect.
type Options struct {
	Version string
	Configs []string // the nodes' config files
	Up      string   // the data directory of 'spokefs up', whose nodes have no config files
	Logs    []string // log files
	Units   []string // systemd units, whose journal is included
}

type entry struct{ name, text string }

type collector struct {
	redactor Redactor
	entries  []entry
	failures strings.Builder
}

// add records a file of the bundle, or why it is missing.
func (c *collector) add(name, text string, err error) {
	if err != nil {
		fmt.Fprintf(&c.failures, "%s: %v\n", name, err)
		return
	}
	c.entries = append(c.entries, entry{name, text})
}

func (c *collector) addJSON(name string, v any, err error) {
	text, e := json.MarshalIndent(v, "", "  ")
	c.add(name, string(text)+"\n", errors.Join(err, e))
}

// Write writes a bundle as a gzipped tar file, and returns the names in it. What cannot be collected is listed in
// errors.txt, since a bundle is needed most when things are broken.
func Write(ctx context.Context, w io.Writer, o Options, h host.Host) (names []string, err error) {
	var c collector
	c.redactor.LearnEnv(os.Environ())
	if home, err := os.UserHomeDir(); err == nil {
		content, _ := textfile.Read(filepath.Join(home, ".aws", "credentials")) // there may be none
		c.redactor.LearnFile(content)
	}
	c.add("version.txt", o.Version+"\n", nil)
	c.addMachine()
	for i, file := range o.Configs {
		c.addNode(ctx, fmt.Sprintf("node-%d/", i+1), file)
	}
	for _, role := range []string{"hub", "spoke"} {
		if data := filepath.Join(o.Up, role); o.Up != "" {
			c.askNode(ctx, "up-"+role+"/", data, role == "hub")
		}
	}
	c.addJSON("doctor.json", doctor.Check(doctor.Gather(ctx, o.Configs, h)), nil)
	for i, file := range o.Logs {
		text, err := readTail(file)
		c.add(fmt.Sprintf("logs/%d-%s", i+1, filepath.Base(file)), text, err)
	}
	for _, unit := range o.Units {
		out, err := exec.CommandContext(ctx, "journalctl", "--no-pager", "--output=short-iso-precise",
			"--lines", fmt.Sprint(journalLines), "--unit", unit).Output()
		c.add("logs/"+unit, tail(string(out)), err)
	}
	if c.failures.Len() > 0 {
		c.add("errors.txt", c.failures.String(), nil)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return c.archive(w, h.Now())
}

// archive redacts only now, when all secrets have been learned.
func (c *collector) archive(w io.Writer, now time.Time) (names []string, err error) {
	zipped := gzip.NewWriter(w)
	files := tar.NewWriter(zipped)
	for _, e := range c.entries {
		name, text := c.redactor.Redact(e.name), c.redactor.Redact(e.text)
		if err := files.WriteHeader(&tar.Header{Name: "spokefs-support/" + name,
			Mode: 0o600, Size: int64(len(text)), ModTime: now}); err != nil {
			return nil, err
		}
		if _, err := io.WriteString(files, text); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, errors.Join(files.Close(), zipped.Close())
}

func (c *collector) addMachine() {
	for _, file := range []string{
		"/etc/os-release", "/proc/version", "/proc/meminfo", "/proc/loadavg", "/proc/diskstats", "/proc/net/snmp",
	} {
		content, err := os.ReadFile(file)
		c.add("machine/"+filepath.Base(file), string(content), err)
	}
	// The options and sources of other network file systems can contain passwords.
	table, err := mounts.Read()
	c.addJSON("machine/mounts.json", slices.DeleteFunc(table, func(e mounts.Entry) bool {
		return e.Type != mounts.Type && e.Type != "nfs" && !strings.HasPrefix(e.Source, "/dev/")
	}), err)
}

func (c *collector) addNode(ctx context.Context, dir, file string) {
	text, err := describeConfig(file, os.Getenv, &c.redactor)
	c.add(dir+"config.toml", "# "+file+"\n"+text, err)
	cfg, _ := config.Load(file) // the doctor reports the error; an invalid file may still name the data directory
	if cfg.Hub != nil || cfg.Spoke != nil {
		c.askNode(ctx, dir, cfg.DataDir(), cfg.Hub != nil)
	}
}

// askNode adds what the running node with a data directory says about itself.
func (c *collector) askNode(ctx context.Context, dir, data string, isHub bool) {
	socket := filepath.Join(data, "admin.sock")
	node := admin.Dial(socket)
	ask := func(name string, question func(context.Context) (any, error)) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		v, err := question(ctx)
		if text, ok := v.(string); ok {
			c.add(dir+name, text, err)
		} else {
			c.addJSON(dir+name, v, err)
		}
	}
	ask("status.json", func(ctx context.Context) (any, error) { return node.Status(ctx) })
	ask("jobs.json", func(ctx context.Context) (any, error) { return node.Jobs(ctx) })
	ask("warm.json", func(ctx context.Context) (any, error) { return node.WarmJobs(ctx) })
	ask("goroutines.txt", func(ctx context.Context) (any, error) { return goroutines(ctx, socket) })
	if isHub {
		ask("nodes.json", func(ctx context.Context) (any, error) { return node.Members(ctx) })
		ask("portals.json", func(ctx context.Context) (any, error) { return node.Portals(ctx) })
		ask("spokes.json", func(ctx context.Context) (any, error) { return node.Spokes(ctx) })
	}
}

// goroutines returns a node's stacks in the form that has no arguments, which could be parts of keys.
func goroutines(ctx context.Context, socket string) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://node/debug/pprof/goroutine?debug=1", nil)
	if err != nil {
		return "", err
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxEntry))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return string(text), err
}

func readTail(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if st, err := f.Stat(); err == nil && st.Size() > maxEntry {
		if _, err := f.Seek(-maxEntry-1, io.SeekEnd); err != nil {
			return "", err
		}
	}
	text, err := io.ReadAll(io.LimitReader(f, maxEntry+1))
	return tail(string(text)), err
}

// tail returns the last whole lines that fit in an entry. Half of a line could hold half of a secret, which would not
// be recognized.
func tail(text string) string {
	if len(text) > maxEntry {
		_, text, _ = strings.Cut(text[len(text)-maxEntry-1:], "\n")
	}
	return text
}
