package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// This file starts MinIO, hubs and spokes in the regions of a WAN.

// address moves an address or a URL from the loopback to the region.
func (r *Region) address(loopback string) string {
	return strings.Replace(loopback, "127.0.0.1", r.Addr, 1)
}

// OpenMinIO starts a server in the region, which ends with the test. Reach it with Region.S3.
func (r *Region) OpenMinIO(t TB) *MinIO {
	t.Helper()
	bin := os.Getenv(minioVar)
	if bin == "" {
		Lacking(t, errors.New(minioVar+" does not name minio; e2e/tools.sh builds it"))
	}
	dir, err := os.MkdirTemp("", "spokefs-minio-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	m, err := NewMinIO(bin, dir, "testadmin", "testsecret")
	if err != nil {
		t.Fatal(err)
	}
	listen := slices.Index(m.args, "--address") + 1
	m.host, m.Endpoint, m.args[listen] = r.Host, r.address(m.Endpoint), r.address(m.args[listen])
	if err := m.start(func(string) {}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Kill)
	client := r.S3(t, m)
	Eventually(t, "MinIO creates a bucket", func() error {
		_, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &m.Bucket}, func(o *s3.Options) { o.RetryMaxAttempts = 1 })
		if errors.As(err, new(*types.BucketAlreadyOwnedByYou)) {
			return nil
		}
		return err
	})
	return m
}

// S3 returns root's client of a server, whose requests start in this region.
func (r *Region) S3(t TB, m *MinIO) *s3.Client {
	transport := &http.Transport{DialContext: r.Dial, MaxIdleConnsPerHost: 64}
	t.Cleanup(transport.CloseIdleConnections)
	return s3.New(m.Client().Options(), func(o *s3.Options) { o.HTTPClient = &http.Client{Transport: transport} })
}

// OpenHub is Open for a hub of several nodes in the region. It returns when all of them vote.
func (r *Region) OpenHub(t TB, nodes int, spec Spec) *World {
	t.Helper()
	bin, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	w, err := NewWorld(bin, "main")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(w.Explain(errors.New("what the nodes said")))
		}
		if err := errors.Join(w.Close(), os.RemoveAll(w.Dir)); err != nil {
			t.Error(err)
		}
	})
	spec.Cluster = true
	if err := r.startHub(t.Context(), w, nodes, spec); err != nil {
		t.Fatal(err)
	}
	return w
}

func (r *Region) startHub(ctx context.Context, w *World, nodes int, spec Spec) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(nodes)*hung)
	defer cancel()
	if w.Hub, err = r.node(w, "hub-1", spec, "hub"); err != nil {
		return err
	}
	if err := w.Hub.Start(ctx); err != nil {
		return err
	}
	if out, err := w.Spokefs("namespace", "create", w.name, "--socket", w.Hub.Socket()); err != nil {
		return fmt.Errorf("namespace create: %w: %s", err, out)
	}
	for i := 2; i <= nodes; i++ {
		token, err := w.Hub.Admin.HubToken(ctx, time.Hour)
		if err != nil {
			return err
		}
		n, err := r.node(w, fmt.Sprint("hub-", i), spec, "hub", "--join", token)
		if err != nil {
			return err
		}
		w.hubs = append(w.hubs, n)
		if err := n.Start(ctx); err != nil {
			return err
		}
	}
	_, _, err = w.Leader(ctx)
	return err
}

// Join starts a spoke in the region, under the region's name, and joins it to the world's hub.
func (r *Region) Join(ctx context.Context, w *World, spec Spec) (*Node, error) {
	token, err := w.Hub.Admin.Token(ctx, admin.Join{Spoke: r.Name, Grants: []system.Grant{{Namespace: w.name}}, TTL: time.Hour, Uses: 1})
	if err != nil {
		return nil, err
	}
	n, err := r.node(w, r.Name, spec, "spoke", "run")
	if err != nil {
		return nil, err
	}
	var out []byte
	if err := r.Do(func() error { out, err = w.Spokefs("spoke", "join", token, "--data", n.data); return err }); err != nil {
		return nil, fmt.Errorf("join: %w: %s", err, out)
	}
	w.spokes = append(w.spokes, n)
	return n, n.Start(ctx)
}

func (r *Region) node(w *World, name string, spec Spec, verb ...string) (*Node, error) {
	n, err := w.node(name, spec, verb...)
	if err != nil {
		return nil, err
	}
	n.host, n.cluster = r.Host, r.address(n.cluster)
	for protocol, addr := range n.endpoints {
		n.endpoints[protocol] = r.address(addr)
	}
	return n, nil
}
