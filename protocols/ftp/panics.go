package ftp

import (
	"slices"

	ftplog "github.com/fclairamb/go-log"

	"github.com/spokefs/spokefs/internal/base/crash"
)

// panicWatch is the library's logger. The library recovers from a panic in any command, and tells only its logger.
type panicWatch struct{ ftplog.Logger }

// Warn implements ftplog.Logger.
func (panicWatch) Warn(event string, pairs ...any) {
	if !crash.Panicking() {
		return
	}
	var cause any = event
	for pair := range slices.Chunk(pairs, 2) {
		if len(pair) == 2 && pair[0] == "err" { // another pair may have a password
			cause = pair[1]
		}
	}
	crash.Recovered(cause)
}

// With implements ftplog.Logger.
func (w panicWatch) With(...any) ftplog.Logger { return w }
