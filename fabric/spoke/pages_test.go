package spoke_test

import (
	"context"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// mappedPage is a page of a mapped file. Only an invalidation makes the kernel read it again.
type mappedPage struct {
	t       *testing.T
	file    fabric.File
	text    chan *string // is empty while the page is locked, and has nil if it is not cached
	dropped func()       // runs before an invalidation returns
}

func (p *mappedPage) load() string {
	text := <-p.text
	if text == nil {
		buf := make([]byte, 100)
		n, err := p.file.ReadAt(p.t.Context(), buf, 0)
		if err != nil {
			p.t.Error(err)
		}
		text = new(string(buf[:n]))
	}
	p.text <- text
	return *text
}

func (p *mappedPage) Invalidate(context.Context, []fabric.Key) error {
	<-p.text
	p.text <- nil
	p.dropped()
	return nil
}

func (*mappedPage) InvalidateAll(context.Context) error { return nil }

func TestARecallLeavesNoOldPageInAMap(t *testing.T) {
	for name, race := range map[string]func(p *mappedPage, a, b *farSite){
		"a read overtakes the ack": func(p *mappedPage, a, _ *farSite) {
			a.Link.DelayEvents()
			p.dropped = func() { time.AfterFunc(time.Microsecond, func() { p.load() }) }
		},
		"the reads never pause": func(p *mappedPage, _, _ *farSite) {
			p.dropped = func() { p.load() }
		},
		"the recall overtakes the grant": func(p *mappedPage, a, b *farSite) {
			b.must(errOf(b.fs().SetAttr(p.t.Context(), p.file.Ino(), fabric.SetAttr{Set: fabric.SetSize, Size: 2})))
			a.Link.DelayNextGrant(10 * rtt)
			go p.load()
			time.Sleep(3 * rtt)
		},
	} {
		t.Run(name, func(t *testing.T) {
			twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
				ino := b.add("f", "old")
				b.sync(ino)
				f, err := a.fs().Open(t.Context(), ino, fabric.OpenRead)
				a.must(err)
				defer f.Close(t.Context())
				page := &mappedPage{t: t, file: f, text: make(chan *string, 1), dropped: func() {}}
				page.text <- nil
				_, stop := a.Portal("main").Watch(page)
				defer stop()
				race(page, a, b)
				b.must(errOf(b.fs().SetAttr(t.Context(), ino, fabric.SetAttr{Set: fabric.SetSize})))
				time.Sleep(20 * rtt)
				if text := page.load(); text != "" {
					t.Errorf("the map of an emptied file still has %q", text)
				}
			})
		})
	}
}
