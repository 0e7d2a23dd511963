package s3

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/fabric"
)

// listsVersions checks a listing of versions with every page size. want has the versions as KEY@ID and the
// common prefixes, in the order of their keys.
func (c *client) listsVersions(prefix, delimiter, want string) {
	c.t.Helper()
	for size := range int32(len(strings.Fields(want)) + 1) {
		in := &s3.ListObjectVersionsInput{Bucket: mainBucket, Prefix: &prefix, Delimiter: &delimiter, MaxKeys: new(size + 1)}
		var got []string
		for more := true; more && len(got) < 100; {
			out, err := c.s.ListObjectVersions(c, in)
			c.must(err)
			var page []string
			for _, m := range out.DeleteMarkers {
				page = append(page, *m.Key+"@"+*m.VersionId)
			}
			for _, v := range out.Versions {
				page = append(page, *v.Key+"@"+*v.VersionId)
			}
			for _, p := range out.CommonPrefixes {
				page = append(page, *p.Prefix)
			}
			key := func(entry string) string { k, _, _ := strings.Cut(entry, "@"); return k }
			slices.SortStableFunc(page, func(a, b string) int { return strings.Compare(key(a), key(b)) })
			got, more = append(got, page...), *out.IsTruncated
			in.KeyMarker, in.VersionIdMarker = out.NextKeyMarker, out.NextVersionIdMarker
		}
		if strings.Join(got, " ") != want {
			c.t.Errorf("prefix %q, delimiter %q, pages of %d: listed %q, want %q", prefix, delimiter, size+1, got, want)
		}
	}
}

func TestVersionsComeFromSnapshots(t *testing.T) {
	c, snapshot := withSnapshots(t)
	c.must(errors.Join(c.put("a", "a1"), c.put("d/gone", "g"), c.put("e1/", ""), c.put("e2/", ""), c.put("same", "s")))
	snapshot("one", fabric.RootIno)
	snapshot("two", fabric.RootIno)
	c.must(errors.Join(c.put("a", "a2"), c.remove("d/gone"), c.remove("e1/"), c.remove("e2/"), c.put("m/w", "w1")))
	snapshot("a b", fabric.RootIno)
	c.must(errors.Join(c.put("a", "a3"), c.put("m/w", "w2")))
	snapshot("part", c.create("m/"))
	c.must(c.put("m/w", "w3"))

	const spaced = "snapshot-612062"
	c.listsVersions("", "", "a@null a@"+spaced+" a@snapshot.one d/gone@deleted d/gone@snapshot.one m/w@null m/w@"+spaced+" same@null")
	c.listsVersions("", "/", "a@null a@"+spaced+" a@snapshot.one d/ e1/ e2/ m/ same@null")
	c.listsVersions("m/", "/", "m/w@null m/w@snapshot.part m/w@"+spaced)
	for _, r := range [][3]string{
		{"a", "null", "a3"}, {"a", spaced, "a2"}, {"a", "snapshot.one", "a1"}, {"a", "snapshot.two", "a1"}, {"d/gone", "snapshot.one", "g"},
		{"m/w", "snapshot.part", "w2"}, {"a", "snapshot.part", "NoSuchVersion"}, {"m/w", "snapshot.one", "NoSuchVersion"},
		{"a", "snapshot...", "NoSuchVersion"}, {"d/gone", "deleted", "MethodNotAllowed"},
	} {
		c.reads(r[0], r[1], r[2])
	}
	_, err := c.s.DeleteObject(c, &s3.DeleteObjectInput{Bucket: mainBucket, Key: new("a"), VersionId: new("snapshot.one")})
	allDenied(t, "root", map[string]error{"delete": err, "tag": c.s.DeleteObjectTagging(c, "main", "a", "snapshot.one")})
	c.reads("a", "", "a3")
	c.must(c.copy("a?versionId=snapshot.one", "a"))
	c.reads("a", "", "a1")
}

func TestContentTypesOfFiles(t *testing.T) {
	c := newClient(t)
	c.must(c.put("put.png", ""))
	for key, want := range map[string]string{"a.PNG": "image/png", "t.tar.gz": "application/gzip", "d.csv/x": defaultType, "put.png": defaultType} {
		c.create(key)
		if got := *c.head(key).ContentType; got != want {
			t.Errorf("%s has the type %s", key, got)
		}
	}
}
