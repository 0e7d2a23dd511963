package detect

import (
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

func TestClassFoldersAreToldFromDataSets(t *testing.T) {
	const threads = 4
	r := rand.New(rand.NewPCG(1, 2))
	for name, c := range map[string]struct {
		dirOf   func(open int) int
		classes bool
	}{
		"two classes":       {func(int) int { return r.IntN(2) }, true},
		"classes in order":  {func(open int) int { return open / 20 }, true},
		"two jobs":          {func(open int) int { return open % 2 }, false},
		"images and masks":  {func(open int) int { return open / threads % 2 }, false},
		"splits one by one": {func(open int) int { return open / 40 }, false},
	} {
		var d Detector
		classes := false
		for open := range 120 {
			found, ok := d.Visit(&prefetch.Access{
				Parent: fabric.Ino(10 + c.dirOf(open)), Above: [3]fabric.Ino{2}, Process: uint32(1 + open%threads),
			})
			classes = classes || ok && found.Recursive
		}
		if classes != c.classes {
			t.Errorf("%s: taken for class folders: %v", name, classes)
		}
	}
}

// FUSE names its threads, and NFS 3 and S3 do not.
func TestClassFoldersAreFoundBesideReadersWithoutAThread(t *testing.T) {
	var p pair
	found := false
	for open := range pairOpens {
		found = p.visit(fabric.Ino(10+open/4%2), uint32(open%2)) || found
	}
	if !found {
		t.Error("the two folders are not taken for classes")
	}
}
