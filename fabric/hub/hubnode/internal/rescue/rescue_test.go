package rescue

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

func TestIsLost(t *testing.T) {
	const before, since, after = 10, 20, 30
	file := func(content byte, version uint64, changed fabric.Time) namespace.Inode {
		return namespace.Inode{
			Type: fabric.TypeFile, Nlink: 1, Size: 5, Iver: version, Mtime: changed, Ctime: changed,
			Content: namespace.Content{Root: storage.Ref{Sum: [32]byte{content}, Len: uint32(content)}},
		}
	}
	with := func(n namespace.Inode, change func(*namespace.Inode)) namespace.Inode {
		change(&n)
		return n
	}
	imported := with(file(0, 1, after), func(n *namespace.Inode) { n.Content.Root = manifest.External{Size: 5}.Root() })
	directory := with(file(0, 9, after), func(n *namespace.Inode) { n.Type = fabric.TypeDir })
	var none namespace.Inode
	for name, c := range map[string]struct {
		ours, theirs namespace.Inode
		lost         bool
	}{
		"created at the old hub":          {file(1, 1, after), none, true},
		"removed at the new hub":          {file(1, 1, before), none, false},
		"written at the old hub":          {file(2, 2, after), file(1, 1, before), true},
		"written early, published late":   {file(2, 2, before+1), file(1, 1, before), true},
		"written at the new hub":          {file(1, 1, before), file(2, 2, after), false},
		"written at both":                 {file(2, 2, after), file(3, 5, after), true},
		"written alike at both":           {file(2, 2, after), file(2, 2, after+1), false},
		"small, and written at the old":   {file(0, 2, after), file(0, 1, before), true},
		"small, and given another mode":   {with(file(0, 2, before), func(n *namespace.Inode) { n.Ctime = after }), file(0, 1, before), false},
		"removed at the old hub, if open": {with(file(1, 1, after), func(n *namespace.Inode) { n.Nlink = 0 }), none, false},
		"imported at the old hub":         {imported, none, false},
		"migrated at the old hub":         {file(1, 2, after), imported, false},
		"a new directory":                 {directory, none, true},
		"a directory with new entries":    {directory, with(directory, func(n *namespace.Inode) { n.Iver, n.Mtime = 1, before }), false},
	} {
		if got := isLost(&c.ours, &c.theirs, since); got != c.lost {
			t.Errorf("%s: lost is %v", name, got)
		}
	}
}
