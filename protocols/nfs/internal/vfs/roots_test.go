package vfs

import (
	"log/slog"
	"os"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

type fakeRootNode struct {
	stored []byte
	saves  int
}

func (n *fakeRootNode) DirOf(portal string) string { return "/" + portal }
func (n *fakeRootNode) LoadRoots() ([]byte, error) { return n.stored, nil }

func (n *fakeRootNode) SaveRoots(list []byte) error {
	n.stored = list
	n.saves++
	return nil
}

func TestRootsAreStoredOnceAndOutlastARestart(t *testing.T) {
	golden, err := os.ReadFile("testdata/roots-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	log, node, h := slog.New(slog.DiscardHandler), &fakeRootNode{}, fabric.Handle{1, 7}
	loadRoots(node, log).note(h, "team")
	if string(node.stored) != string(golden) {
		t.Errorf("stored %s", node.stored)
	}
	loadRoots(node, log).note(h, "team")
	if node.saves != 1 {
		t.Errorf("%d saves", node.saves)
	}
	for _, damaged := range []string{"{", `{"version":2}`, `{"version":1,"roots":[{"handle":"AQ=="}]}`} {
		if r := loadRoots(&fakeRootNode{stored: []byte(damaged)}, log); len(r.known) > 0 {
			t.Errorf("%s gives %v", damaged, r.known)
		}
	}
}

func TestTheOldestRootIsForgotten(t *testing.T) {
	r := loadRoots(&fakeRootNode{}, slog.New(slog.DiscardHandler))
	for i := range maxRoots + 1 {
		r.add(fabric.Handle{byte(i), byte(i >> 8)}, "/team")
	}
	if _, found := r.lookUp(fabric.Handle{}); found || len(r.known) != maxRoots {
		t.Errorf("%d roots, with the oldest: %v", len(r.known), found)
	}
}
