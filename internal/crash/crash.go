// Package crash makes a panic stop the process where a library would recover from it. Serving on after a panic could
// leave a lock held or a change half made, whereas a restart recovers from the log and the journal.
//
// The exception is a panic that begins in a library that parses clients' requests. It has changed nothing of ours, and
// any client could otherwise use a bug of that library to stop the node. It is logged, and fails only its request.
package crash

import (
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// parsers are the import paths of those libraries.
var parsers = []string{
	"github.com/versity/versitygw", "github.com/gofiber/", "github.com/valyala/fasthttp", "github.com/fclairamb/ftpserverlib",
	"golang.org/x/net/webdav",
}

// OnPanic must be deferred by a function that such a library calls. It passes on the panics that do not stop the process.
func OnPanic() {
	if cause := recover(); cause != nil {
		Recovered(cause)
		panic(cause)
	}
}

// Recovered handles a panic that a library has recovered. It must be called while that library's deferred function runs.
// It returns only for the exception above, and for http.ErrAbortHandler, with which a handler breaks off a response.
func Recovered(cause any) {
	if cause == http.ErrAbortHandler {
		return
	}
	stack := debug.Stack()
	origin := panicOrigin()
	if slices.ContainsFunc(parsers, func(path string) bool { return strings.HasPrefix(origin, path) }) {
		slog.Error("a request made a protocol library panic", "panic", cause, "stack", string(stack))
		return
	}
	go panic(fmt.Sprintf("%v\n\n%s", cause, stack)) // nothing recovers on a new goroutine
	select {}
}

// Panicking reports whether its caller was called by a function that runs because of a panic.
func Panicking() bool { return panicOrigin() != "" }

// maxFrames bounds the search of a stack.
const maxFrames = 256

// panicOrigin returns the function that began the current panic, or that called the standard library's function which
// did. It returns "" if there is no panic.
func panicOrigin() (origin string) {
	callers := make([]uintptr, maxFrames)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	searching := false
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		switch {
		case frame.Function == "runtime.gopanic": // if a panic was passed on, the first one is further down
			origin = frame.Function
			searching = true
		case searching && !isStandard(frame.Function):
			origin = frame.Function
			searching = false
		}
	}
	return origin
}

// isStandard reports whether a function is of the standard library, whose import paths begin without a domain.
func isStandard(function string) bool {
	first, _, nested := strings.Cut(function, "/")
	return !nested || !strings.Contains(first, ".")
}

// Handler returns h with OnPanic deferred, because an http.Server recovers.
func Handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer OnPanic()
		h.ServeHTTP(w, r)
	})
}
