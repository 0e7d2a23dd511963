package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// closeTime is how long a stopping node may take to publish its dirty data, as long as that makes progress.
const closeTime = 30 * time.Minute

// minProcs is the minimum GOMAXPROCS of a node. A goroutine that waits for the disk or for /dev/fuse keeps its
// processor until the runtime notices, and with two of those the cores stand idle.
const minProcs = 8

// serve runs a configuration until ctx ends, and calls ready when it serves. SIGHUP reloads the file that the
// configuration came from. If file is empty, SIGHUP stops the node cleanly instead, unless nohup has turned it off.
// Nobody expects such a node back, so it also releases its mount points at the end.
func serve(ctx context.Context, cfg config.Config, file string, log *slog.Logger, ready func(p *node.Process) error) error {
	hangups := make(chan os.Signal, 1) // one that arrives during the start waits here
	if file != "" {
		signal.Notify(hangups, syscall.SIGHUP) // never undone, so that it cannot kill a node that is stopping
	} else if !signal.Ignored(syscall.SIGHUP) {
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	limitMemory(cfg, node.Host(log))
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) < minProcs {
		runtime.GOMAXPROCS(minProcs)
	}
	var mountPoints []string
	if file == "" && cfg.Spoke != nil {
		for _, m := range cfg.Spoke.FUSE {
			mountPoints = append(mountPoints, m.Dir)
		}
	}
	defer func() {
		for _, dir := range mountPoints {
			releaseOrWarn(dir)
		}
	}()
	p, err := node.Start(ctx, cfg, version(), log)
	if err != nil && ctx.Err() != nil { // a stop that was asked for is no failure
		log.Info("stopped during the start", "err", err)
		return nil
	}
	if err != nil {
		return err
	}
	if err = ready(p); err == nil {
		err = waitAndReload(ctx, p, file, hangups)
	}
	mounted := p.MountPoints()
	if file == "" {
		mountPoints = append(mountPoints, mounted...)
	}
	c, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	if e := p.Close(c); err == nil {
		err = e
	}
	for _, dir := range mounted {
		if file != "" && mounts.IsGuarded(dir) {
			log.Info("a mount point stays unwritable until its mount is back; 'spokefs umount DIR' releases it", "dir", dir)
		}
	}
	return err
}

// waitAndReload is p.Wait, with a reload for each signal.
func waitAndReload(ctx context.Context, p *node.Process, file string, hangups <-chan os.Signal) error {
	ended := make(chan error, 1)
	go func() { ended <- p.Wait(ctx) }()
	for {
		select {
		case err := <-ended:
			return err
		case <-hangups:
			p.Reload(file)
		}
	}
}

// announce prints the node's endpoints, and then "ready" for scripts that wait for it. It also tells systemd.
func (o output) announce(p *node.Process) error {
	s, err := p.Status(context.Background())
	if err != nil {
		return err
	}
	if _, err := systemd.SdNotify(true, systemd.SdNotifyReady); err != nil {
		notef("cannot tell systemd that the node is ready: %v", err)
	}
	return o.show(object{"ready": true, "node": s.Node, "endpoints": orEmpty(s.Endpoints)}, func() {
		printEndpoints(s.Endpoints)
		printLine("ready")
	})
}

func printEndpoints(all []admin.Endpoint) {
	for _, e := range all {
		printf("%-5s %s  %s\n", e.Protocol, e.Address, e.Note)
	}
}
