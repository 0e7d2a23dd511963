package sitecache

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// Service names something other than chunks that nodes ask of each other. A request for it takes over its connection.
type Service byte

// The services.
const (
	ServiceJournal    Service = 'j' // keeps a copy of the caller's journal
	ServiceJobs       Service = 'w' // exchanges the site's warm-ups and pins
	ServiceNFS        Service = 'n' // serves the connection of an NFS client
	ServiceNFSHealth  Service = 'h' // says whether it can serve NFS clients
	ServiceNFSOrphans Service = 'u' // hands over an NFS client's unanswered requests
	ServiceNFSWriter  Service = 'f' // says which node takes an NFS client's writes to a file
	ServiceVersions   Service = 'v' // gathers the large files that the site's nodes have read or written
	serviceRuns       Service = 'r' // lists the runs that the caller owns
	serviceTake       Service = 't' // fetches blobs from the caller
	serviceOffer      Service = 'o' // does so if there is room to spare
)

// maxMessage limits a request or an answer of Call, in bytes.
const maxMessage = 16 << 20

// Handler serves one connection of a service, from the node with that name. The connection is closed when ctx ends.
type Handler func(ctx context.Context, from string, c net.Conn) error

// Name returns that of this node.
func (s *Site) Name() string { return s.cfg.Name }

// Handle serves a service from now on.
func (s *Site) Handle(service Service, h Handler) { s.handlers.Store(service, h) }

// serveService answers with one byte if it has the service, and runs it.
func (s *Site) serveService(c *tls.Conn) error {
	var name [1]byte
	if _, err := io.ReadFull(c, name[:]); err != nil {
		return err
	}
	h, ok := s.handlers.Load(Service(name[0]))
	if !ok {
		return errMalformed
	}
	c.SetWriteDeadline(time.Now().Add(requestTime))
	if _, err := c.Write(name[:]); err != nil {
		return err
	}
	c.SetDeadline(time.Time{})
	return errors.Join(h.(Handler)(s.ctx, s.deps.NodeOf(c.ConnectionState()), c), io.EOF)
}

func (s *Site) peer(name string) *peer {
	for _, p := range *s.peers.Load() {
		if p.name == name {
			return p
		}
	}
	return nil
}

// Open connects to a service of another node. ctx applies only until it returns.
func (s *Site) Open(ctx context.Context, node string, service Service) (net.Conn, error) {
	p := s.peer(node)
	if p == nil {
		return nil, fmt.Errorf("node %s has left the site: %w", node, storage.ErrUnavailable)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	c, err := s.conns.connect(ctx, p.addr)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", node, err)
	}
	stop := context.AfterFunc(ctx, c.abort)
	if there := s.deps.NodeOf(c.ConnectionState()); there != node {
		err = fmt.Errorf("its address is now that of %s", there)
	} else if _, err = c.Write([]byte{opService, byte(service)}); err == nil {
		_, err = io.ReadFull(c, make([]byte, 1))
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("it is starting")
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		c.abort()
		return nil, fmt.Errorf("node %s: %w", node, err)
	}
	return abrupt{c}, nil
}

// abrupt closes without waiting for a peer that may be frozen.
type abrupt struct{ *conn }

func (a abrupt) Close() error {
	a.abort()
	return nil
}

type answer[T any] struct {
	Value T      `json:"value"`
	Error string `json:"error,omitempty"`
}

// Call sends a request in JSON to a service of another node, and returns its answer.
func Call[T any](ctx context.Context, s *Site, node string, service Service, request any) (T, error) {
	var a answer[T]
	c, err := s.Open(ctx, node, service)
	if err != nil {
		return a.Value, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if err = json.NewEncoder(c).Encode(request); err == nil {
		err = json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(&a)
	}
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	if err != nil {
		err = fmt.Errorf("node %s: %w", node, err)
	}
	return a.Value, err
}

// Answer returns the Handler for Call.
func Answer[Request, T any](f func(ctx context.Context, from string, r Request) (T, error)) Handler {
	return func(ctx context.Context, from string, c net.Conn) error {
		var request Request
		if err := readRequest(c, &request); err != nil {
			return err
		}
		var a answer[T]
		var err error
		if a.Value, err = f(ctx, from, request); err != nil {
			a.Error = err.Error()
		}
		c.SetWriteDeadline(time.Now().Add(requestTime))
		return json.NewEncoder(c).Encode(a)
	}
}

func readRequest(c net.Conn, request any) error {
	c.SetReadDeadline(time.Now().Add(requestTime))
	return json.NewDecoder(io.LimitReader(c, maxMessage)).Decode(request)
}
