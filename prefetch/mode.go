package prefetch

import (
	"fmt"
	"strings"
)

// Mode says how many bytes may cross the link before a client asks for them.
type Mode uint8

// The modes.
const (
	// Balanced keeps the bytes of a data set that were fetched and not yet read below the bytes that were read.
	Balanced Mode = iota
	// Off fetches nothing ahead.
	Off
	// Frugal adds at most a tenth to the bytes that would cross the link anyway.
	Frugal
	// Eager fetches a whole data set as fast as the link and the cache allow.
	Eager
)

var modeNames = [...]string{Balanced: "balanced", Off: "off", Frugal: "frugal", Eager: "eager"}

// ParseMode parses the name of a mode, in any letter case. The empty string is Balanced.
func ParseMode(s string) (Mode, error) {
	name := strings.ToLower(strings.TrimSpace(s))
	for m := range modeNames {
		if name == modeNames[m] || name == "" {
			return Mode(m), nil
		}
	}
	return 0, fmt.Errorf("invalid prefetch mode %q: want off, frugal, balanced or eager", s)
}

// String returns the name that ParseMode accepts.
func (m Mode) String() string {
	if int(m) >= len(modeNames) {
		return fmt.Sprintf("mode(%d)", m)
	}
	return modeNames[m]
}
