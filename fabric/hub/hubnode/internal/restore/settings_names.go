package restore

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// An object or bucket also stops being public when it loses its path: by a delete, an overwrite or a rename. A restore
// gives the path back, so this file turns such ops into changes of settings that keep it closed.

// blockAll is a public access block with all switches on. Removing the bucket's policy instead would also remove what
// the policy denies.
const blockAll = `{"version":1,"uid":0,"gid":0,"document":"<PublicAccessBlockConfiguration>` +
	`<BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls>` +
	`<BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets>` +
	`</PublicAccessBlockConfiguration>"}`

// lostName is an inode that an op takes a name from.
type lostName struct {
	ino  fabric.Ino
	name string
}

func namesLostBy(op namespace.Op) (all []lostName) {
	switch op := op.(type) {
	case *namespace.Remove:
		all = []lostName{{op.Expect.Ino, op.Name}}
	case *namespace.Replace:
		all = []lostName{{op.Expect.Ino, op.Name}}
	case *namespace.Rename:
		all = []lostName{{op.Src.Ino, op.Old}, {op.Dst.Ino, op.Name}}
	case *namespace.Reintegrate:
		for i := range op.Steps {
			all = append(all, namesLostBy(op.Steps[i].Op)...)
		}
	}
	return all
}

// WatchLostNames finds what a command is about to close, while v still has it. It returns the function that records
// this after the command, or nil.
func (l *Log) WatchLostNames(info namespace.Info, v kv.View, command *namespace.Command) func(*namespace.Result) {
	var byOp map[int][]settingChange
	for i, op := range command.Ops {
		_, isRename := op.(*namespace.Rename)
		for _, lost := range namesLostBy(op) {
			if c, ok := l.changeForLostName(info, v, lost, isRename); ok {
				if byOp == nil {
					byOp = map[int][]settingChange{}
				}
				byOp[i] = append(byOp[i], c)
			}
		}
	}
	if byOp == nil {
		return nil
	}
	return func(result *namespace.Result) {
		var changes []settingChange
		for i, r := range result.Ops {
			if r.Code == fabric.OK {
				changes = append(changes, byOp[i]...)
			}
		}
		l.recordSettingChanges(info, command.Wall, changes)
	}
}

// changeForLostName returns the change that keeps an inode closed. ok is false if nothing public depends on its name, so
// that ordinary deletes and renames write nothing to the bucket.
func (l *Log) changeForLostName(info namespace.Info, v kv.View, lost lostName, isRename bool) (c settingChange, ok bool) {
	if lost.ino == 0 {
		return c, false
	}
	inode := withXattrs(v, lost.ino)
	if inode.Type != fabric.TypeDir {
		return settingChange{Ino: lost.ino, Name: objectACLXattr}, hasObjectACL(&inode)
	}
	ok = hasObjectACL(&inode) || len(bucketsToClose(&inode)) > 0
	if !ok && isRename { // otherwise the directory is empty
		ok = isBelowACLs(v, inode.Parent) || l.leadsToBucket(info, v, lost)
	}
	return settingChange{Ino: lost.ino, CloseTree: true}, ok
}

// withXattrs reads an inode with its extended attributes. It is zero if the inode does not exist.
func withXattrs(v kv.View, ino fabric.Ino) namespace.Inode {
	inode, _ := namespace.GetPartial(v, ino)
	if inode.Partial && len(inode.Xattrs) == 0 {
		inode, _ = namespace.GetInode(v, ino)
	}
	return inode
}

func hasObjectACL(inode *namespace.Inode) bool {
	return slices.ContainsFunc(inode.Xattrs, func(x namespace.Xattr) bool { return x.Name == objectACLXattr })
}

// enablesACLs reports whether an attribute turns a bucket's ACLs on. One that cannot be read counts as doing so.
func enablesACLs(x namespace.Xattr) bool {
	var setting struct{ Document string }
	return strings.HasPrefix(x.Name, settingXattrs+"ownership.") &&
		(json.Unmarshal(x.Value, &setting) != nil || setting.Document != "BucketOwnerEnforced")
}

// bucketsToClose returns the buckets at a directory that may be public, because they have a policy or use ACLs.
func bucketsToClose(dir *namespace.Inode) (buckets []string) {
	for _, x := range dir.Xattrs {
		if strings.HasPrefix(x.Name, settingXattrs+"policy.") || enablesACLs(x) {
			_, bucket, _ := strings.Cut(strings.TrimPrefix(x.Name, settingXattrs), ".")
			buckets = append(buckets, bucket)
		}
	}
	slices.Sort(buckets)
	return slices.Compact(buckets)
}

// isBelowACLs reports whether a directory is in a bucket that uses ACLs.
func isBelowACLs(v kv.View, dir fabric.Ino) bool {
	for dir != 0 {
		inode := withXattrs(v, dir)
		if slices.ContainsFunc(inode.Xattrs, enablesACLs) {
			return true
		}
		if dir == fabric.RootIno {
			break
		}
		dir = inode.Parent
	}
	return false
}

// leadsToBucket reports whether a directory is on the path of a bucket that may be public.
func (l *Log) leadsToBucket(info namespace.Info, v kv.View, dir lostName) bool {
	portals, done := l.System.Local()
	defer done()
	for p := range system.Portals(portals) {
		names := fsutil.Split(p.Path)
		if p.Namespace != info.Name || !slices.Contains(names, dir.name) {
			continue
		}
		at := fabric.RootIno
		passed := false
		for _, name := range names {
			at, _, _ = namespace.GetDentry(v, at, name)
			passed = passed || at == dir.ino
		}
		if root := withXattrs(v, at); passed && len(bucketsToClose(&root)) > 0 {
			return true
		}
	}
	return false
}

// changesToClose returns the changes that make all objects and buckets at and below an inode private.
func changesToClose(v kv.View, root fabric.Ino) (all []settingChange) {
	const pageSize = 1024
	for todo := []fabric.Ino{root}; len(todo) > 0; {
		inode := withXattrs(v, todo[len(todo)-1])
		todo = todo[:len(todo)-1]
		if hasObjectACL(&inode) {
			all = append(all, settingChange{Ino: inode.Ino, Name: objectACLXattr})
		}
		for _, bucket := range bucketsToClose(&inode) {
			all = append(all, settingChange{Ino: inode.Ino, Name: settingXattrs + "public-access-block." + bucket, Value: []byte(blockAll)})
		}
		for from, eof := fabric.Cookie(0), inode.Type != fabric.TypeDir; !eof; {
			var page []namespace.Dirent
			page, eof = namespace.ListByCookie(v, inode.Ino, from, pageSize)
			for _, e := range page {
				todo = append(todo, e.Inode.Ino)
				from = e.Cookie
			}
		}
	}
	return all
}
