package wire

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

func putInvalidation(v *rights.Invalidation) *pb.Invalidation {
	m := &pb.Invalidation{Ino: uint64(v.Ino), Change: v.Change, Seq: v.Seq, Term: uint64(v.Term)}
	for _, name := range v.Names {
		m.Names = append(m.Names, []byte(name))
	}
	return m
}

func getInvalidation(m *pb.Invalidation) *rights.Invalidation {
	v := &rights.Invalidation{Ino: fabric.Ino(m.GetIno()), Change: m.GetChange(), Seq: m.GetSeq(), Term: fabric.Term(m.GetTerm())}
	for _, name := range m.GetNames() {
		v.Names = append(v.Names, string(name))
	}
	return v
}

func putPush(p *rights.Push) *pb.Push {
	m := &pb.Push{Ino: uint64(p.Ino), Change: p.Change, Term: uint64(p.Term),
		Dir: namespace.AppendInode(nil, &namespace.Inode{Attr: p.Dir})}
	for _, e := range p.Entries {
		m.Entries = append(m.Entries, &pb.Dentry{Name: []byte(e.Name), Ino: uint64(e.Ino), Cookie: uint64(e.Cookie)})
	}
	return m
}

// getPush decodes a Push. A malformed one becomes nil, as if it had been lost.
func getPush(m *pb.Push) rights.Message {
	dir, err := namespace.DecodeInode(m.GetDir())
	if err != nil {
		return nil
	}
	p := &rights.Push{Ino: fabric.Ino(m.GetIno()), Change: m.GetChange(), Term: fabric.Term(m.GetTerm()), Dir: dir.Attr}
	for _, e := range m.GetEntries() {
		p.Entries = append(p.Entries, rights.Dentry{
			Name: string(e.GetName()), Ino: fabric.Ino(e.GetIno()), Cookie: fabric.Cookie(e.GetCookie()),
		})
	}
	return p
}
