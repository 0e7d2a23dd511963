package guess

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

const (
	dir       fabric.Ino = 2
	firstFile fabric.Ino = 100
	idle                 = 5 * time.Second
)

// ownsNothing implements Ownership for a node without W.
type ownsNothing struct{}

func (ownsNothing) IsDeferrable(namespace.Op) bool { return false }
func (ownsNothing) OwnsFile(fabric.Ino) bool       { return false }
func (ownsNothing) OwnsForRemoval(fabric.Ino) bool { return false }
func (ownsNothing) IsRemovable(*names.Inode) bool  { return true }
func (ownsNothing) NeedsW(fabric.Ino) bool         { return false }

// bench is a Runs over a completely cached directory, whose files are named by their positions. The test moves its clock.
type bench struct {
	*Runs
	clock fabric.Instant
}

func newBench(files int) *bench {
	b := &bench{}
	now := func() fabric.Instant { return b.clock }
	table := names.New(names.Config{Inodes: 1 << 12, Entries: 1 << 12, Page: 8}, now, nil)
	ss := names.NewSession(context.Background(), 1)
	table.SetSession(ss)
	ss.Rights.Step(0, rights.Leased{Lease: rights.Lease{Epoch: 1, Term: 1, Length: time.Hour}}, nil)
	grant := func(ino fabric.Ino, typ fabric.Type, right rights.Right) namespace.Inode {
		g := rights.Grant{Ino: ino, Right: right, Seq: uint64(ino), Epoch: 1, Term: 1}
		ss.Rights.Step(0, rights.Granted{Grant: g}, nil)
		state := namespace.Inode{Ino: ino, Type: typ, Nlink: 1, Iver: 1, Parent: fabric.RootIno}
		table.StoreAcquired(ss, &state, names.Acquired{Grant: g, Accepted: true})
		return state
	}
	grant(dir, fabric.TypeDir, rights.R|rights.D)
	page := make([]namespace.Dirent, files)
	for i := range page {
		page[i].Name = fmt.Sprint(i)
		page[i].Cookie = fabric.FirstCookie + fabric.Cookie(i)
		page[i].Inode = grant(firstFile+fabric.Ino(i), fabric.TypeFile, rights.R)
	}
	listing := &names.Listing{Dir: dir}
	table.Collect(listing)
	table.StorePage(ss, listing, nil, page, true)
	b.Runs = New(Config{Inodes: 1 << 12, Quantum: time.Second, Idle: idle, Shared: time.Minute},
		Deps{Now: now, Names: table, Owned: ownsNothing{}, Sort: (*names.EntryList).Sort})
	return b
}

func (b *bench) wait(d time.Duration) { b.clock = b.clock.Add(d) }

func TestOnlyARunOfCreatesTakesTheDirectory(t *testing.T) {
	b := newBench(0)
	for _, step := range []struct {
		what   string
		before func()
		iver   uint64
		want   bool
	}{
		{"the first create", func() {}, 1, false},
		{"the second", func() {}, 2, true},
		{"one after a pause", func() { b.wait(idle) }, 3, false},
		{"one among many of other nodes", func() {}, 4 + crowd, false},
		{"one that is alone again", func() {}, 5 + crowd, true},
		{"one after a recall", func() { b.NoteRecall(dir, rights.W) }, 6 + crowd, false},
	} {
		step.before()
		if _, got := b.NoteCreate(dir, step.iver); got != step.want {
			t.Errorf("%s takes the directory: %v, want %v", step.what, got, step.want)
		}
	}
}

func TestARunOfRemovalsAsksForTheNextFilesAndGivesUpIfThatFails(t *testing.T) {
	b := newBench(100)
	root := fabric.Root()
	remove := func(i int) *Removal { return b.NoteRemoval(&namespace.Remove{Dir: dir, Name: fmt.Sprint(i)}, &root) }
	if remove(0) != nil || remove(1) != nil {
		t.Fatal("two removals make a run")
	}
	r := remove(2)
	want := []fabric.Ino{dir}
	for i := range fabric.Ino(1 + firstAhead) {
		want = append(want, firstFile+2+i)
	}
	if got := b.WantsAhead(r); !slices.Equal(got, wantsOf(rights.R|rights.Sole, want)) {
		t.Errorf("the third removal asks for %v, want %v", got, want)
	}
	b.EndRemoval(r)
	if remove(3) != nil {
		t.Error("the run goes on although its rights have not come")
	}
}

func TestQuestionsLeaveNoNotes(t *testing.T) {
	b := newBench(1)
	b.IsAcquiring(dir)
	b.Holds(firstFile)
	b.NoteGrant(rights.Grant{Ino: firstFile, Right: rights.W})
	b.NoteRecall(firstFile, rights.R)
	b.NoteRecall(999, rights.W) // which is not cached
	if len(b.notes) != 0 || noNotes != (notes{}) {
		t.Errorf("there are notes on %d inodes, and the shared ones are %+v", len(b.notes), noNotes)
	}
}
