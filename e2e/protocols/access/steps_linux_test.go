package access

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// steps are the changes that a run makes, at the hub. One that finds nothing to change does nothing.
var steps = []struct {
	weight int
	do     func(*run)
}{
	{3, (*run).makeFile},
	{2, (*run).makeDir},
	{7, (*run).changeAccess},
	{5, (*run).rename},
	{2, (*run).remove},
	{2, (*run).takeSnapshot},
	{2, (*run).addPortal},
	{1, (*run).addKey},
	{1, (*run).makeBucketPrivate},
	{2, (*run).copyObject},
	{1, (*run).copyOutAndIn},
	{2, (*run).restore},
}

// The owner can always read, so that no user could chmod itself into a file.
var (
	fileModes = []uint16{0o644, 0o644, 0o666, 0o640, 0o660, 0o600, 0o604, 0o755}
	dirModes  = []uint16{0o755, 0o755, 0o777, 0o750, 0o770, 0o700, 0o711}
)

// These keep the number of routes small.
const (
	maxSnapshots = 3
	maxPortals   = 5
	maxNodes     = 30
)

func pick[T any](r *run, from []T) T { return from[r.random.IntN(len(from))] }

func (r *run) step() {
	var weighted []func(*run)
	for _, s := range steps {
		weighted = append(weighted, slices.Repeat([]func(*run){s.do}, s.weight)...)
	}
	pick(r, weighted)(r)
}

func (r *run) note(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf(format, args...))
}

func (r *run) newName(kind string) string {
	r.names++
	return fmt.Sprint(kind, r.names)
}

func (r *run) at(n id) string { return "/" + r.live.path(root, n) }

func (r *run) dirs() []id { return r.live.where(func(_ id, n node) bool { return n.isDir() }) }

func (r *run) isFull() bool {
	return len(r.live.where(func(id, node) bool { return true })) >= maxNodes
}

// holdsPortal reports whether a live portal's path leads through a directory.
func (r *run) holdsPortal(dir id) bool {
	return slices.ContainsFunc(r.portals, func(p *portal) bool {
		_, below := r.live.between(dir, p.root)
		return p.snapshot == nil && below
	})
}

func (r *run) add(n node) id {
	added := id(len(r.live) + 1)
	r.live[added] = n
	return added
}

func (r *run) makeFile() {
	if name := r.newName("f"); !r.isFull() {
		n := r.add(node{parent: pick(r, r.dirs()), name: name, content: "the content of " + name})
		r.must(r.hub.Write(r.ctx, "main", r.at(n), strings.NewReader(r.live[n].content)))
		r.setAccess(n, true)
	}
}

func (r *run) makeDir() {
	if !r.isFull() {
		n := r.add(node{parent: pick(r, r.dirs()), name: r.newName("d")})
		r.must(r.hub.MakeDir(r.ctx, "main", r.at(n)))
		r.setAccess(n, true)
	}
}

func (r *run) changeAccess() {
	if all := r.live.where(func(n id, _ node) bool { return n != root }); len(all) > 0 {
		r.setAccess(pick(r, all), r.random.IntN(3) == 0)
	}
}

func (r *run) setAccess(n id, newOwner bool) {
	x := r.live[n]
	if x.mode = pick(r, fileModes); x.isDir() {
		x.mode = pick(r, dirModes)
	}
	if newOwner {
		x.uid, x.gid = pick(r, r.users).uid, pick(r, r.users).gid
	}
	r.live[n] = x
	r.note("%s is %d:%d %o", r.at(n), x.uid, x.gid, x.mode)
	r.must(r.hub.SetAccess(r.ctx, admin.Access{Portal: "main", Path: r.at(n), UID: x.uid, GID: x.gid, Mode: x.mode}))
}

func (r *run) rename() {
	all := r.live.where(func(n id, _ node) bool { return !r.holdsPortal(n) })
	if len(all) == 0 {
		return
	}
	n := pick(r, all)
	from, x := r.at(n), r.live[n]
	x.parent = pick(r, slices.DeleteFunc(r.dirs(), func(d id) bool { _, below := r.live.between(n, d); return below }))
	x.name = r.newName(x.name[:1])
	r.live[n] = x
	r.note("mv %s %s", from, r.at(n))
	r.must(r.files.Rename(from, r.at(n)))
}

func (r *run) remove() {
	all := r.live.where(func(n id, _ node) bool { return !r.holdsPortal(n) })
	if len(all) == 0 {
		return
	}
	top := pick(r, all)
	r.note("rm -r %s", r.at(top))
	r.must(r.hub.RemoveTree(r.ctx, admin.TreeRemoval{Portal: "main", Path: r.at(top)}))
	for _, n := range r.live.where(func(n id, _ node) bool { _, below := r.live.between(top, n); return below }) {
		x := r.live[n]
		x.removed = true
		r.live[n] = x
	}
}

