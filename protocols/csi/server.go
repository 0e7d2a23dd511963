package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// DriverName is the name under which Kubernetes knows the driver.
const DriverName = "csi.spokefs.io"

// stopTime is how long a stopping driver lets running calls finish.
const stopTime = 5 * time.Second

// Listen listens on an endpoint such as unix:///csi/csi.sock. It replaces the socket of an earlier process.
func Listen(endpoint string) (net.Listener, error) {
	socket := strings.TrimPrefix(endpoint, "unix://")
	if !path.IsAbs(socket) {
		return nil, fmt.Errorf("endpoint %q: want unix:// and an absolute path", endpoint)
	}
	if info, err := os.Lstat(socket); err == nil && info.Mode().Type() != fs.ModeSocket {
		return nil, fmt.Errorf("endpoint %q: a file that is not a socket has that name", endpoint)
	} else if err == nil {
		if err := os.Remove(socket); err != nil {
			return nil, fmt.Errorf("endpoint: %w", err)
		}
	}
	old := syscall.Umask(0o007) // whoever can connect can mount and delete volumes
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	syscall.Umask(old)
	if err != nil {
		return nil, fmt.Errorf("endpoint: %w", err)
	}
	l.SetUnlinkOnClose(false) // the name may belong to a successor by then
	return l, nil
}

// serve answers on l until ctx ends.
func serve(ctx context.Context, l net.Listener, version string, log *slog.Logger, register func(*grpc.Server)) error {
	s := grpc.NewServer(grpc.UnaryInterceptor(logCalls(log)))
	spec.RegisterIdentityServer(s, identity{version: version})
	register(s)
	failed := make(chan error, 1)
	go func() { failed <- s.Serve(l) }()
	select {
	case err := <-failed:
		return fmt.Errorf("csi: %w", err)
	case <-ctx.Done():
	}
	defer time.AfterFunc(stopTime, s.Stop).Stop()
	s.GracefulStop()
	if err := <-failed; !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// logCalls gives errors their gRPC code, and logs calls without their arguments, which may include secrets.
func logCalls(log *slog.Logger) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		began := time.Now()
		resp, err := handle(ctx, req)
		attrs := []any{"call", path.Base(info.FullMethod), "took", time.Since(began)}
		if r, ok := req.(interface{ GetVolumeId() string }); ok {
			attrs = append(attrs, "volume", r.GetVolumeId())
		} else if r, ok := req.(interface{ GetName() string }); ok {
			attrs = append(attrs, "name", r.GetName())
		}
		if err != nil {
			err = toStatus(err)
			log.Warn("CSI call failed", append(attrs, "code", status.Code(err).String(), "err", status.Convert(err).Message())...)
			return nil, err
		}
		log.Debug("CSI call", attrs...)
		return resp, nil
	}
}

// identity is the service that the controller and the nodes have in common. The spec wants the same answers from both.
type identity struct {
	spec.UnimplementedIdentityServer
	version string
}

func (i identity) GetPluginInfo(context.Context, *spec.GetPluginInfoRequest) (*spec.GetPluginInfoResponse, error) {
	return &spec.GetPluginInfoResponse{Name: DriverName, VendorVersion: i.version}, nil
}

func (identity) GetPluginCapabilities(context.Context, *spec.GetPluginCapabilitiesRequest) (*spec.GetPluginCapabilitiesResponse, error) {
	return &spec.GetPluginCapabilitiesResponse{Capabilities: []*spec.PluginCapability{
		{Type: &spec.PluginCapability_Service_{
			Service: &spec.PluginCapability_Service{Type: spec.PluginCapability_Service_CONTROLLER_SERVICE},
		}},
		{Type: &spec.PluginCapability_VolumeExpansion_{
			VolumeExpansion: &spec.PluginCapability_VolumeExpansion{Type: spec.PluginCapability_VolumeExpansion_ONLINE},
		}},
	}}, nil
}

// Probe does not depend on the hub or the spoke: a restart of the driver would not bring them back, and pods must be
// removable without them.
func (identity) Probe(context.Context, *spec.ProbeRequest) (*spec.ProbeResponse, error) {
	return &spec.ProbeResponse{Ready: wrapperspb.Bool(true)}, nil
}
