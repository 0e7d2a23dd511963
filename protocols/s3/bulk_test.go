package s3

import (
	"crypto/md5"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/internal/testenv"
)

const farRTT = 60 * time.Millisecond

// farClient returns a client of a cold spoke.
func farClient(t *testing.T, h *local.Hub, name string) *client {
	return &client{t.Context(), t, &store{portals: h.DefaultFar(name, farRTT).Site, keys: anyKeys{}}, 0}
}

// takesAtMost checks the simulated time of a request.
func (c *client) takesAtMost(limit time.Duration, what string, request func()) {
	c.t.Helper()
	began := time.Now()
	request()
	took := time.Since(began)
	c.t.Logf("%s took %v", what, took)
	if took > limit {
		c.t.Errorf("want at most %v", limit)
	}
}

func (c *client) removeAll(keys ...string) s3response.DeleteResult {
	all := &types.Delete{}
	for _, key := range keys {
		all.Objects = append(all.Objects, types.ObjectIdentifier{Key: &key})
	}
	out, err := c.s.DeleteObjects(c, &s3.DeleteObjectsInput{Bucket: mainBucket, Delete: all})
	c.must(err)
	return out
}

func TestBulkRequestsOverlapTheirRoundTrips(t *testing.T) { checkBulkRequests(t, 30, 20*farRTT) }

func TestFullPagesTakeUnderFiveSeconds(t *testing.T) {
	testenv.Long(t)
	checkBulkRequests(t, 1000, 5*time.Second)
}

func checkBulkRequests(t *testing.T, count int, limit time.Duration) {
	for layout, keyOf := range map[string]func(int) string{
		"one directory":    func(i int) string { return fmt.Sprintf("t/%03d", i) },
		"a directory each": func(i int) string { return fmt.Sprintf("t/%03d/part", i) },
		"a tree":           func(i int) string { return fmt.Sprintf("t/%d/%d/%d/part", i/100, i/10%10, i%10) },
	} {
		synctest.Test(t, func(t *testing.T) {
			h := local.NewHub(t)
			writer := farClient(t, h, "writer")
			var keys []string
			for i := range count {
				keys = append(keys, keyOf(i))
				writer.must(writer.put(keys[i], "x"))
			}
			for name, delimiter := range map[string]string{"keys": "", "prefixes": "/"} {
				c := farClient(t, h, name)
				c.takesAtMost(limit, layout+": listing "+name, func() {
					got, err := c.s.listed(c, "main", listing{prefix: "t/", delimiter: delimiter, max: count})
					if err != nil || delimiter == "" && len(got.contents) != count {
						t.Errorf("got %d keys, %v", len(got.contents), err)
					}
				})
			}
			c := farClient(t, h, "deleter")
			c.takesAtMost(limit, layout+": deleting", func() {
				if out := c.removeAll(keys...); len(out.Deleted) != count {
					t.Errorf("got the errors %v", out.Error)
				}
			})
			writer.lists("", "", "")
		})
	}
}

func TestASmallPutTakesThreeRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		writer, reader := farClient(t, h, "writer"), farClient(t, h, "reader")
		for _, key := range []string{"d/first", "d/second"} { // these create the directory and cache its attributes
			writer.must(writer.put(key, "x"))
		}
		for _, body := range []string{"a new key", "the same key"} {
			writer.takesAtMost(3*farRTT, "PUT of "+body, func() { writer.must(writer.put("d/key", body)) })
		}
		want := fmt.Sprintf(`"%x"`, md5.Sum([]byte("the same key")))
		for _, c := range []*client{writer, reader} {
			head, err := c.s.HeadObject(c, &s3.HeadObjectInput{Bucket: mainBucket, Key: new("d/key")})
			c.must(err)
			if *head.ETag != want {
				t.Errorf("got the ETag %s, want %s", *head.ETag, want)
			}
		}
	})
}

func TestRoundTripsOfUploadsAndNewDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := farClient(t, local.NewHub(t), "far")
		for _, key := range []string{"d/first", "d/second"} { // these cache the directory and open the connections
			c.must(c.put(key, strings.Repeat(key, 3000)))
		}
		for _, put := range []struct {
			key   string
			size  int
			trips time.Duration
		}{
			{"d/inline", 16 << 10, 3},
			{"d/uploaded", 20_000, 4},
			{"d/duplicate", 20_000, 4},
			{"d/new/key", 1, 6},
			{"d/two/new/key", 1, 8},
		} {
			c.takesAtMost(put.trips*farRTT+farRTT/2, put.key, func() { c.must(c.put(put.key, strings.Repeat("x", put.size))) })
		}
	})
}

func TestBulkDeletionOfKeysThatDependOnEachOther(t *testing.T) {
	c := newClient(t)
	for _, key := range []string{"a/", "a/b/", "a/b/x", "a/c/d/x", "e/", "e/kept", "f/", "f/x"} {
		c.must(c.put(key, ""))
	}
	c.create("mounted/d/x")
	out := c.removeAll("a/", "a/b/x", "a/b/x", "bad//key", "a/b/", "a/c/d/x", "e/", "f/x", "missing/x", "mounted/d/x")
	if len(out.Deleted) != 9 || len(out.Error) != 1 || *out.Error[0].Key != "bad//key" {
		t.Errorf("got %d deletions and the errors %v", len(out.Deleted), out.Error)
	}
	c.lists("", "", "e/kept f/")
}

func TestRoundTripsOfASmallPut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := farClient(t, local.NewHub(t), "far")
		c.must(c.put("first", "x"))
		c.takesAtMost(4*farRTT+farRTT/2, "a PUT", func() { c.must(c.put("second", "x")) })
	})
}
