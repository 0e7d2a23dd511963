package spokenode

import (
	"log/slog"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer/direct"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// directAccess is a node's own way to its hub's bucket.
type directAccess struct {
	reader  *direct.Reader
	writer  *direct.Writer
	offered atomic.Pointer[[]string] // system.Site.DirectOffered
}

func newDirectAccess(dial wire.DialFunc, limiter *wanlimit.Limiter, log *slog.Logger) *directAccess {
	deps := direct.Deps{Dial: dial, Limiter: limiter, Build: pack.Parts, Encrypt: crypt.Encrypt, Decrypt: crypt.NewReader, Log: log}
	return &directAccess{reader: direct.NewReader(deps), writer: direct.NewWriter(deps)}
}

// allow passes on which grants let the node use the bucket.
func (d *directAccess) allow(site *system.Site) {
	var reads, writes []string
	for _, g := range site.Grants {
		if g.DirectReads {
			reads = append(reads, g.Namespace)
		}
		if g.DirectWrites {
			writes = append(writes, g.Namespace)
		}
	}
	d.reader.Allow(reads)
	d.writer.Allow(writes)
	d.offered.Store(new(site.DirectOffered))
}

func (d *directAccess) describe(l *admin.Link) {
	r, w := d.reader.Stats(), d.writer.Stats()
	l.DirectBytes, l.DirectFailures, l.DirectError, l.DirectPaused = r.Bytes, r.Failed, r.Problem, r.Paused
	l.DirectWriteBytes, l.DirectWriteFailures, l.DirectWriteError, l.DirectWritePaused = w.Bytes, w.Failed, w.Problem, w.Paused
	if offered := d.offered.Load(); offered != nil {
		l.DirectOffered = *offered
	}
}
