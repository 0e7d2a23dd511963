// Package keylimit limits how often something may happen per key, such as a client's address, in bounded memory.
package keylimit

import (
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

	mu    sync.Mutex           // guards the fields below
	full  map[string]time.Time // when each key has its whole allowance back
	swept time.Time
}

// Take uses one event of a key. If none is left, it returns how long that takes.
func (l *Limiter) Take(key string, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key = l.slotLocked(key, now)
	if wait = l.waitLocked(key, now); wait == 0 {
		l.full[key] = now.Add(max(l.full[key].Sub(now), 0) + l.Every)
	}
	return wait
}

// Return gives back an event that Take has allowed.
func (l *Limiter) Return(key string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if key = l.slotLocked(key, now); l.full[key].After(now) {
		l.full[key] = l.full[key].Add(-l.Every)
	}
}

func (l *Limiter) waitLocked(key string, now time.Time) time.Duration {
	return max(max(l.full[key].Sub(now), 0)-time.Duration(l.Burst-1)*l.Every, 0)
}

// slotLocked returns the key under which key is tracked.
func (l *Limiter) slotLocked(key string, now time.Time) string {
	if l.full == nil {
		l.full = map[string]time.Time{}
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