// takeSnapshot makes room by removing a snapshot that no portal shows.
func (r *run) takeSnapshot() {
	if len(r.snapshots) == maxSnapshots {
		old := pick(r, r.snapshots)
		if slices.ContainsFunc(r.portals, func(p *portal) bool { return p.snapshot == old }) {
			return
		}
		r.note("remove the snapshot %s", old.name)
		r.must(r.hub.DropSnapshot(r.ctx, admin.Snapshot{Namespace: "main", Name: old.name}))
		r.snapshots = slices.DeleteFunc(r.snapshots, func(s *snapshot) bool { return s == old })
	}
	s := &snapshot{r.newName("s"), maps.Clone(r.live)}
	r.snapshots = append(r.snapshots, s)
	r.note("snapshot %s", s.name)
	r.must(r.hub.TakeSnapshot(r.ctx, admin.Snapshot{Namespace: "main", Name: s.name, Path: "/"}))
}

func (r *run) addPortal() {
	if len(r.portals) == maxPortals {
		return
	}
	p, files := &portal{name: r.newName("portal"), readOnly: r.random.IntN(3) == 0}, r.live
	options := system.Portal{Name: p.name, Namespace: "main", ReadOnly: p.readOnly, NoRootSquash: true}
	if len(r.snapshots) > 0 && len(r.portals)%2 == 1 {
		p.snapshot = pick(r, r.snapshots)
		files, options.Snapshot = p.snapshot.tree, p.snapshot.name
	}
	p.root = pick(r, files.where(func(n id, x node) bool { return n == root || len(files.filesBelow(n)) > 0 }))
	options.Path = "/" + files.path(root, p.root)
	r.portals = append(r.portals, p)
	r.note("%s shows %s %s", p.name, options.Path, options.Snapshot)
	r.must(r.hub.SetPortal(r.ctx, options))
}

func (r *run) addKey() {
	k := &key{user: pick(r, r.users), access: r.newName("NARROW")}
	if dir := pick(r, r.dirs()); dir == root {
		k.bucket = pick(r, r.portals).name
	} else {
		k.prefix = r.live.path(root, dir) + "/"
	}
	r.setKey(k)
}

func (r *run) setKey(k *key) {
	stored := system.Key{Access: k.access, Secret: r.Key.Secret, Owner: k.name, Prefix: k.prefix}
	if k.bucket != "" {
		stored.Buckets = []string{k.bucket}
	}
	r.keys = append(r.keys, k)
	r.note("key %+v", *k)
	r.must(r.hub.SetKey(r.ctx, stored))
}

// makeBucketPrivate turns a bucket's ACLs on, as they are in one that a client has created.
func (r *run) makeBucketPrivate() {
	p := pick(r, r.portals)
	if p.snapshot != nil || p.readOnly || p.root == root {
		return
	}
	x := r.live[p.root]
	x.private = true
	r.live[p.root] = x
	r.note("the bucket %s is private", p.name)
	controls := &types.OwnershipControls{Rules: []types.OwnershipControlsRule{{ObjectOwnership: types.ObjectOwnershipObjectWriter}}}
	harness.Eventually(r.t, "the hub serves "+p.name, func() error {
		_, err := r.objectsAtHub(r.Key.Access).PutBucketOwnershipControls(r.ctx,
			&s3.PutBucketOwnershipControlsInput{Bucket: &p.name, OwnershipControls: controls})
		return err
	})
}

// adopt adds a copy of a file or tree to the model, with the permissions that spokefs has given it.
func (r *run) adopt(name string, dir id, from tree, source id, each func(source, copied id)) {
	entries, err := r.hub.List(r.ctx, "main", r.at(dir))
	r.must(err)
	at := slices.IndexFunc(entries, func(e admin.File) bool { return e.Name == name })
	if at < 0 {
		r.t.Fatalf("%s has no copy %s", r.at(dir), name)
	}
	a := entries[at].Attr
	copied := r.add(node{parent: dir, name: name, uid: a.UID, gid: a.GID, mode: a.Mode & fabric.ModePerm, content: from[source].content})
	r.note("  %s is %d:%d %o", r.at(copied), a.UID, a.GID, a.Mode)
	each(source, copied)
	for _, child := range from.where(func(_ id, n node) bool { return n.parent == source }) {
		r.adopt(from[child].name, copied, from, child, each)
	}
}

