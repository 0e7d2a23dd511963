package startlist

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
)

func example() List {
	return List{
		Names: []Name{{}, {Name: "env", Ino: 7, Entries: 2}, {Dir: 1, Name: "a.pyc", Size: 300}, {Dir: 1, Name: "lib.so", Size: 5 << 20}},
		Steps: []Step{{Op: Search}, {Op: ReadDir, Name: 1}, {Read, 2, 0, 300}, {Read, 3, 3 << 20, 1 << 17}},
	}
}

func TestTheFormatStaysTheSame(t *testing.T) {
	l := example()
	golden.Format(t, "testdata/list-v1.golden", l.Encode())
	if got, err := Decode(l.Encode()); err != nil || !reflect.DeepEqual(got, l) {
		t.Errorf("decoded %+v, %v", got, err)
	}
}

func TestMalformedListsAreRefused(t *testing.T) {
	l := example()
	bad := map[string][]byte{"trailing bytes": append(l.Encode(), 0), "version 2": append([]byte{2}, l.Encode()[1:]...)}
	for n := range l.Encode() {
		bad[fmt.Sprint("cut at ", n)] = l.Encode()[:n]
	}
	for name, damage := range map[string]func(*List){
		"no root":           func(l *List) { *l = List{} },
		"a cycle":           func(l *List) { l.Names[1].Dir = 1 },
		"a name with slash": func(l *List) { l.Names[2].Name = "a/b" },
		"the parent":        func(l *List) { l.Names[2].Name = ".." },
		"a step of no name": func(l *List) { l.Steps[0].Name = 4 },
		"an unknown op":     func(l *List) { l.Steps[0].Op = Read + 1 },
		"a long range":      func(l *List) { l.Steps[3].Len = Region + 1 },
		"a negative offset": func(l *List) { l.Steps[3].Off = -1 },
		"too many steps":    func(l *List) { l.Steps = make([]Step, MaxSteps+1) },
		"too much text": func(l *List) {
			for range MaxText / 200 {
				l.Names = append(l.Names, Name{Name: strings.Repeat("x", 201)})
			}
		},
	} {
		l := example()
		damage(&l)
		bad[name] = l.Encode()
	}
	for name, p := range bad {
		if _, err := Decode(p); fabric.CodeOf(err) != fabric.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestKeysDependOnThePathAndOnTheVersionOfALargeFile(t *testing.T) {
	l := example()
	keys := l.Keys()
	part := l.Select(l.Steps[3:])
	if len(part.Names) != 3 || part.Keys()[0] != keys[3] {
		t.Errorf("a selected step has another key, or needless names: %+v", part)
	}
	l.Names[2].Size++
	l.Names[3].Size++
	if changed := l.Keys(); changed[2] != keys[2] || changed[3] == keys[3] {
		t.Error("want the same key for a new version of a small file, and another for a large one")
	}
}

func TestAListCoversOnlyOneThatIsLikeIt(t *testing.T) {
	files := func(from, to int) Index {
		l := List{Names: []Name{{}}}
		for n := from; n < to; n++ {
			l.Steps = append(l.Steps, Step{Op: Read, Name: int32(len(l.Names))})
			l.Names = append(l.Names, Name{Name: fmt.Sprint(n)})
		}
		return l.Index()
	}
	for _, c := range []struct {
		from, to int
		want     bool
	}{{0, 1000, true}, {100, 1008, true}, {100, 1009, false}, {0, 700, false}, {2000, 2004, false}} {
		if got := files(0, 1000).Covers(files(c.from, c.to)); got != c.want {
			t.Errorf("files 0 to 1000 cover %d to %d: %v", c.from, c.to, got)
		}
	}
}
