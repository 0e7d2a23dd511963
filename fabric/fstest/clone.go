package fstest

import (
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// testCloneParts checks clones of ranges, including ranges of the target itself.
func testCloneParts(e *env) {
	text := func(c string) string { return strings.Repeat(c+"123456789abcde\n", 20_000) } // 320,000 bytes
	a := e.file(owner, "a", text("a"))
	b := e.file(owner, "b", text("b"))
	small := e.file(owner, "small", "0123456789")
	hole := e.file(owner, "hole", "")
	e.must(e.set(owner, hole, fabric.SetAttr{Set: fabric.SetSize, Size: 100_000}))
	content := map[fabric.Ino]string{a: text("a"), b: text("b"), small: "0123456789", hole: strings.Repeat("\x00", 100_000)}
	dst := e.file(owner, "dst", text("d"))
	content[dst] = text("d")
	for i, parts := range [][]fabric.Part{
		{{Ino: a, Off: 5, Len: 100_001}},
		{{Ino: small, Off: 3, Len: 4}},
		{{Ino: a, Off: 1, Len: 70_000}, {Ino: hole, Off: 9, Len: 50_000}, {Ino: b, Off: 200_000, Len: -1}, {Ino: small, Off: 9, Len: 1}},
		{{Ino: dst, Len: 60_000}, {Ino: b, Off: 77, Len: 99_999}, {Ino: dst, Off: 159_999, Len: -1}}, // within
		{{Ino: dst, Off: 10, Len: 10}, {Ino: a, Off: 320_000, Len: -1}, {Ino: dst, Len: 10}},
		{{Ino: dst, Off: 20, Len: -1}},
	} {
		want := ""
		for _, p := range parts {
			end := p.Off + p.Len
			if p.Len == -1 {
				end = int64(len(content[p.Ino]))
			}
			want += content[p.Ino][p.Off:end]
		}
		_, err := e.as(owner).Clone(e.ctx, dst, parts)
		e.must(err)
		if content[dst] = e.read(dst); content[dst] != want {
			e.Fatalf("case %d: %d bytes, want %d, or others", i, len(content[dst]), len(want))
		}
	}
	for _, ino := range []fabric.Ino{a, b, small} {
		if e.read(ino) != content[ino] {
			e.Error("a source has changed")
		}
	}
}
