package spokenode

import (
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
)

// spokeConfig returns the settings of one namespace.
func spokeConfig(cfg config.Spoke) spoke.Config {
	inFlight := cfg.Link.InFlight.Bytes
	c := spoke.Config{Inodes: int(cfg.Memory.Bytes / (4 << 10)), PrefetchMode: cfg.Mode(), ReadAhead: inFlight, Prefetch: inFlight, UploadWindow: inFlight}
	if inFlight == 0 {
		c.UploadWindow = min(cfg.Memory.Bytes/8, spoke.Config{}.WithDefaults().UploadWindow)
	}
	return c
}

// wireConfig returns the settings of the connections to the hub.
func wireConfig(cfg config.Spoke, dial host.Dialer) wire.Config {
	link := cfg.Link
	c := wire.Config{
		Speaks: cfg.Versions(), Dialer: dial, Window: int32(link.Window.Bytes), SocketWindow: int32(link.Window.Bytes),
		ContentConns: link.MinConnections, MaxContentConns: link.MaxConnections,
	}
	if cfg.Wan != "" {
		c.SocketWindow = c.WithDefaults().Window // a simulated link holds its bytes outside the sockets
	}
	return c
}
