package node

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/spokefs/spokefs/cmd/spokefs/control/console"
	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

// startAPI serves a hub node's admin API over TLS if that is configured, and answers the hub's other nodes.
func (p *Process) startAPI(cfg config.API) error {
	peers := http.NewServeMux()
	peers.Handle("/", p.gateway.Fabric())
	if cfg.Listen != "" {
		conf, fingerprint, err := rest.TLS(cfg, p.hub, p.log)
		if err != nil {
			return fmt.Errorf("hub.api: %w", err)
		}
		l, err := net.Listen("tcp", cfg.Listen)
		if err != nil {
			return fmt.Errorf("hub.api.listen: %w", err)
		}
		p.signInLinks = new(console.Links)
		server := rest.New(p.frontEnds.ctx, cfg, rest.Deps{
			Routes: ops.Routes(), Hub: p.hub, Gateway: p.gateway, Links: p.signInLinks, Log: p.log,
		})
		peers.HandleFunc(rest.JobsPath, server.ServeJobs)
		p.frontEnds.addEndpoint(admin.Endpoint{
			Protocol: "api", Address: "https://" + p.hub.APIAddress(l.Addr().String()), Note: fingerprint,
		})
		p.frontEnds.run("admin API", func(ctx context.Context) error {
			defer l.Close()
			select {
			case <-p.startup.done:
			case <-ctx.Done():
				return nil
			}
			if err := server.Serve(ctx, l, conf); err != nil {
				return err
			}
			server.Wait()
			return nil
		})
	}
	p.frontEnds.run("admin calls from other hub nodes", func(ctx context.Context) error { return p.hub.ServePeers(ctx, peers) })
	return nil
}
