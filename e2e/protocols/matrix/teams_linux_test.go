package matrix

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// signingIn lists the protocols that know who the user is.
var signingIn = []string{"S3", "SMB", "SFTP", "FTP", "files API", "WebDAV"}

// The team's folder belongs to one of the user's supplementary groups, and to somebody else.
func TestAColleagueCanEditWhatAnyProtocolPutsInATeamFolder(t *testing.T) {
	const team, colleagueUID = 2000, 1002
	f, ctx := openFabric(t), t.Context()
	hub := f.Hub.Admin
	f.key.Owner = user
	colleague := system.Key{Access: "BOB" + f.Key.Access, Secret: f.Key.Secret, Owner: "bob"}
	must(t, hub.SetUser(ctx, admin.User{Name: user, UID: new(uint32(uid)), GIDs: []uint32{gid, team}}))
	must(t, hub.SetUser(ctx, admin.User{Name: "bob", UID: new(uint32(colleagueUID)), GIDs: []uint32{colleagueUID, team}}))
	must(t, hub.SetKey(ctx, f.key))
	must(t, hub.SetKey(ctx, colleague))
	must(t, hub.SetPortal(ctx, system.Portal{Name: "team", Namespace: "main", Path: "/", Umask: "007"}))
	site := f.site(t, "east")
	clients := f.clients(t, site, "team")
	mount := clients["FUSE"].(fuseClient)
	must(t, mount.Chown(".", 0, team))
	must(t, mount.Chmod(".", 0o777|fs.ModeSetgid))
	bob := s3Client{harness.S3(site.Endpoint("s3"), colleague.Access, colleague.Secret), ctx, new("team")}

	for protocol, alice := range clients {
		must(t, alice.Mkdir(protocol))
		must(t, alice.Put(protocol+"/notes", random(10)))
		for name, want := range map[string]fs.FileMode{protocol: 0o070, protocol + "/notes": 0o060} {
			if i, err := mount.Root.Stat(name); err != nil || i.Mode()&0o077 != want {
				t.Errorf("%s: %v, %v", name, i.Mode(), err)
			}
		}
		for _, name := range []string{"/notes", "/reply"} {
			if err := bob.Put(protocol+name, random(10)); err != nil {
				t.Errorf("the colleague writes %s: %v", protocol+name, err)
			}
		}
	}

	// The parts of an upload wait in directories that the umask closes to users.
	key := new("S3/large")
	upload, err := bob.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: bob.bucket, Key: key})
	must(t, err)
	part, err := bob.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: bob.bucket, Key: key, UploadId: upload.UploadId, PartNumber: new(int32(1)), Body: bytes.NewReader(random(100)),
	})
	must(t, err)
	_, err = bob.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: bob.bucket, Key: key, UploadId: upload.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{ETag: part.ETag, PartNumber: new(int32(1))}}},
	})
	must(t, err)
}

func TestAReadOnlyUserChangesNothing(t *testing.T) {
	f, ctx := openFabric(t), t.Context()
	f.key.Owner = user
	must(t, f.Hub.Admin.SetKey(ctx, f.key))
	must(t, f.Hub.Admin.SetUser(ctx, admin.User{Name: user, UID: new(uint32(uid)), GIDs: []uint32{gid}, ReadOnly: true}))
	all := f.clients(t, f.site(t, "east"), "main")
	readers := map[string]client{}
	for _, protocol := range signingIn {
		readers[protocol] = all[protocol]
	}
	(&matrix{writers: all}).readOnly(t, readers)
}

func TestAHomeIsPrivateInEveryProtocol(t *testing.T) {
	f, ctx := openFabric(t), t.Context()
	hub := f.Hub.Admin
	f.key.Owner = user
	must(t, hub.SetKey(ctx, f.key))
	must(t, hub.SetUser(ctx, admin.User{Name: user, UID: new(uint32(uid)), GIDs: []uint32{gid}, Home: "/main/homes/alice"}))
	must(t, hub.SetUser(ctx, admin.User{Name: "bob", UID: new(uint32(1002)), GIDs: []uint32{gid}, Home: "/main/homes/bob"}))
	site := f.site(t, "east")
	clients := f.clients(t, site, "main")
	for _, protocol := range []string{"SFTP", "FTP"} {
		session := clients[protocol].(inPortal).all
		must(t, session.Put("relative-"+protocol, random(10)))
		_, err := clients["S3"].Stat("homes/alice/relative-" + protocol)
		must(t, err)
		clients[protocol] = inPortal{session, "/main"}
	}
	for _, protocol := range append([]string{"NFS", "NFS4"}, signingIn...) {
		must(t, clients[protocol].Put("homes/alice/"+protocol, random(10)))
		if clients[protocol].Put("homes/bob/"+protocol, random(10)) == nil {
			t.Errorf("%s: alice writes into the home of bob", protocol)
		}
	}
}

func TestTheHubLearnsWhichKeysAreUsed(t *testing.T) {
	f, ctx := openFabric(t), t.Context()
	hub := f.Hub.Admin
	must(t, hub.SetKey(ctx, system.Key{Access: "IDLE", Secret: "a long secret"}))
	site := f.site(t, "east")
	list := func(access, secret string) error {
		_, err := harness.S3(site.Endpoint("s3"), access, secret).ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: new("main")})
		return err
	}
	used := func() (names []string) {
		keys, err := hub.Keys(ctx)
		must(t, err)
		for _, k := range keys {
			if k.LastUsed != 0 {
				names = append(names, k.Access)
			}
		}
		return names
	}
	if list("IDLE", "a wrong secret") == nil {
		t.Fatal("a wrong secret is accepted")
	}
	must(t, list(f.key.Access, f.key.Secret))
	harness.Eventually(t, "the use is recorded", func() error {
		if len(used()) == 0 {
			return errors.New("no key was used")
		}
		return nil
	})
	f.key.Name = "renamed"
	must(t, hub.SetKey(ctx, f.key))
	if got := used(); !slices.Equal(got, []string{f.key.Access}) {
		t.Errorf("the used keys are %v", got)
	}
}
