package hubnode

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Small files that were written into two directories in turn leave the state, snapshot or not, and lie
// directory by directory in one pack.
func TestDrain(t *testing.T) {
	t.Parallel()
	cfg := hubOn(t, "")
	cfg.Drain.Duration = 1
	o := operate(t, cfg)
	fs, s := o.cold(), o.hub.main()
	const files = 20
	var dirs [2]fabric.Ino
	for i := range dirs {
		a, _, err := fs.Make(t.Context(), fs.Root(), fmt.Sprint(i), fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		must(t, err)
		dirs[i] = a.Ino
	}
	var inos [files]fabric.Ino
	for i := range files {
		inos[i] = write(t, fs, dirs[i%2], fmt.Sprint(100+i), noise(uint64(i), 2000))
	}
	must(t, s.Engine.TakeSnapshot(t.Context(), &namespace.TakeSnapshot{Name: "s", Root: fabric.RootIno, Path: "/"}, true))
	_, _, err := fs.Link(t.Context(), inos[0], dirs[1], "link") // the snapshot keeps its inode, and shares its bytes
	must(t, err)
	before, err := fs.Stat(t.Context(), inos[1])
	must(t, err)
	v, done := s.State.View()
	for _, ino := range inos { // the spoke stamps by its idea of the hub's clock
		a, _ := namespace.GetAttr(v, ino)
		eventually(t, "the file has rested", func() bool { return o.hub.now() > a.Ctime+1 })
	}
	done()
	_, err = s.Collector.Drain(t.Context())
	must(t, err)

	var want []byte
	for i := range files {
		want = append(want, noise(uint64(2*i%files+2*i/files), 2000)...)
	}
	together := false
	for _, p := range o.objects("main-") {
		together = together || bytes.Contains(p, want)
	}
	v, done = s.State.View()
	defer done()
	left := 0
	for _, p := range v.Scan(nil, nil) {
		left += len(p) / 2000
	}
	if a, _ := namespace.GetAttr(v, inos[1]); !together || left != 1 || a.Iver != before.Iver || a.Ctime != before.Ctime {
		t.Errorf("together: %v; %d contents in the state, want 1; %+v became %+v", together, left, before, a)
	}
	fs = o.cold()
	for i := range files {
		past, err := fs.Walk(t.Context(), dirs[i%2], []string{fabric.SnapshotDir, "s"})
		must(t, err)
		for _, dir := range []fabric.Ino{dirs[i%2], past[1].Ino} {
			if !bytes.Equal(read(t, fs, dir, fmt.Sprint(100+i)), noise(uint64(i), 2000)) {
				t.Errorf("file %d in %#x has other bytes", i, dir)
			}
		}
	}
}
