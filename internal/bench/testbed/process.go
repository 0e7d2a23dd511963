package testbed

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// stopTimeout is how long a node may take to shut down before it is killed.
const stopTimeout = 90 * time.Second

// node is a running spokefs process.
type node struct {
	data      string
	admin     *admin.Client
	endpoints map[string]string // protocol to address
	cmd       *exec.Cmd
	exited    chan error // receives the exit status, and is then closed
}

// startNode runs `binary verb... CONFIG` and waits until the node reports that it is ready. The
// configuration and the log are kept beside the data directory.
func startNode(ctx context.Context, binary, data, config string, verb ...string) (*node, error) {
	if err := os.WriteFile(data+".toml", []byte(config), 0o600); err != nil {
		return nil, err
	}
	log, err := os.Create(data + ".log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	n := &node{data: data, endpoints: map[string]string{}, exited: make(chan error, 1)}
	n.admin = admin.Dial(n.socket())
	n.cmd = exec.Command(binary, append(verb, data+".toml")...)
	n.cmd.Stderr = log
	// In its own process group the node misses Ctrl-C, so that we can stop spokes before the hub.
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := n.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := n.cmd.Start(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { n.cmd.Process.Signal(syscall.SIGTERM) })()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		switch f := strings.Fields(lines.Text()); {
		case lines.Text() == "ready":
			go func() {
				for lines.Scan() {
				}
				n.exited <- n.cmd.Wait()
				close(n.exited)
			}()
			return n, nil
		case len(f) >= 2:
			n.endpoints[f[0]] = f[1]
		}
	}
	return nil, n.Explain(errors.Join(errors.New("exited before it was ready"), n.cmd.Wait(), ctx.Err()))
}

func (n *node) socket() string { return filepath.Join(n.data, "admin.sock") }

// Endpoint returns the address of a protocol: host:port for "nfs", and a URL for "s3".
func (n *node) Endpoint(protocol string) string { return n.endpoints[protocol] }

func (n *node) stop() error {
	n.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-n.exited:
		return n.Explain(err)
	case <-time.After(stopTimeout):
		n.cmd.Process.Kill()
		return n.Explain(fmt.Errorf("killed after ignoring SIGTERM for %v", stopTimeout))
	}
}

// Explain adds the node's name and the end of its log to a non-nil error.
func (n *node) Explain(err error) error {
	if err == nil {
		return nil
	}
	log, _ := os.ReadFile(n.data + ".log")
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	return fmt.Errorf("%s: %w\n%s", filepath.Base(n.data), err, strings.Join(lines[max(0, len(lines)-10):], "\n"))
}
