package rights

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A term with more than 2^32 grants to one node has used the seqs with which the next term begins.
func TestANewTermsGrantsCountAfterALongTerm(t *testing.T) {
	const late = 2<<32 + 100
	c := NewCache(1, CacheConfig{MaxRevoked: 1})
	for _, e := range []CacheEvent{
		Leased{Lease: Lease{Epoch: 1, Term: 1, Length: time.Minute}},
		Granted{Grant{Ino: 3, Right: W, Seq: late, Epoch: 1, Term: 1}},
		Recalled{Recall{Ino: 1, Kind: Take, Seq: late + 1, Term: 1}},
		Recalled{Recall{Ino: 2, Kind: Take, Seq: late + 2, Term: 1}},
		Recalled{Recall{Ino: 1, Kind: Take, Seq: late + 3, Term: 1}},
		Granted{Grant{Ino: 1, Right: R, Seq: 2<<32 + 1, Epoch: 1, Term: 2}},
		Granted{Grant{Ino: 2, Right: R, Seq: 2<<32 + 2, Epoch: 1, Term: 2}},
		Recalled{Recall{Ino: 3, Kind: Take, Seq: 2 << 32, Term: 2}},
	} {
		c.Step(0, e, nil)
	}
	for ino := range fabric.Ino(2) {
		if !c.Valid(0, ino+1, R) {
			t.Errorf("the grant of inode %d was discarded", ino+1)
		}
	}
	if !c.Recalled(3) {
		t.Error("the recall of W was taken for an old one")
	}
}
