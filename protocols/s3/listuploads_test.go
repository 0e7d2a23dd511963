package s3

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// uploadsByPage lists open uploads one at a time, and returns their keys and common prefixes. It can abort each upload
// before it asks for the next, as a clean-up does.
func (c *client) uploadsByPage(prefix, delimiter string, abort bool) string {
	var keys []string
	in := &s3.ListMultipartUploadsInput{Bucket: mainBucket, Prefix: &prefix, Delimiter: &delimiter, MaxUploads: new(int32(1))}
	for range 10 {
		out, err := c.s.ListMultipartUploads(c, in)
		c.must(err)
		for _, p := range out.CommonPrefixes {
			keys = append(keys, p.Prefix)
		}
		for _, u := range out.Uploads {
			keys = append(keys, u.Key)
			if abort {
				c.must(c.s.AbortMultipartUpload(c, &s3.AbortMultipartUploadInput{Bucket: mainBucket, Key: &u.Key, UploadId: &u.UploadID}))
			}
		}
		if !out.IsTruncated {
			break
		}
		in.KeyMarker, in.UploadIdMarker = &out.NextKeyMarker, &out.NextUploadIDMarker
	}
	return strings.Join(keys, " ")
}

func TestUploadsAreListedByPrefixAndInPages(t *testing.T) {
	c := newClient(t)
	for key := range strings.FieldsSeq("a job1/x job1/x job1/y job2/x z") {
		c.begin(key)
	}
	for _, x := range []struct {
		prefix, delimiter string
		abort             bool
		want              string
	}{
		{"", "", false, "a job1/x job1/x job1/y job2/x z"},
		{"", "/", false, "a job1/ job2/ z"},
		{"job", "/", false, "job1/ job2/"},
		{"job1/", "/", false, "job1/x job1/x job1/y"},
		{"job1/", "", true, "job1/x job1/x job1/y"},
		{"", "", false, "a job2/x z"},
	} {
		if got := c.uploadsByPage(x.prefix, x.delimiter, x.abort); got != x.want {
			t.Errorf("%+v: %s", x, got)
		}
	}
}
