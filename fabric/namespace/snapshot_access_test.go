package namespace

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
)

// checkAccessRecords compares the records with each other, and with what has changed since each snapshot.
func checkAccessRecords(t *testing.T, v kv.View) {
	t.Helper()
	all, below := ReadAccess(v, AccessQuery{}, 1<<20).Records, map[fabric.Ino]uint64{}
	for _, a := range all {
		below[a.Dir]++
	}
	stored := 0
	for k := range v.Scan([]byte{keyAccess}, []byte{keyAccess + 1}) {
		stored++
		a, _ := getAccess(v, fabric.Ino(number(k[1:])))
		now, exists := GetAttr(v, a.Ino)
		key, kept := inoKey(keyInode, a.Ino), false
		for range v.Scan(keptKey(key, 0), keptKey(key, ^uint32(0))) {
			kept = true
		}
		isOutdated := exists && (now.Mode&fabric.ModePerm != a.Mode&fabric.ModePerm || now.UID != a.UID || now.GID != a.GID ||
			now.Type == fabric.TypeDir && now.Ino != fabric.RootIno && now.Parent != a.Dir)
		if isOutdated || a.below != below[a.Ino] || a.below == 0 && !kept || a.Dir != 0 && !has(v, inoKey(keyAccess, a.Dir)) {
			t.Fatalf("%+v has %d below it, kept: %v; the inode is %+v", a, below[a.Ino], kept, now)
		}
	}
	if stored != len(all) {
		t.Fatalf("%d records, of which %d are in the order of changes", stored, len(all))
	}
	for k, p := range v.Scan([]byte{keyKept, keyInode}, []byte{keyKept, keyInode + 1}) {
		if len(p) == 0 {
			continue
		}
		_, seq := splitKept(k)
		was, _ := decode(p[1:], "inode", (*reader).node)
		now, exists := GetAttr(v, was.Ino)
		isShown := slices.ContainsFunc(slices.Collect(Snapshots(v)), func(s Snapshot) bool { return s.seq == seq })
		differs := now.Parent != was.Parent || was.Permissions().Withdraws(now.Type, now.Permissions())
		if a, _ := getAccess(v, was.Ino); exists && isShown && differs && (now.Type == fabric.TypeFile || now.Type == fabric.TypeDir) && a.Iver <= was.Iver {
			t.Fatalf("%+v has become %+v, and its record is %+v", was.Attr, now, a)
		}
	}
}

// Tracking begins late, as after an upgrade.
func TestSimAccessRecords(t *testing.T) {
	seeds(t, 6, func(t *testing.T, seed uint64) {
		w := newWorld(t, seed)
		p := &pictures{w: w, records: map[string][]string{}, tree: map[string][]string{}}
		for i := range 600 {
			switch c := w.clients[w.rng.IntN(len(w.clients))]; {
			case i > 150 && !TracksAccess(w.v):
				w.apply(Command{Ops: []Op{&TrackAccess{Max: 1}}})
			case w.rng.IntN(12) == 0:
				p.step()
			default:
				w.send(c, w.op(c))
			}
			if TracksAccess(w.v) {
				checkAccessRecords(t, w.v)
			} else if _, begun := getAccessTracking(w.v); !begun && len(ReadAccess(w.v, AccessQuery{}, 1).Records) > 0 {
				t.Fatal("a record that release 0.6.0 would not have written")
			}
		}
	})
}

func TestAccessRecordsAreAsWritten(t *testing.T) {
	s := newImportState(t)
	s.expect(fabric.OK, s.mergeOf(ImportSpec{Bucket: "b"}, "d/f"))
	s.expect(fabric.OK, &TrackAccess{})
	s.expect(fabric.OK, &TakeSnapshot{Name: "a", Root: fabric.RootIno})
	dir, _, _ := GetDentry(s.v, fabric.RootIno, "d")
	file, _, _ := GetDentry(s.v, dir, "f")
	n, _ := getNode(s.v, file)
	(&machine{v: s.v}).noteMove(n, dir)
	var text strings.Builder
	for k, p := range s.v.Scan([]byte{keyAccessTracking}, []byte{keyAccessOrder + 1}) {
		fmt.Fprintf(&text, "%x %x\n", k, p)
	}
	first := ReadAccess(s.v, AccessQuery{}, 2)
	page := AppendAccessPage(nil, &first)
	fmt.Fprintf(&text, "page %x\n", page)
	golden.Format(t, "testdata/access-v1.golden", []byte(text.String()))
	decoded, err := DecodeAccessPage(page)
	if rest := ReadAccess(s.v, AccessQuery{After: decoded.Last}, 2); err != nil || !decoded.More || rest.More || len(rest.Records) != 1 {
		t.Errorf("%+v, then %+v: %v", decoded, rest, err)
	}
}

func TestAnUndoSnapshotIsAutomatic(t *testing.T) {
	if name := UndoSnapshotName(time.Now(), 7); !fabric.IsAutomaticSnapshot(name) {
		t.Error(name)
	}
}
