package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Client is a Node reached over its socket.
type Client struct{ http *http.Client }

var _ Node = (*Client)(nil)

// Dial returns a client of the node with that socket. It connects when first used.
func Dial(socket string) *Client {
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		c, err := d.DialContext(ctx, "unix", socket)
		if err != nil {
			return nil, &clientError{
				fmt.Sprintf("cannot reach a node at %s (is it running, and is that its socket?): %v", socket, errors.Unwrap(err)),
				&fabric.Error{Op: "reach the node", Code: fabric.Unavailable, Err: err},
			}
		}
		return c, nil
	}}
	return &Client{http: &http.Client{Transport: t}}
}

// NewClient returns a client that sends its requests through t, which decides where they go.
func NewClient(t http.RoundTripper) *Client {
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{http: &http.Client{Transport: t, CheckRedirect: noRedirects}}
}

// NodeHeader names the node at which a hub node should run a request: a hub node, SPOKE/NODE, or a spoke of one node.
const NodeHeader = "Spokefs-Node"

// At returns a client whose calls run at another node, which the hub node behind c reaches. It returns c if node is "".
func (c *Client) At(node string) *Client {
	if node == "" {
		return c
	}
	return NewClient(nodeTransport{c.http.Transport, node})
}

type nodeTransport struct {
	next http.RoundTripper
	node string
}

func (t nodeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(NodeHeader, t.node)
	return t.next.RoundTrip(r)
}

// clientError has a message that is already complete, and wraps the error with the code.
type clientError struct {
	message string
	coded   *fabric.Error
}

func (e *clientError) Error() string { return e.message }
func (e *clientError) Unwrap() error { return e.coded }

// call makes one request; body and out may be nil.
func (c *Client) call(ctx context.Context, method, path string, body io.Reader, out func(io.Reader) error) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err // without the URL, which means nothing to the user
	} else if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		var r errorResponse
		if err := json.NewDecoder(io.LimitReader(resp.Body, maxBody)).Decode(&r); err != nil {
			return fmt.Errorf("admin: unexpected response %s; is the node older than this program?", resp.Status)
		}
		return &clientError{r.Error, &fabric.Error{Op: "node", Code: r.Code, Err: errors.New(r.Error)}}
	}
	if out == nil {
		return nil
	}
	return out(resp.Body)
}

func decodeInto[T any](v *T) func(io.Reader) error {
	return func(r io.Reader) error { return json.NewDecoder(r).Decode(v) }
}

func get[T any](ctx context.Context, c *Client, path string) (v T, err error) {
	err = c.call(ctx, http.MethodGet, path, nil, decodeInto(&v))
	return v, err
}

func (c *Client) post(ctx context.Context, path string, arg any, out func(io.Reader) error) error {
	body, err := json.Marshal(arg)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, path, bytes.NewReader(body), out)
}

func withPath(route, portal, path string) string {
	return route + "?" + url.Values{"portal": {portal}, "path": {path}}.Encode()
}

// Status implements Node.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, "/v1/status")
}

// CreateNamespace implements Node.
func (c *Client) CreateNamespace(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/namespaces", name, nil)
}

// Portals implements Node.
func (c *Client) Portals(ctx context.Context) ([]system.Portal, error) {
	return get[[]system.Portal](ctx, c, "/v1/portals")
}

// SetPortal implements Node.
func (c *Client) SetPortal(ctx context.Context, p system.Portal) error {
	return c.post(ctx, "/v1/portals", p, nil)
}

// RemovePortal implements Node.
func (c *Client) RemovePortal(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/portals/remove", name, nil)
}

// Token implements Node.
func (c *Client) Token(ctx context.Context, j Join) (token string, err error) {
	err = c.post(ctx, "/v1/tokens", j, decodeInto(&token))
	return token, err
}

// Spokes implements Node.
func (c *Client) Spokes(ctx context.Context) ([]system.Spoke, error) {
	return get[[]system.Spoke](ctx, c, "/v1/spokes")
}

// Revoke implements Node.
func (c *Client) Revoke(ctx context.Context, spoke string) error {
	return c.post(ctx, "/v1/spokes/revoke", spoke, nil)
}

// SetKey implements Node.
func (c *Client) SetKey(ctx context.Context, k system.Key) error {
	return c.post(ctx, "/v1/keys", k, nil)
}

// RemoveKey implements Node.
func (c *Client) RemoveKey(ctx context.Context, access string) error {
	return c.post(ctx, "/v1/keys/remove", access, nil)
}

// Keys implements Node.
func (c *Client) Keys(ctx context.Context) ([]system.Key, error) {
	return get[[]system.Key](ctx, c, "/v1/keys")
}

// Members implements Node.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return get[[]Member](ctx, c, "/v1/members")
}

// HubToken implements Node.
func (c *Client) HubToken(ctx context.Context, ttl time.Duration) (token string, err error) {
	err = c.post(ctx, "/v1/members/token", ttl, decodeInto(&token))
	return token, err
}

// RemoveMember implements Node.
func (c *Client) RemoveMember(ctx context.Context, name string) error {
	return c.post(ctx, "/v1/members/remove", name, nil)
}

// Fsck implements Node.
func (c *Client) Fsck(ctx context.Context, f Fsck) (found []Problem, err error) {
	err = c.post(ctx, "/v1/fsck", f, decodeInto(&found))
	return found, err
}

// Mount implements Node.
func (c *Client) Mount(ctx context.Context, m Mount) error {
	return c.post(ctx, "/v1/mounts", m, nil)
}

// Unmount implements Node.
func (c *Client) Unmount(ctx context.Context, dir string) error {
	return c.post(ctx, "/v1/mounts/remove", dir, nil)
}

// List implements Node.
func (c *Client) List(ctx context.Context, portal, path string) ([]File, error) {
	return get[[]File](ctx, c, withPath("/v1/list", portal, path))
}

// Read implements Node.
func (c *Client) Read(ctx context.Context, portal, path string, w io.Writer) error {
	return c.call(ctx, http.MethodGet, withPath("/v1/file", portal, path), nil, func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}

// Write implements Node.
func (c *Client) Write(ctx context.Context, portal, path string, r io.Reader) error {
	return c.call(ctx, http.MethodPut, withPath("/v1/file", portal, path), r, nil)
}

// MakeDir implements Node.
func (c *Client) MakeDir(ctx context.Context, portal, path string) error {
	return c.call(ctx, http.MethodPut, withPath("/v1/dir", portal, path), nil, nil)
}

// Raise implements Node.
func (c *Client) Raise(ctx context.Context) error { return c.post(ctx, "/v1/raise", struct{}{}, nil) }

// Outcome implements Node.
func (c *Client) Outcome(ctx context.Context, id fabric.OpID) (o namespace.Outcome, err error) {
	err = c.post(ctx, "/v1/outcome", id, decodeInto(&o))
	return o, err
}
