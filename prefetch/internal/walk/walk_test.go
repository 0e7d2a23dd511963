package walk

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// The tree of these tests: outside holds top, which holds the folders first and second.
const (
	outside, top, first, second fabric.Ino = 1, 2, 3, 4

	folderFiles = 200
	fileSize    = 1000
)

func fileIn(dir fabric.Ino, i int) fabric.Ino { return dir*1000 + fabric.Ino(i) }

// answer gives the walker the listings that it asks for, and returns their directories.
func answer(w *Walker) (asked []fabric.Ino) {
	for dir, ok := w.NextListing(); ok; dir, ok = w.NextListing() {
		entries := []Entry{{Name: "a", Ino: first, Dir: true}, {Name: "b", Ino: second, Dir: true}}
		if dir != top {
			entries = nil
			for i := range folderFiles {
				entries = append(entries, Entry{Name: fmt.Sprintf("%03d", i), Ino: fileIn(dir, i), Size: fileSize})
			}
		}
		w.Listed(dir, entries, true)
		asked = append(asked, dir)
	}
	return asked
}

// listTree lists top and its folders, as a client does.
func listTree(w *Walker) {
	for _, a := range []prefetch.Access{{Ino: first, Parent: top}, {Ino: second, Parent: top}, {Ino: top}, {Ino: first}, {Ino: second}} {
		w.ClientListed(&a)
		answer(w)
	}
}

// read visits the first n files of the first folder, and returns the directories that the walker lists meanwhile.
func read(w *Walker, n int) (asked []fabric.Ino) {
	for i := range n {
		a := prefetch.Access{Ino: fileIn(first, i), Parent: first}
		a.Above[0], a.Above[1] = top, outside
		w.Visit(&a)
		asked = append(asked, answer(w)...)
	}
	return asked
}

func TestACopyGoesOnToTheNextFolderThatWasListed(t *testing.T) {
	for _, c := range []struct {
		listed bool
		reads  int
		want   bool
	}{{true, folderFiles / 2, true}, {true, folderFiles/2 - 1, false}, {false, folderFiles, false}} {
		var w Walker
		if c.listed {
			listTree(&w)
		}
		if slices.Contains(read(&w, c.reads), outside) {
			t.Errorf("%+v: the walk leaves the tree that the client listed", c)
		}
		goesOn := false
		for f, ok := w.Peek(); ok; f, ok = w.Peek() {
			goesOn = goesOn || f.Ino == fileIn(second, 0)
			w.Advance()
		}
		if goesOn != c.want {
			t.Errorf("%+v: the second folder is predicted: %v", c, goesOn)
		}
	}
}

func TestUpcomingReturnsEachFileOnce(t *testing.T) {
	var w Walker
	read(&w, 8)
	next, _ := w.Peek()
	if got := w.Upcoming(10*fileSize, fileSize); len(got) != 10 || got[0] != next {
		t.Fatalf("got %v, want 10 files from %v on", got, next)
	}
	w.Advance()
	if got := w.Upcoming(10*fileSize, fileSize); len(got) != 1 || got[0].Ino != next.Ino+10 {
		t.Errorf("after one file: got %v, want the eleventh", got)
	}
}