// checkNoWider fails if a copy has a reader, other than its owner, for whom mayRead is false.
func (r *run) checkNoWider(copied id, mayRead func(user) bool) {
	for _, u := range r.users {
		if x := r.live[copied]; !x.isDir() && u.uid != x.uid && r.live.reaches(u, root, copied, read) && !mayRead(u) {
			r.t.Errorf("%s can read the copy %s, but not its source", u.name, r.at(copied))
		}
	}
}

// copyObject copies a file or one of its versions with root's key, whole or as a part.
func (r *run) copyObject() {
	files, version := r.live, ""
	if len(r.snapshots) > 0 && r.random.IntN(2) == 0 {
		s := pick(r, r.snapshots)
		files, version = s.tree, "?versionId=snapshot."+s.name
	}
	if len(files.filesBelow(root)) == 0 || r.isFull() {
		return
	}
	f, bucket, name, c := pick(r, files.filesBelow(root)), new("main"), r.newName("f"), r.objectsAtHub(r.Key.Access)
	source := "main/" + files.path(root, f) + version
	r.note("S3 copies %s to %s", source, name)
	if r.random.IntN(2) == 0 {
		_, err := c.CopyObject(r.ctx, &s3.CopyObjectInput{Bucket: bucket, Key: &name, CopySource: &source})
		r.must(err)
	} else {
		upload, err := c.CreateMultipartUpload(r.ctx, &s3.CreateMultipartUploadInput{Bucket: bucket, Key: &name})
		r.must(err)
		first := new(int32(1))
		part, err := c.UploadPartCopy(r.ctx,
			&s3.UploadPartCopyInput{Bucket: bucket, Key: &name, UploadId: upload.UploadId, PartNumber: first, CopySource: &source})
		r.must(err)
		parts := &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{PartNumber: first, ETag: part.CopyPartResult.ETag}}}
		_, err = c.CompleteMultipartUpload(r.ctx,
			&s3.CompleteMultipartUploadInput{Bucket: bucket, Key: &name, UploadId: upload.UploadId, MultipartUpload: parts})
		r.must(err)
	}
	r.adopt(name, root, files, f, func(_, copied id) {
		r.checkNoWider(copied, func(u user) bool { return files[f].allows(u, read) && r.live[f].allows(u, read) })
	})
}

// copyOutAndIn takes a file or tree to the local disk and back with 'spokefs cp'.
func (r *run) copyOutAndIn() {
	all := r.live.where(func(n id, _ node) bool { return n != root && len(r.live.filesBelow(n)) < 3 })
	if len(all) == 0 || r.isFull() {
		return
	}
	top, before := pick(r, all), maps.Clone(r.live)
	name := r.newName(before[top].name[:1])
	local := filepath.Join(r.t.TempDir(), name)
	r.note("cp %s to /%s", r.at(top), name)
	for _, args := range [][]string{{"main:" + r.at(top), local}, {local, "main:/" + name}} {
		if before[top].isDir() {
			args = append(args, "-r")
		}
		if out, err := r.Spokefs(append([]string{"cp", "--socket", r.Hub.Socket()}, args...)...); err != nil {
			r.t.Fatalf("cp %v: %v: %s", args, err, out)
		}
	}
	r.adopt(name, root, before, top, func(source, copied id) {
		r.checkNoWider(copied, func(u user) bool { return before.reaches(u, top, source, read) })
		differs := r.live[copied].mode ^ before[source].mode
		if differs&0o707 != 0 || differs != 0 && os.Geteuid() == 0 { // only root can give the local copy any group
			r.t.Errorf("the copy %s has the mode %o, and its source %o", r.at(copied), r.live[copied].mode, before[source].mode)
		}
	})
}

// restore brings a file or tree of a snapshot back under a new name.
func (r *run) restore() {
	if len(r.snapshots) == 0 || r.isFull() {
		return
	}
	s := pick(r, r.snapshots)
	all := s.where(func(n id, _ node) bool { return n != root && len(s.filesBelow(n)) < 4 })
	if len(all) == 0 {
		return
	}
	top := pick(r, all)
	name := r.newName(s.tree[top].name[:1])
	r.note("restore %s of %s to /%s", s.path(root, top), s.name, name)
	r.must(r.hub.Restore(r.ctx, admin.Restore{Portal: "main", Snapshot: s.name, Path: "/" + s.path(root, top), To: path.Join("/", name)}))
	r.adopt(name, root, s.tree, top, func(source, copied id) {
		r.checkNoWider(copied, func(u user) bool {
			ownsDir := slices.ContainsFunc(r.live.above(copied), func(d id) bool { return r.live[d].uid == u.uid })
			return ownsDir || r.hadAndHas(u, root, s, source, read)
		})
	})
}
