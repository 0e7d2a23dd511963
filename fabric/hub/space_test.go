package hub_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestARefusalForSpaceKeepsCommandsExactlyOnce(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		a := w.open("a", nil)
		create := func(name string) namespace.Command {
			op := &namespace.Make{Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
			return namespace.Command{From: a.origin(0), Ops: []namespace.Op{op}}
		}
		apply := func(space hub.Space, c namespace.Command) fabric.Code {
			w.space.Store(int32(space))
			_, res, err := a.Apply(w.ctx, c)
			if err != nil {
				w.t.Fatal(err)
			}
			return res.Ops[0].Code
		}
		applied, refused := create("applied"), create("refused")
		if first, again := apply(hub.SpaceEnough, applied), apply(hub.SpaceShort, applied); first != fabric.OK || again != fabric.OK {
			w.t.Errorf("an applied command: %v, and then %v", first, again)
		}
		if first, again := apply(hub.SpaceShort, refused), apply(hub.SpaceEnough, refused); first != fabric.NoSpace || again == fabric.OK {
			w.t.Errorf("a refused command: %v, and then %v", first, again)
		}
		_, made := a.make(fabric.RootIno, "refused", true)

		w.space.Store(int32(hub.SpaceExhausted))
		publish := &namespace.Publish{Ino: made.Attr.Ino}
		publish.Content.Size = 1
		_, _, err := a.Apply(w.ctx, namespace.Command{From: a.origin(1), Ops: []namespace.Op{publish}})
		if !errors.Is(err, fabric.Unavailable) {
			w.t.Errorf("a publish without any space: %v", err)
		}
		if _, r, err := a.do(&namespace.Remove{Dir: fabric.RootIno, Name: "applied"}); err != nil || r.Code != fabric.OK {
			w.t.Errorf("a removal without any space: %v, %v", r.Code, err)
		}
	})
}

func TestImportsWaitForSpace(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		spec := namespace.ImportSpec{Bucket: "b"}
		if err := w.hub.StartImportWith(w.ctx, spec, namespace.ImportOptions{Every: 5 * time.Minute}); err != nil {
			w.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		w.space.Store(int32(hub.SpaceShort))
		w.source.Put("f", "x", time.Now())
		if err := w.hub.StartImport(w.ctx, spec); !errors.Is(err, fabric.NoSpace) {
			w.t.Errorf("a start without space: %v", err)
		}
		time.Sleep(5 * time.Minute)
		if job := w.hub.Imports()[0]; job.Added != 0 || !strings.Contains(job.Error, "nearly full") {
			w.t.Errorf("a scheduled run without space: %+v", job)
		}
		w.space.Store(int32(hub.SpaceEnough))
		time.Sleep(time.Minute)
		if job := w.hub.Imports()[0]; job.Added != 1 || job.Active() {
			w.t.Errorf("with space again: %+v", job)
		}
	})
}
