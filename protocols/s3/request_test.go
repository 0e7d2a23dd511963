package s3

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/spokefs/spokefs/protocols/fronttest"
)

// signingClient sends signed requests over one connection, so a request fails if the one before has spoiled the connection.
type signingClient struct {
	site    *fronttest.Site
	conn    net.Conn
	replies *bufio.Reader
	chunked bool // the requests declare no length
}

func newSigningClient(t *testing.T, chunked bool) *signingClient {
	s := fronttest.New(t)
	conn := s.Dial(s.Serve(func(ctx context.Context, l net.Listener) error {
		New(Config{}, s, siteKeys{}, nil).serve(ctx, l)
		return nil
	}))
	return &signingClient{s, conn, bufio.NewReader(conn), chunked}
}

// send signs a request for one body, sends another, and returns the status and the text of the reply.
func (c *signingClient) send(method, path, signed, sent string) (int, string) {
	r, err := http.NewRequest(method, "http://localhost"+path, strings.NewReader(sent))
	c.site.Must(err)
	if c.chunked && sent != "" {
		r.ContentLength = -1
	}
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(signed)))
	r.Header.Set("X-Amz-Content-Sha256", hash)
	key := aws.Credentials{AccessKeyID: fronttest.User, SecretAccessKey: fronttest.Password}
	c.site.Must(v4.NewSigner().SignHTTP(context.Background(), key, r, hash, "s3", "us-east-1", time.Now()))
	c.site.Must(r.Write(c.conn))
	reply, err := http.ReadResponse(c.replies, r)
	c.site.Must(err)
	text, err := io.ReadAll(reply.Body)
	c.site.Must(err)
	return reply.StatusCode, string(text)
}

func removalOf(key string) string { return "<Delete><Object><Key>" + key + "</Key></Object></Delete>" }

func TestABodyMustBeTheOneThatWasSigned(t *testing.T) {
	tags := func(value string) string {
		return "<Tagging><TagSet><Tag><Key>k</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>"
	}
	for _, chunked := range []bool{false, true} {
		c := newSigningClient(t, false)
		for _, key := range []string{"a", "b"} {
			if status, text := c.send("PUT", "/main/"+key, "kept", "kept"); status != http.StatusOK {
				t.Fatal(status, text)
			}
		}
		if _, text := c.send("PUT", "/main/b", "mine", "evil"); !strings.Contains(text, "XAmzContentSHA256Mismatch") {
			t.Errorf("an upload with other content: %s", text)
		}
		c.chunked = chunked
		for _, x := range []struct{ method, path, signed, other string }{
			{"POST", "/main?delete", removalOf("a"), removalOf("b")}, // the front serves it
			{"PUT", "/main/b?tagging", tags("1"), tags("2")},         // the gateway serves it
		} {
			if _, text := c.send(x.method, x.path, x.signed, x.other); !strings.Contains(text, "XAmzContentSHA256Mismatch") {
				t.Errorf("%s, chunked %v, with another body: %s", x.path, chunked, text)
			}
			if status, text := c.send(x.method, x.path, x.signed, x.signed); status != http.StatusOK {
				t.Errorf("%s, chunked %v: %d %s", x.path, chunked, status, text)
			}
		}
		if status, _ := c.send("GET", "/main/a", "", ""); status != http.StatusNotFound {
			t.Errorf("the removed object has status %d", status)
		}
		if _, text := c.send("GET", "/main/b", "", ""); text != "kept" {
			t.Errorf("the other object reads %q", text)
		}
	}
}

func TestADocumentWithoutALengthIsLimited(t *testing.T) {
	large := removalOf("a") + strings.Repeat(" ", maxDocument)
	if _, text := newSigningClient(t, true).send("POST", "/main?delete", large, large); !strings.Contains(text, "MaxMessageLengthExceeded") {
		t.Error(text)
	}
}
