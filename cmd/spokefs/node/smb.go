package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/smb"
)

// smbFront is a running SMB front end.
type smbFront struct {
	server *smb.Server
	addr   netip.AddrPort
}

// startSMB runs Samba if it is configured, and waits until it listens.
func (p *Process) startSMB(spoke config.Spoke) error {
	cfg, f := spoke.SMB, p.frontEnds
	if cfg.Listen == "" {
		return nil
	}
	if err := smb.Available(); err != nil {
		return err
	}
	if err := fuse.Available(); err != nil {
		return fmt.Errorf("smb: %w", err)
	}
	l, err := net.Listen("tcp", cfg.Listen) // this resolves the address, and fails more clearly than smbd does
	if err != nil {
		return fmt.Errorf("smb: %w", err)
	}
	addr := l.Addr().(*net.TCPAddr).AddrPort()
	l.Close()
	s := smb.New(smb.Config{
		Listen: addr, RequireEncryption: cfg.Encryption == "required", MaxConnections: cfg.MaxConnections,
		Users: p.logins().Users, Mount: f.mountForSamba,
		SnapshotTimes: func(ctx context.Context, portal string) (map[string]fabric.Time, error) {
			if further := p.spoke.HubOf(portal); further != nil {
				return further.SnapshotTimes(ctx, p.spoke.Site.NamespaceOf(portal))
			}
			return p.frontEndHub().SnapshotTimes(ctx, p.spoke.Site.NamespaceOf(portal))
		},
	}, p.spoke.Site, f.log)
	started := make(chan error, 2)
	f.done.Go(func() { started <- s.Serve(f.ctx, func() { started <- nil }) })
	if err := <-started; err != nil {
		return fmt.Errorf("smb: %w", err)
	}
	f.smb.Store(&smbFront{s, addr})
	return nil
}

// mountForSamba implements smb.Config.Mount.
func (f *frontEnds) mountForSamba(p fabric.Portal, dir string) (wait func(), err error) {
	m, err := fuse.New(fuse.Config{Meter: f.meter}, p, dir, f.log)
	if err != nil {
		return nil, err
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		m.Wait(ctx)
		m.Forget()
	}, nil
}

func (s *smbFront) endpoint() admin.Endpoint {
	status := s.server.Status()
	state := "running"
	if !status.Running {
		state = "down"
	}
	note := fmt.Sprintf("Samba %s; shares: %d, users: %d, restarts: %d", state, status.Shares, status.Users, status.Restarts)
	return admin.Endpoint{Protocol: "smb", Address: s.addr.String(), Note: note}
}

// addProblems adds to a status what keeps the mounts and Samba from serving everything.
func (f *frontEnds) addProblems(status *admin.Status) {
	status.RefusingMounts = slices.Concat(f.refusingMounts(), f.configured.problems(), status.RefusingMounts)
	status.Problems = append(status.Problems, status.RefusingMounts...)
	s := f.smb.Load()
	if s == nil {
		return
	}
	status.SMBProblems = s.server.Status().Problems
	status.Problems = append(status.Problems, status.SMBProblems...)
}
