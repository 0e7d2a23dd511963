package s3

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// download begins a GET as the gateway does: the names are in a buffer, which the next request overwrites.
func (c *client) download(path, next string) io.ReadCloser {
	buffer := []byte(path)
	bucket, key, _ := strings.Cut(unsafe.String(&buffer[0], len(buffer)), "/")
	out, err := c.s.GetObject(c, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	c.must(err)
	copy(buffer, next)
	return out.Body
}

func TestADownloadIsCheckedUnderItsOwnName(t *testing.T) {
	for _, next := range []string{"else/team/a", "main/else/a"} {
		synctest.Test(t, func(t *testing.T) {
			root := newClient(t)
			root.must(root.put("team/a", strings.Repeat("x", 2*bodyPiece)))
			finish := func(body io.ReadCloser) error {
				defer body.Close()
				time.Sleep(recheckEvery)
				return second(io.Copy(io.Discard, body))
			}
			if err := finish(root.limited(Key{Buckets: []string{"main"}, Prefix: "team/"}).download("main/team/a", next)); err != nil {
				t.Errorf("after a request for %s, an allowed download ends: %v", next, err)
			}
			body := root.download("main/team/a", next)
			root.must(root.setPolicy(`'Effect':'Deny','Principal':'*','Action':'s3:GetObject','Resource':'ARN/team/*'`))
			if err := finish(body); codeOf(err) != "AccessDenied" {
				t.Errorf("after a request for %s, a denied download gives %v", next, err)
			}
		})
	}
}
