package harness

import (
	"context"
	"path/filepath"
	"sync"
)

// Plugin is a process of `spokefs csi`. Whoever starts it stops it.
type Plugin struct {
	Process
	Endpoint string
}

// Plugin makes a process of the CSI driver, and does not start it. args follow "spokefs csi".
func (w *World) Plugin(name string, args ...string) *Plugin {
	file := filepath.Join(w.Dir, name)
	p := &Plugin{Endpoint: "unix://" + file + ".sock"}
	p.Process = Process{name: name, log: file + ".log", args: append(append([]string{w.binary, "csi"}, args...), "--endpoint", p.Endpoint)}
	return p
}

// Start starts the process, and waits until it serves.
func (p *Plugin) Start(ctx context.Context) error {
	ready := make(chan struct{})
	announce := sync.OnceFunc(func() { close(ready) })
	if err := p.start(func(string) { announce() }); err != nil {
		return err
	}
	return p.await(ctx, ready)
}
