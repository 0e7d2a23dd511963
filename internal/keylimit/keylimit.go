// Package keylimit limits how often something may happen per key, such as a client's address, in bounded memory.
package keylimit

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"
)

// maxKeys bounds the keys that are tracked. While that many are in use, all other keys share one allowance.
const maxKeys = 16384

// Limiter allows each key Burst events at once, and one more per Every. It is safe for concurrent use.
type Limiter struct {
	Burst int
	Every time.Duration

	mu      sync.Mutex           // guards the fields below
	full    map[string]time.Time // when each key has its whole allowance back
	swept   time.Time
	running map[string]*attempts
}

// attempts are those of one key that have begun and not ended.
type attempts struct {
	count int
	ended chan struct{} // closed and replaced when one ends
}

// Take uses one event of a key. If none is left, it returns how long that takes.
func (l *Limiter) Take(key string, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key = l.slotLocked(key, now)
	if wait = l.waitLocked(key, now, 0); wait == 0 {
		l.useLocked(key, now)
	}
	return wait
}

// Wait returns how long it takes until a key has an event left. It uses none.
func (l *Limiter) Wait(key string, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waitLocked(l.slotLocked(key, now), now, 0)
}

// Attempt runs try, which uses one event of a key only if it reports a failure. If the key has no event left, Attempt
// returns how long that takes instead. It never runs more attempts at once than could still fail: the others wait for
// their turn, or until ctx ends.
func (l *Limiter) Attempt(ctx context.Context, key string, now time.Time, try func() (failed bool)) (wait time.Duration, err error) {
	for {
		slot, wait, busy := l.begin(key, now)
		if wait > 0 {
			return wait, nil
		}
		if busy == nil {
			failed := false
			defer func() { l.end(slot, now, failed) }()
			failed = try()
			return 0, nil
		}
		select {
		case <-busy:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// begin counts an attempt as running, unless it returns a time to wait or a channel to wait for.
func (l *Limiter) begin(key string, now time.Time) (slot string, wait time.Duration, busy <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot = l.slotLocked(key, now)
	if wait = l.waitLocked(slot, now, 0); wait > 0 {
		return slot, wait, nil
	}
	a := l.running[slot]
	if a == nil {
		a = &attempts{ended: make(chan struct{})}
		l.running[slot] = a
	}
	if l.waitLocked(slot, now, a.count) > 0 {
		return slot, 0, a.ended
	}
	a.count++
	return slot, 0, nil
}

func (l *Limiter) end(slot string, now time.Time, failed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if failed {
		l.useLocked(l.slotLocked(slot, now), now)
	}
	a := l.running[slot]
	close(a.ended)
	a.ended = make(chan struct{})
	a.count--
	if a.count == 0 {
		delete(l.running, slot)
	}
}

func (l *Limiter) useLocked(slot string, now time.Time) {
	l.full[slot] = now.Add(max(l.full[slot].Sub(now), 0) + l.Every)
}

// waitLocked returns how long it takes until a key has an event left beside those that are reserved.
func (l *Limiter) waitLocked(slot string, now time.Time, reserved int) time.Duration {
	return max(max(l.full[slot].Sub(now), 0)-time.Duration(l.Burst-1-reserved)*l.Every, 0)
}

// slotLocked returns the key under which key is tracked.
func (l *Limiter) slotLocked(key string, now time.Time) string {
	if l.full == nil {
		l.full = map[string]time.Time{}
		l.running = map[string]*attempts{}
	}
	if len(l.full) >= maxKeys && now.Sub(l.swept) >= l.Every {
		l.swept = now
		maps.DeleteFunc(l.full, func(_ string, full time.Time) bool { return !full.After(now) })
	}
	if _, known := l.full[key]; !known && len(l.full) >= maxKeys {
		return ""
	}
	return key
}

// Network returns the key for a client's host:port: its IPv4 address, or its IPv6 /64, since one host has all of that.
func Network(hostPort string) string {
	a, err := netip.ParseAddrPort(hostPort)
	if err != nil {
		return hostPort
	}
	if ip := a.Addr().Unmap(); ip.Is4() {
		return ip.String()
	}
	return netip.PrefixFrom(a.Addr().WithZone(""), 64).Masked().String()
}
