package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/child"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/retry"
)

// process is a spokefs node, or a server it is compared with.
type process struct {
	*child.Process
	name      string
	data      string            // folder
	endpoints map[string]string // protocol to address
	admin     *admin.Client
	at        *site
}

// specAt describes a program that runs at a site, with its log in dir.
func specAt(dir, name string, at *site, env []string, program string, args ...string) child.Spec {
	return child.Spec{
		Name: name, Args: append([]string{program}, args...), Env: env, Log: filepath.Join(dir, name+".log"), Within: at.do, Group: true,
	}
}

// run starts spokefs with a configuration and waits until it says that it is ready.
func run(ctx context.Context, binary, dir, name string, at *site, config string, args ...string) (*process, error) {
	file := filepath.Join(dir, name+".toml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return nil, err
	}
	started, endpoints, err := child.StartNode(ctx, specAt(dir, name, at, nil, binary, append(args, file)...))
	if err != nil {
		return nil, err
	}
	for protocol, addr := range endpoints {
		endpoints[protocol] = strings.TrimPrefix(addr, "http://")
	}
	n := &process{Process: started, name: name, data: filepath.Join(dir, name), endpoints: endpoints, at: at}
	n.admin = admin.Dial(filepath.Join(n.data, "admin.sock"))
	return n, nil
}

// stop ends the process and its children.
func (n *process) stop() error { return n.Explain(n.Stop()) }

// cpu is the processor time that the process has used, in seconds.
func (n *process) cpu() (float64, error) { return cpuOf(n.PID()) }

func cpuOf(pid int) (float64, error) {
	p, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	f := strings.Fields(string(p[strings.LastIndexByte(string(p), ')')+1:]))
	if len(f) < 13 {
		return 0, fmt.Errorf("/proc/%d/stat: %q", pid, p)
	}
	user, err := strconv.ParseInt(f[11], 10, 64)
	system, err2 := strconv.ParseInt(f[12], 10, 64)
	const ticks = 100 // a second, on every Linux that Go runs on
	return float64(user+system) / ticks, errors.Join(err, err2)
}

// diskWritesOf returns how many bytes a process has written to disks, or to the page cache for them.
func diskWritesOf(pid int) (bytes float64, _ error) {
	p, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(p), "\nwrite_bytes:")
	_, err = fmt.Sscan(rest, &bytes)
	return bytes, err
}

// settled waits until nothing is dirty at the node.
func (n *process) settled(ctx context.Context) error {
	for {
		s, err := n.admin.Status(ctx)
		if err != nil {
			return err
		}
		dirty := 0
		for _, ns := range s.Namespaces {
			dirty += ns.Dirty
		}
		if dirty == 0 {
			return nil
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// wan is the bytes between a spoke and its hub so far, both ways, TLS included, IP not.
func (n *process) wan(ctx context.Context) (int64, error) {
	s, err := n.admin.Status(ctx)
	return s.Wan.Received + s.Wan.Sent, err
}
