package conform

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/spokefs/spokefs/fabric/system"
)

// A client that got no answer sends its request again, to the same server after a
// restart or to another spoke's. It gets the first answer, and nothing happens twice.
func TestNFSRequestsAgain(t *testing.T) {
	dir := t.TempDir()
	open := system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true}
	s := openNFS(t, dir, open)
	r := s.raw(t, 0)
	root := r.mnt("/main")
	p := r.want(0, 8, root, "old", 1, noAttrs)
	old := bytes.Clone(p[8:56])
	ctime := func(r *rawNFS) raw { return raw(bytes.Clone(r.want(0, 1, old)[76:84])) }
	type request struct {
		xid    uint32
		proc   int
		args   []byte
		answer []byte
	}
	var sent []request
	for _, c := range []struct {
		proc int
		args []any
	}{
		{8, []any{root, "f", 1, noAttrs}}, {8, []any{root, "x", 2, uint64(7)}}, {9, []any{root, "d", noAttrs}},
		{10, []any{root, "l", noAttrs, "target"}}, {11, []any{root, "p", 7, noAttrs}}, {15, []any{old, root, "g"}},
		{14, []any{root, "g", root, "h"}}, {12, []any{root, "h"}}, {13, []any{root, "d"}}, {12, []any{root, "none"}},
		{2, []any{old, 1, 0o600, 0, 0, 0, 0, 0, 1}}, // and the guard
	} {
		if c.proc == 2 {
			c.args = append(c.args, ctime(r))
		}
		args := x(c.args...)
		_, answer := r.call(100003, c.proc, raw(args))
		sent = append(sent, request{r.xid, c.proc, args, bytes.Clone(answer)})
		want := uint32(0)
		if c.proc == 12 && len(sent) == 10 {
			want = 2
		}
		if got := binary.BigEndian.Uint32(answer); got != want {
			t.Fatalf("procedure %d: status %d", c.proc, got)
		}
	}
	list := func(r *rawNFS) []byte { return bytes.Clone(r.want(0, 16, root, uint64(0), uint64(0), 4096)) }
	before := list(r)
	again := func(where string, r *rawNFS) {
		for _, q := range sent {
			r.xid = q.xid - 1
			if _, answer := r.call(100003, q.proc, raw(q.args)); !bytes.Equal(answer, q.answer) {
				t.Errorf("%s: procedure %d answers\n% x, first\n% x", where, q.proc, answer, q.answer)
			}
		}
		if after := list(r); !bytes.Equal(before, after) {
			t.Errorf("%s: the directory was\n% x, is\n% x", where, before, after)
		}
	}
	again("at once", s.raw(t, 0))
	s.close()
	s = openNFS(t, dir, open)
	again("after a restart", s.raw(t, 0))
	other, err := s.site.Join(t.Context(), "other")
	if err != nil {
		t.Fatal(err)
	}
	other.Show([]system.Portal{open})
	addr, _, stop := serveNFS(t, other.Site)
	t.Cleanup(stop)
	r = (&nfsSite{addr: addr}).raw(t, 0)
	again("at another spoke", r)
	r.want(17, 9, root, "l", noAttrs) // with an xid of its own it is another request
}
