package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/cmd/spokefs/node/internal/serverkeys"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/tlsfiles"
	"github.com/spokefs/spokefs/protocols/ftp"
	"github.com/spokefs/spokefs/protocols/sftp"
	"github.com/spokefs/spokefs/protocols/web"
)

// startTransfers serves SFTP, FTP and HTTP where they are configured.
func (p *Process) startTransfers(cfg config.Spoke) error {
	logins := p.logins()
	for _, front := range []struct {
		table, listen string
		start         func(config.Spoke, *login.Service) error
	}{
		{"spoke.sftp", cfg.SFTP.Listen, p.startSFTP}, {"spoke.ftp", cfg.FTP.Listen,
			p.startFTP}, {"spoke.http", cfg.HTTP.Listen, p.startHTTP},
	} {
		if front.listen == "" {
			continue
		}
		if err := front.start(cfg, logins); err != nil {
			return fmt.Errorf("%s: %w", front.table, err)
		}
	}
	return nil
}

// listenAndRun runs a server at an address. e.Address is what comes before that address in the endpoint.
func (f *frontEnds) listenAndRun(addr string, e admin.Endpoint, serve func(context.Context, net.Listener) error) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	e.Address += l.Addr().String()
	f.addEndpoint(e)
	f.run(e.Protocol, func(ctx context.Context) error { return serve(ctx, l) })
	return nil
}

func (p *Process) startSFTP(spoke config.Spoke, logins *login.Service) error {
	cfg, f := spoke.SFTP, p.frontEnds
	key, err := serverkeys.HostKey(p.spoke.Dir(), cfg.HostKeyFile)
	if err != nil {
		return err
	}
	endpoint := admin.Endpoint{Protocol: "sftp", Note: "host key " + ssh.FingerprintSHA256(key.PublicKey())}
	return f.listenAndRun(cfg.Listen, endpoint, func(ctx context.Context, l net.Listener) error {
		return sftp.Serve(ctx, l, sftp.Config{
			HostKey: key, MaxConnections: cfg.MaxConnections, IdleTimeout: cfg.IdleTimeout.Duration,
			Portals: p.spoke.Site, Logins: logins, Log: p.log, Meter: f.meter,
		})
	})
}

func (p *Process) startFTP(spoke config.Spoke, logins *login.Service) error {
	cfg, f := spoke.FTP, p.frontEnds
	first, last, err := cfg.Ports()
	if err != nil {
		return err
	}
	conf, note, err := p.transferTLS(spoke, cfg.CertFile, cfg.KeyFile)
	if err != nil {
		return err
	}
	return f.listenAndRun(cfg.Listen, admin.Endpoint{Protocol: "ftp", Note: note}, func(ctx context.Context, l net.Listener) error {
		return ftp.Serve(ctx, l, ftp.Config{
			TLS: conf, FirstPort: first, LastPort: last, PublicAddress: cfg.PublicAddress,
			MaxConnections: cfg.MaxConnections, IdleTimeout: cfg.IdleTimeout.Duration,
			Portals: p.spoke.Site, Logins: logins, Log: p.log, Meter: f.meter,
		})
	})
}

func (p *Process) startHTTP(spoke config.Spoke, logins *login.Service) (err error) {
	cfg, f := spoke.HTTP, p.frontEnds
	var conf *tls.Config
	endpoint := admin.Endpoint{Protocol: "http", Address: "http://"}
	if !cfg.Plaintext {
		endpoint.Address = "https://"
		if conf, endpoint.Note, err = p.transferTLS(spoke, cfg.CertFile, cfg.KeyFile); err != nil {
			return err
		}
	}
	return f.listenAndRun(cfg.Listen, endpoint, func(ctx context.Context, l net.Listener) error {
		return web.Serve(ctx, l, web.Config{
			TLS: conf, MaxConnections: cfg.MaxConnections, IdleTimeout: cfg.IdleTimeout.Duration, MaxUpload: cfg.MaxUpload.Bytes,
			OpenAPI: sync.OnceValue(ops.OpenAPI), Portals: p.spoke.Site, Logins: logins, Log: p.log, Meter: f.meter,
		})
	})
}

// transferTLS serves the operator's certificate, or else the node's own. The note then tells where clients can get that.
func (p *Process) transferTLS(spoke config.Spoke, certFile, keyFile string) (_ *tls.Config, note string, err error) {
	if certFile == "" {
		if certFile, keyFile, err = serverkeys.SelfSigned(p.spoke.Dir(), spoke.Data,
			spoke.FTP.Listen, spoke.HTTP.Listen, spoke.FTP.PublicAddress); err != nil {
			return nil, "", err
		}
		note = "self-signed " + certFile
	}
	pair, err := tlsfiles.Open(certFile, keyFile, p.log)
	if err != nil {
		return nil, "", err
	}
	return pair.Config(), note, nil
}
