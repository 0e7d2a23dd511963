package trainbench

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/sys/unix"
)

// bar is a progress bar. The zero value shows nothing.
type bar struct {
	container *mpb.Progress
	bar       *mpb.Bar
}

// newBar draws a bar on a terminal, and prints only the title to any other writer.
func newBar(out io.Writer, title string, total int) *bar {
	if !isTerminal(out) {
		say(out, "%s", title)
		return &bar{}
	}
	p := mpb.New(mpb.WithOutput(out), mpb.WithWidth(40), mpb.WithRefreshRate(250*time.Millisecond))
	return &bar{p, p.AddBar(int64(total),
		mpb.PrependDecorators(decor.Name(title, decor.WC{W: 26, C: decor.DindentRight})),
		mpb.AppendDecorators(decor.Percentage(decor.WC{W: 5}), decor.Elapsed(decor.ET_STYLE_GO, decor.WC{W: 7})))}
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

func (b *bar) increment() {
	if b.bar != nil {
		b.bar.Increment()
	}
}

func (b *bar) close() {
	if b.bar != nil {
		b.bar.Abort(false) // no effect on a completed bar
		b.container.Wait()
	}
}

// say prints a line of progress, if out is not nil.
func say(out io.Writer, format string, args ...any) {
	if out != nil {
		fmt.Fprintf(out, format+"\n", args...)
	}
}
