package rest

import (
	"net/http"
	"net/url"

	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/internal/notice"
)

// maxBrowserWarnings bounds the bytes of warnings in one answer to a browser. By default, nginx fails an answer whose headers
// exceed 4 KiB.
const maxBrowserWarnings = 3 << 10

// warningsToResponse is notice.ToResponse. A browser joins headers with commas, so it gets each warning percent-encoded.
// Each may take half of the room that is left.
func warningsToResponse(w http.ResponseWriter, r *http.Request) *http.Request {
	if r.Header.Get(api.CSRFHeader) == "" {
		return notice.ToResponse(w, r)
	}
	room := maxBrowserWarnings
	return r.WithContext(notice.To(r.Context(), func(text string) {
		encoded := encodeWithin(text, room/2)
		room -= len(encoded)
		w.Header().Add(notice.Header, encoded)
	}))
}

// encodeWithin percent-encodes a text, and cuts it short after about limit bytes.
func encodeWithin(text string, limit int) (encoded string) {
	for _, c := range text {
		if len(encoded) >= limit {
			return encoded + "..."
		}
		encoded += url.PathEscape(string(c))
	}
	return encoded
}
