package spoke

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// suspend answers an Invalidation once observers have dropped what it names. Each one makes a writer wait for
// this node, so D is kept only while the directory is used here, and longer if it is dear to list. mu is held.
func (s *Spoke) suspend(ss *session, v rights.Invalidation) {
	ack := rights.Ack{Ino: v.Ino, Seq: v.Seq, Change: v.Change}
	if d := s.dirs[v.Ino]; d != nil {
		d.numbered, d.private = false, false // the other may use up cookies that no Push shows
		if d.unused++; d.unused <= s.cfg.IdleDeltas+len(d.entries)/s.cfg.Page && len(d.entries) < s.cfg.Inodes {
			ack.Kept = rights.R | rights.D
		}
	}
	keys := []fabric.Key{{Kind: fabric.KeyAttr, Ino: v.Ino}}
	for _, name := range v.Names {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: v.Ino, Name: name})
	}
	s.done.Go(func() {
		s.invalidate(ss.ctx, keys, 0)
		s.acknowledge(ss, ack)
	})
}

// resume lays a Push over what is known. Of two words on one name that of the later version of the directory
// stands, in whichever order they come. mu is held.
func (s *Spoke) resume(ss *session, p *rights.Push) {
	if ss != s.sess {
		return
	}
	s.refresh(&p.Dir)
	if d := s.dirs[p.Ino]; d != nil && p.Dir.Iver >= d.since {
		for _, e := range p.Entries {
			d.set(e.Name, entry{ino: e.Ino, cookie: e.Cookie, ver: p.Dir.Iver})
		}
		s.boundEntries(len(p.Entries))
	}
}

// changing says whether what is known of a name may be behind, by a change of this node or of another. mu is
// held.
func (s *Spoke) changing(dir fabric.Ino, name string) bool {
	return s.flights.names[touched{dir, name}] > 0 || s.sess.held.NameSuspended(dir, name)
}

// searchable says whether an inode's type, mode and owner may be used as they are known. mu is held.
func (s *Spoke) searchable(ino fabric.Ino) bool {
	return s.valid(ino, rights.R) || s.valid(ino, rights.D)
}
