package dirty

import (
	"testing"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

const session = 7

// newFile returns a file of ten bytes at version 3.
func newFile() *File {
	return New(2, &namespace.Inode{Ino: 2, Iver: 3, Size: 10, Content: namespace.Content{Size: 10}}, 1<<20)
}

func write(f *File, seq uint64, off int64, lockedIn uint32) {
	f.Add(&Write{Type: journal.Write, Seq: seq, Off: off, Len: 4, LockedIn: lockedIn}, 1)
}

func verdict(f *File, st Standing) Verdict { return f.BeginFlush(&Snapshot{}, st, func(error) {}) }

func TestAPublishTakesOnlyTheRecordsOfItsSnapshot(t *testing.T) {
	f := newFile()
	write(f, 1, 0, 0)
	var p Snapshot
	if v := f.BeginFlush(&p, Standing{HoldsW: true}, func(error) {}); v != Publish {
		t.Fatalf("verdict %d, want Publish", v)
	}
	write(f, 2, 20, 0)
	p.Op.Content.Size = 10
	if released := f.FinishPublish(&p, &fabric.Attr{Iver: 4}, 2); len(released) != 1 {
		t.Errorf("released %d records, want 1", len(released))
	}
	if v := f.Content(); f.Clean() || v.Size != 24 || len(v.Over) != 1 ||
		f.IsUnpublished(order.Version{Seq: 1}) || !f.IsUnpublished(order.Version{Seq: 2}) {
		t.Errorf("the second write must stay unpublished, alone: %+v", v)
	}
}

func TestAPublishThatEndsAfterADiscardLeavesTheFileClean(t *testing.T) {
	f := newFile()
	write(f, 1, 0, 0)
	var p Snapshot
	f.BeginFlush(&p, Standing{HoldsW: true}, func(error) {})
	write(f, 2, 4, 0)
	f.Discard()
	f.FinishPublish(&p, &fabric.Attr{Iver: 4}, 2)
	if !f.Clean() {
		t.Error("the file is dirty, and has no records")
	}
}

func TestDiscardEndsTheUploadAndReleasesAllRecords(t *testing.T) {
	f := newFile()
	write(f, 1, 0, 0)
	var cause error
	f.BeginFlush(&Snapshot{}, Standing{HoldsW: true}, func(err error) { cause = err })
	write(f, 5, 4, 0)
	if d := f.Discard(); d.Seq != 5 || len(d.Places) != 2 || cause != ErrDiscarded || verdict(f, Standing{}) != NothingToFlush {
		t.Errorf("released %d records up to %d, and ended the upload with %v", len(d.Places), d.Seq, cause)
	}
}

func TestARestoreDoesNotReviveAnAbandonedReplay(t *testing.T) {
	f := newFile()
	write(f, 1, 0, 0)
	f.AbandonReplay()
	f.NoteRestore()
	f.EndReplay()
	if got := verdict(f, Standing{HoldsW: true}); f.Recovery() != Abandoned || got != Undecided {
		t.Errorf("state %v with verdict %v, want an abandoned file that is not flushed", f.Recovery(), got)
	}
}

func TestWritesInDoubtNeedAMarker(t *testing.T) {
	for name, c := range map[string]struct {
		lockedIn uint32
		st       Standing
		want     Verdict
	}{
		"without W":                    {0, Standing{Session: session}, Publish},
		"over a changed base":          {0, Standing{Session: session, HoldsW: true, BaseChanged: true}, PublishIfMarked},
		"under this session's lock":    {session, Standing{Session: session, HoldsW: true}, Publish},
		"under another session's lock": {session + 2, Standing{Session: session, HoldsW: true}, PublishIfMarked},
	} {
		f := newFile()
		write(f, 1, 0, c.lockedIn)
		if got := verdict(f, c.st); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}

func TestARestoreDuringAReplayStillNeedsReconciling(t *testing.T) {
	f := newFile()
	f.BeginReplay(&Recovered{Records: []journal.Record{{Type: journal.Write, Seq: 1, Len: 4}}, Places: make([]journal.Place, 1)}, 1)
	f.NoteRestore()
	f.EndReplay()
	if v := verdict(f, Standing{HoldsW: true}); v != Undecided {
		t.Fatalf("verdict %d, want Undecided", v)
	}
	there := namespace.Inode{Ino: 2, Iver: 3, Content: namespace.Content{Size: 9}}
	if f.Reconcile(nil, &there) {
		t.Error("reconciled with other content")
	}
	there.Content.Size = 10
	if !f.Reconcile(nil, &there) || verdict(f, Standing{HoldsW: true}) != Publish || !f.Content().Whole {
		t.Error("over its own base, the file must be uploaded whole and published")
	}
}
