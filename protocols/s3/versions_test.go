package s3

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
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

func TestABucketShowsOnlyTheSnapshotsThatItAsksFor(t *testing.T) {
	const hourly = "2026-03-01_14-00-00"
	c, snapshot := withSnapshots(t)
	for _, name := range []string{hourly, "undo-restore_" + hourly + "_0000abcd", "export-00000000000000ab", "mine"} {
		c.must(c.put("a", name))
		snapshot(name, fabric.RootIno)
	}
	c.must(c.remove("a"))
	show := func(value string) error {
		return c.s.PutBucketTagging(c, "main", map[string]string{versionsTag: value})
	}
	c.listsVersions("", "", "a@deleted a@snapshot.mine")
	c.reads("a", "snapshot."+hourly, "NoSuchVersion")
	c.must(show("none"))
	c.listsVersions("", "", "")
	c.must(show("all"))
	c.reads("a", "snapshot."+hourly, hourly)
	if code := codeOf(show("All")); code != "InvalidTag" {
		t.Errorf("a misspelt value: %q", code)
	}

	c.must(c.s.DeleteBucketTagging(c, "main"))
	c.must(c.files().SetXattr(c, fabric.RootIno, creatorXattr, []byte(`{"Owner":"key0"}`), fabric.XattrAny))
	c.listsVersions("", "", "")
}

func TestACopyIsNoWiderThanItsSource(t *testing.T) {
	c := newClient(t)
	c.must(errors.Join(c.put("private", "p"), c.put("team", "t"), c.put("public", "p"), c.put("existing", "e")))
	c.chmod("private", 0o600, 1001, 1001)
	c.chmod("team", 0o640, 1001, 100)
	for _, x := range []struct {
		from, to string
		want     fabric.Permissions
	}{
		{"private", "a", fabric.Permissions{GID: 1001, Mode: 0o600}},
		{"team", "b", fabric.Permissions{GID: 100, Mode: 0o640}},
		{"public", "c", fabric.Permissions{Mode: 0o644}},
		{"team", "existing", fabric.Permissions{Mode: 0o600}},
	} {
		c.must(c.copy(x.from, x.to))
		if o, err := c.files().stat(c, x.to); err != nil || o.attr.Permissions() != x.want {
			t.Errorf("%s to %s: %+v, %v", x.from, x.to, o.attr.Permissions(), err)
		}
	}
}

func TestTheLimitOfACopiedPartIsAsWritten(t *testing.T) {
	p, err := json.Marshal(sourceLimit{1001, 100, 0o640})
	if err != nil {
		t.Fatal(err)
	}
	golden.Format(t, "testdata/source-limit.json", p)
}
