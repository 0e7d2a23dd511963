package ftp

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"slices"
	"strings"
	"testing"

	"github.com/jlaffaye/ftp"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fronttest"
)

// rig is a server with a client that has signed in.
type rig struct {
	*fronttest.Site
	addr   string
	secure ftp.DialOption
	client *ftp.ServerConn
}

func newRig(t *testing.T) *rig {
	r := &rig{Site: fronttest.New(t), secure: ftp.DialWithExplicitTLS(&tls.Config{InsecureSkipVerify: true})}
	public, key, err := ed25519.GenerateKey(nil)
	r.Must(err)
	cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	r.Must(err)
	identity := &tls.Config{
		Certificates:           []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}},
		SessionTicketsDisabled: true, // this client closes an upload without reading them, which resets the connection
	}
	r.addr = r.Serve(func(ctx context.Context, l net.Listener) error {
		return Serve(ctx, l, Config{TLS: identity, Portals: r.Site, Logins: r.Logins, Log: r.Log})
	})
	r.client = r.connect(r.secure)
	r.Must(r.client.Login(fronttest.User, fronttest.Password))
	return r
}

func (r *rig) connect(options ...ftp.DialOption) *ftp.ServerConn {
	c, err := ftp.Dial(r.addr, options...)
	r.Must(err)
	return c
}

func (r *rig) put(name, text string) error { return r.client.Stor(name, strings.NewReader(text)) }

func (r *rig) get(name string, from uint64) string {
	body, err := r.client.RetrFrom(name, from)
	r.Must(err)
	text, err := io.ReadAll(body)
	r.Must(errors.Join(err, body.Close()))
	return string(text)
}

func replyCode(err error) int {
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		return reply.Code
	}
	return 0
}

func TestAnUploadReplacesTheContent(t *testing.T) {
	r := newRig(t)
	for _, text := range []string{strings.Repeat("0123\r\n6", 100_000), "short", ""} {
		r.Must(r.put("/main/f", text))
		if size, err := r.client.FileSize("/main/f"); err != nil || size != int64(len(text)) || size > 0 && r.get("/main/f", 0) != text {
			t.Errorf("after an upload of %d bytes, the file differs and has %d: %v", len(text), size, err)
		}
	}
}

func TestTransfersResume(t *testing.T) {
	r := newRig(t)
	r.Must(r.put("/main/f", "one t"))
	r.Must(r.client.StorFrom("/main/f", strings.NewReader("two"), 4))
	r.Must(r.client.Append("/main/f", strings.NewReader(" three")))
	if got := r.get("/main/f", 2); got != "e two three" {
		t.Errorf("the rest of the file is %q", got)
	}
	if err := r.client.StorFrom("/main/f", strings.NewReader("gap"), 100); !strings.Contains(fmt.Sprint(err), "cannot resume") {
		t.Errorf("resuming beyond the end: %v", err)
	}
}

func TestNamesAndPatterns(t *testing.T) {
	r := newRig(t)
	c := r.client
	r.Must(errors.Join(c.MakeDir("/main/d"), c.ChangeDir("/main/d")))
	for _, name := range []string{"a.txt", ".hidden.txt", "old", "gone"} {
		r.Must(r.put(name, name))
	}
	r.Must(errors.Join(c.Rename("old", "b.bin"), c.Delete("gone")))
	for pattern, want := range map[string]string{"": ".hidden.txt a.txt b.bin", "*.txt": "a.txt", "-la *.txt": "a.txt", "[!a]*": "b.bin"} {
		names, err := c.NameList(pattern)
		slices.Sort(names)
		if err != nil || strings.Join(names, " ") != want {
			t.Errorf("%q lists %v, %v", pattern, names, err)
		}
	}
	if c.RemoveDir("/main/d") == nil {
		t.Error("a directory was removed with its files")
	}
}

func TestOnlyAnOutageIsATemporaryError(t *testing.T) {
	r := newRig(t)
	for _, err := range []error{r.client.Delete("/main/none"), r.client.MakeDir("/read-only/d")} {
		if replyCode(err) != ftp.StatusFileUnavailable {
			t.Errorf("a refusal is %v", err)
		}
	}
	r.OnRemove(func(context.Context) error { return fabric.Unavailable })
	if err := r.client.Delete("/main/f"); replyCode(err) != ftp.StatusNotAvailable {
		t.Errorf("an outage is %v", err)
	}
}

func TestSigningInNeedsTLSAndThePassword(t *testing.T) {
	r := newRig(t)
	if r.connect().Login(fronttest.User, fronttest.Password) == nil {
		t.Error("a client signs in without TLS")
	}
	if err := r.connect(r.secure).Login(fronttest.User, "wrong"); replyCode(err) != ftp.StatusNotLoggedIn {
		t.Errorf("a wrong password: %v", err)
	}
}

func TestAChangeKnowsWhetherItsClientWaits(t *testing.T) {
	r := newRig(t)
	control := r.Dial(r.addr)
	c := r.connect(r.secure, ftp.DialWithDialFunc(func(_, _ string) (net.Conn, error) { return control, nil }))
	r.Must(c.Login(fronttest.User, fronttest.Password))
	r.CheckWaiting(func() { c.Delete("/main/f") }, control, false)
}

func TestAPanicStopsTheProcess(t *testing.T) {
	r := newRig(t)
	r.CheckPanic(func() {
		r.client.Delete("/main/f")
		r.client.NoOp() // the library replies before it logs
	})
}
