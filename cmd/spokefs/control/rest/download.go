package rest

import (
	"io"
	"net/http"
	"net/url"
	"strings"
)

// csrfField is the field of a form that takes the place of api.CSRFHeader.
const csrfField = "csrf_token"

// maxForm bounds the form of a download, in bytes.
const maxForm = 1 << 10

// FromForm lets a browser send its CSRF token in a form. A page cannot add a header to a navigation, and only a
// navigation saves an answer of any size straight to disk. The route's body must be a Stream, which it must not read.
func (r Route) FromForm() Route {
	r.fromForm = true
	return r
}

// formToken returns the CSRF token in a request's body, or "".
func formToken(r *http.Request) string {
	body, _ := io.ReadAll(io.LimitReader(r.Body, maxForm))
	form, _ := url.ParseQuery(string(body))
	return form.Get(csrfField)
}

// SaveAs tells a browser to save the answer under a name, unless the request fails. The name is always in the encoded form
// of RFC 8187, because browsers also decode what looks encoded in the plain one.
func (r *Request) SaveAs(name string) {
	encoded := strings.ReplaceAll(url.QueryEscape(strings.ToValidUTF8(name, "_")), "+", "%20")
	r.w.Header().Set("Content-Disposition", "attachment; filename*=utf-8''"+encoded)
}
