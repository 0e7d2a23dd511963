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
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/notice"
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
	t.MaxIdleConnsPerHost = 512 // for the transfers of a copy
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

// open makes one request, and returns the body of a successful answer. route is a method and a path. body is nil, an
// io.Reader, or a value for JSON.
func (c *Client) open(ctx context.Context, route string, query url.Values, body any) (io.ReadCloser, error) {
	content, isStream := body.(io.Reader)
	if body != nil && !isStream {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(text)
	}
	method, path, _ := strings.Cut(route, " ")
	target := url.URL{Scheme: "http", Host: "node", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, method, target.String(), content)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, failed.Err // without the URL, which means nothing to the user
	} else if err != nil {
		return nil, err
	}
	notice.Send(ctx, resp.Header.Values(notice.Header)...)
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	var r errorResponse
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxBody)).Decode(&r); err != nil {
		err = fmt.Errorf("admin: unexpected response %s; is the node older than this program?", resp.Status)
		if resp.StatusCode == http.StatusNotFound { // the node has no such route
			err = &clientError{err.Error(), &fabric.Error{Op: "node", Code: fabric.Unsupported, Err: err}}
		}
		return nil, err
	}
	return nil, &clientError{r.Error, &fabric.Error{Op: "node", Code: r.Code, Err: errors.New(r.Error)}}
}

// do makes a request, and copies its answer to w unless that is nil.
func (c *Client) do(ctx context.Context, route string, query url.Values, body any, w io.Writer) error {
	answer, err := c.open(ctx, route, query, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	if w != nil {
		_, err = io.Copy(w, answer)
	}
	return err
}

// call makes a request whose answer is JSON.
func call[T any](ctx context.Context, c *Client, route string, query url.Values, body any) (v T, err error) {
	answer, err := c.open(ctx, route, query, body)
	if err != nil {
		return v, err
	}
	defer answer.Close()
	err = json.NewDecoder(answer).Decode(&v)
	return v, err
}
