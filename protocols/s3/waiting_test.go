package s3

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/spokefs/spokefs/protocols/fronttest"
)

type siteKeys struct{}

func (siteKeys) Used(string) {}

func (siteKeys) Key(access string) (Key, bool) {
	return Key{Access: access, Secret: fronttest.Password, UID: fronttest.UID}, access == fronttest.User
}

// prepareRemoval returns a connection to a server, and a signed request to remove "main/f".
func prepareRemoval(t *testing.T, s *fronttest.Site) (net.Conn, *http.Request) {
	c := s.Dial(s.Serve(func(ctx context.Context, l net.Listener) error {
		New(Config{}, s, siteKeys{}, nil).serve(ctx, l) // as in Run, an error after the end of ctx does not count
		return nil
	}))
	r, err := http.NewRequest(http.MethodDelete, "http://localhost/main/f", nil)
	s.Must(err)
	noBody := fmt.Sprintf("%x", sha256.Sum256(nil))
	r.Header.Set("X-Amz-Content-Sha256", noBody)
	key := aws.Credentials{AccessKeyID: fronttest.User, SecretAccessKey: fronttest.Password}
	s.Must(v4.NewSigner().SignHTTP(t.Context(), key, r, noBody, "s3", "us-east-1", time.Now()))
	return c, r
}

func TestAChangeKnowsWhetherItsClientWaits(t *testing.T) {
	s := fronttest.New(t)
	c, r := prepareRemoval(t, s)
	s.CheckWaiting(func() { r.Write(c) }, c, false)
}

func TestAPanicStopsTheProcess(t *testing.T) {
	s := fronttest.New(t)
	c, r := prepareRemoval(t, s)
	s.CheckPanic(func() {
		r.Write(c)
		c.Read(make([]byte, 1))
	})
}
