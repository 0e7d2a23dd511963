// Package notice carries warnings about a call that succeeds to whoever made it: through contexts within a process, and in
// an HTTP header between processes.
package notice

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
)

// Header has one warning of a response.
const Header = "Spokefs-Warning"

type contextKey struct{}

// To returns a context whose warnings go to receive, one at a time, and each text only once.
func To(ctx context.Context, receive func(text string)) context.Context {
	var mu sync.Mutex
	seen := map[string]bool{}
	return context.WithValue(ctx, contextKey{}, func(text string) {
		mu.Lock()
		defer mu.Unlock()
		if !seen[text] {
			seen[text] = true
			receive(text)
		}
	})
}

// ToResponse returns a request whose warnings go into the header of its response. They must be sent before that is written.
func ToResponse(w http.ResponseWriter, r *http.Request) *http.Request {
	return r.WithContext(To(r.Context(), func(text string) { w.Header().Add(Header, text) }))
}

// ToCallerOf returns ctx with the receiver of call, for a step that goes on when the call is canceled.
func ToCallerOf(ctx, call context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, call.Value(contextKey{}))
}

// Send gives warnings to the context's receiver, if it has one.
func Send(ctx context.Context, texts ...string) {
	if receive, ok := ctx.Value(contextKey{}).(func(string)); ok {
		for _, text := range texts {
			receive(text)
		}
	}
}

// List sends a warning with the first few of names, in a form that a header can carry. It sends none without names.
func List(ctx context.Context, what string, names []string) {
	const most = 20
	if len(names) == 0 {
		return
	}
	text := what + ": " + strings.Trim(fmt.Sprintf("%+.200q", names[:min(len(names), most)]), "[]")
	if len(names) > most {
		text += fmt.Sprintf(" and %d more", len(names)-most)
	}
	Send(ctx, text)
}
