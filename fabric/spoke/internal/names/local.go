package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file serves deferred ops, which the node applies by itself. Their caller has checked that all they touch is cached under W.

// Predict returns the result that the hub will compute for a deferred op. It changes nothing.
func (t *Table) Predict(step *namespace.DeferredOp) namespace.OpResult {
	scene := &namespace.LocalView{}
	nextCookies := map[fabric.Ino]fabric.Cookie{}
	for _, at := range ChangedBy(step.Op) {
		d := t.dirs[at.Dir]
		nextCookies[at.Dir] = d.nextCookie
		if ino := d.At(at.Name).Ino; ino != 0 {
			scene.Bind(at.Dir, at.Name, ino)
		}
	}
	for _, ino := range namespace.Subjects(step.Op) {
		scene.Add(&t.inodes[ino].state.Attr, nextCookies[ino])
	}
	return scene.Predict(step)
}

// ApplyDeferred applies a deferred op with the result of Predict. The caller has given a new inode the W of its directory.
func (t *Table) ApplyDeferred(op namespace.Op, r namespace.OpResult) {
	dirs := map[fabric.Ino]*Dir{}
	for _, at := range ChangedBy(op) {
		dirs[at.Dir] = t.dirs[at.Dir]
	}
	if _, ok := op.(*namespace.Make); ok {
		t.Ensure(r.Attr.Ino).ownership = neverShared
		if r.Attr.Type == fabric.TypeDir {
			d := t.ensureDir(r.Attr.Ino)
			d.setEmpty()
			d.startedEmpty = true
		}
	}
	t.applyResults(t.sess, dirs, []namespace.Op{op}, []namespace.OpResult{r})
	if IsGone(&r) {
		t.inodes[r.Lost.Ino].Invalidate()
		t.dropDir(r.Lost.Ino)
	}
}

// IsGone reports whether an op has taken the last name of an inode that nobody has open.
func IsGone(r *namespace.OpResult) bool { return r.Lost.Ino != 0 && r.Lost.Nlink == 0 && !r.Held }

// NoteDeferring records that the node is about to defer ops in a directory, whose attributes are given.
func (t *Table) NoteDeferring(dir *fabric.Attr) {
	d := t.dirs[dir.Ino]
	isLeaf := dir.Ino != fabric.RootIno && dir.Nlink == 2
	if isLeaf && d.IsComplete() && !d.HasMoreThan(1) {
		d.startedEmpty = true
	}
}

// CookieRequest asks the hub for the next cookies of some directories.
type CookieRequest struct {
	Ops []namespace.Op

	dirs    []*Dir
	foreign []uint64 // their foreignChanges
}

// RequestCookies returns the request for some known directories.
func (t *Table) RequestCookies(dirs []fabric.Ino) (req CookieRequest) {
	for _, ino := range dirs {
		req.Ops = append(req.Ops, &namespace.NextCookie{Dir: ino})
		req.dirs = append(req.dirs, t.dirs[ino])
		req.foreign = append(req.foreign, t.dirs[ino].foreignChanges)
	}
	return req
}

// StoreCookies takes the results of a request.
func (t *Table) StoreCookies(req *CookieRequest, results []namespace.OpResult) {
	for i := range results {
		d := req.dirs[i] // if D was lost meanwhile, d is no longer used
		undisturbed := d.foreignChanges == req.foreign[i] && t.IsExclusive(d.ino)
		if results[i].Code == fabric.OK && undisturbed {
			d.nextCookie = max(d.nextCookie, results[i].Cookie)
			d.nextCookieValid = true
		}
	}
}
