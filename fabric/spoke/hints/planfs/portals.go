// Package planfs lets a job submit plans and read its report with nothing but file operations. It answers the lookups of
// special names in any directory (call.go), and adds a hidden, virtual directory to the root of every portal:
//
//	.spokefs/plans/NAME     write a plan here; it is submitted by fsync or close
//	.spokefs/results/NAME   the outcome, as JSON
//
// These files live only in the node's memory, and can be written on read-only portals too. The
// name is reserved, and hides the real directory in which S3 keeps its uploads.
package planfs

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
)

// DirName is the name of the virtual directory.
const DirName = fabric.HiddenDir

// Virtual inodes take the top 2^32 of the 2^48 inode numbers, which a namespace's counter never
// reaches. Clients recognise the virtual directory by topIno, so it must not change.
const (
	topIno fabric.Ino = 0xffff_0000_0000 + iota
	plansIno
	resultsIno
	_
	firstFileIno // a plan has an even number, and its result the next one
)

func isVirtual(ino fabric.Ino) bool { return ino>>32 == topIno>>32 }

// Prefetcher carries out readers' requests, with their permissions.
type Prefetcher interface {
	Submit(ctx context.Context, r *plan.Reader, doc *plan.Document) (plan.Result, error)
	// Report returns the reader's jobs, to be sent as JSON.
	Report(ctx context.Context, r *plan.Reader) (any, error)
}

// Portals wraps a set of portals. It implements fabric.Portals.
type Portals struct {
	fabric.Portals
	prefetcher Prefetcher
	log        *slog.Logger
	ctx        context.Context // of submissions
	busy       chan struct{}   // one slot per running request
	node       string          // tells clients that their plans are with another node, or were lost in a restart

	mu       sync.Mutex // guards what follows, and all drafts
	drafts   map[fabric.Ino]*draft
	names    map[draftKey]*draft
	calls    map[draftKey]*draft // by call.key
	shadowed map[string]bool     // portals whose real .spokefs has been logged
	serial   uint32
	clock    fabric.Time // of the latest change
	dirTime  fabric.Time // when a draft was last created or removed
}

// New wraps portals. Submissions that are running when ctx ends are abandoned.
func New(ctx context.Context, portals fabric.Portals, prefetcher Prefetcher, log *slog.Logger) *Portals {
	return &Portals{
		Portals: portals, prefetcher: prefetcher, log: log, ctx: ctx, busy: make(chan struct{}, maxSubmissions),
		drafts: map[fabric.Ino]*draft{}, names: map[draftKey]*draft{}, calls: map[draftKey]*draft{}, shadowed: map[string]bool{},
		node:    fmt.Sprintf("%016x", rand.Uint64()),
		serial:  rand.Uint32(), // so that NFS handles from before a restart are stale
		dirTime: fabric.Time(time.Now().UnixNano()),
	}
}

// Portal implements fabric.Portals.
func (s *Portals) Portal(name string) (fabric.Portal, error) {
	p, err := s.Portals.Portal(name)
	if err != nil {
		return nil, err
	}
	return &portal{p, s}, nil
}

// Resolve implements fabric.Portals.
func (s *Portals) Resolve(h []byte) (fabric.Portal, fabric.Ino, error) {
	p, ino, err := s.Portals.Resolve(h)
	if p == nil {
		return nil, ino, err
	}
	return &portal{p, s}, ino, err
}

func (s *Portals) warnShadowed(portal string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.shadowed[portal] {
		s.shadowed[portal] = true
		s.log.Warn("plans cannot be submitted through this portal's mounts: its root has a real "+DirName, "portal", portal)
	}
}

type portal struct {
	fabric.Portal
	set *Portals
}

// RecordAccess implements fabric.AccessRecorder.
func (p *portal) RecordAccess(who fabric.Origin, action, path, why string) {
	fabric.RecordAccess(p.Portal, who, action, path, why)
}

// UploadProgress implements fabric.UploadWatcher.
func (p *portal) UploadProgress() int64 { return fabric.UploadProgress(p.Portal) }

// As implements fabric.Portal.
func (p *portal) As(who fabric.Cred) fabric.FS {
	return &view{FS: p.Portal.As(who), set: p.set, portal: p.Name(), namespace: p.ID(), who: who}
}
