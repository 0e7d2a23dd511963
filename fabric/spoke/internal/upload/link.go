package upload

import (
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// Link is the way to the hub, whichever session is current.
type Link struct {
	Current   func() *remote.Session
	RoundTrip func() time.Duration
}

// measured is the part of a session's Blobs that it has if it crosses a network.
type measured interface {
	// LinkIsLimit reports whether the link, rather than this node, has recently held up uploads.
	LinkIsLimit() bool
	// UploadWindow returns how many bytes, in Puts of the given size, keep the link busy.
	UploadWindow(batch int) int64
	// HasBacklog reports whether enough Puts wait for the link already.
	HasBacklog() bool
	// BytesSent returns the bytes of all blobs that have left the node.
	BytesSent() int64
}

// network returns nil for a hub's own spoke.
func (l Link) network() measured {
	m, _ := l.Current().Blobs.(measured)
	return m
}

func (l Link) isFar() bool { return l.RoundTrip() >= bottleneck.FarHub }

// IsLimit implements content.Config.DensePays.
func (l Link) IsLimit() bool {
	m := l.network()
	return m != nil && m.LinkIsLimit()
}

// DeltasPay implements content.Config.DeltasPay.
func (l Link) DeltasPay() (up, down bool) {
	m, ok := l.Current().Blobs.(interface{ DeltasPay() (up, down bool) })
	if !ok {
		return false, false
	}
	return m.DeltasPay()
}
