package busy

import (
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// createInline makes a data set of inline files at the leader, with one command for each directory. Writing them through
// a node would cost far more CPU time than the job.
func (w *world) createInline(s sizes) {
	t, ctx := w.t, w.t.Context()
	connector, err := w.leader().DirectConnector("main", "loader")
	must(t, err)
	link, err := connector.Connect(ctx, namespace.Ticket{})
	must(t, err)
	from := namespace.Origin{Session: link.Ticket.Session, Epoch: link.Ticket.Epoch}
	apply := func(ops ...namespace.Op) fabric.Ino {
		from.Seq++
		grants, res, err := link.Hub.Apply(ctx, namespace.Command{From: from, Ops: ops})
		must(t, err)
		must(t, link.Hub.Release(ctx, grants))
		_, err = link.Hub.Renew(ctx, 0, nil)
		must(t, err)
		return res.Ops[0].Attr.Ino // the job finds out if an op has failed
	}
	mkdir := func(parent fabric.Ino, name string) fabric.Ino {
		return apply(&namespace.Make{Dir: parent, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}})
	}
	set := mkdir(fabric.RootIno, "set")
	size := int64(s.fileBytes)
	for first := 0; first < s.files; first += filesPerDir {
		dir := mkdir(set, path.Base(path.Dir(samplePath(first))))
		var ops []namespace.Op
		for i := first; i < min(first+filesPerDir, s.files); i++ {
			ops = append(ops, &namespace.Make{
				Dir: dir, Name: path.Base(samplePath(i)), Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644},
				Content: namespace.Content{Size: size, Used: size, Inline: content('s', i, s.fileBytes)},
			})
		}
		apply(ops...)
	}
	must(t, link.Hub.Close(ctx))
}
