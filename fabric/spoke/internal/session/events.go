package session

import (
	"time"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// Listen begins to answer a session's recalls.
func (k *Keeper) Listen(ss *remote.Session) { k.Go(func() { k.runEvents(ss) }) }

// runEvents handles the hub's messages for a session. It reopens the stream when it breaks, and the hub then repeats
// the unanswered recalls.
func (k *Keeper) runEvents(ss *remote.Session) {
	var pause time.Duration
	lostBlobs := &blobUploader{Keeper: k, sem: make(chan struct{}, maxBlobUploads)}
	for ss.Ctx.Err() == nil {
		k.LockManager.ReportAllWaiters() // the hub may have a new leader
		for m, err := range ss.Hub.Events(ss.Ctx) {
			if err != nil {
				break
			}
			pause = 0
			switch m := m.(type) {
			case *rights.Recall:
				k.recalls.Add(1)
				ss.Recall(*m)
			case *rights.Poll:
				ss.Poll(*m)
			case *rights.Invalidation:
				ss.Invalidate(m)
			case *rights.Push:
				ss.Push(m)
			case *rights.BlobRequest:
				lostBlobs.handle(ss, m)
			case *rights.ClientMoved:
				ss.ClientMoved(m.Number)
			case *rights.LockAvailable:
				k.LockManager.HandleAvailable(m.Ino, m.Kind, m.Owner)
			}
		}
		if !env.Backoff(ss.Ctx, &pause) {
			return
		}
	}
}
