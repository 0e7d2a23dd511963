// Package console holds the web console: its built files, and the one-time links with which people sign in to it. The
// source is in web/, and 'make console' builds it into dist/, which is committed so that building spokefs needs no Node.
package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"time"
)

//go:embed dist
var dist embed.FS

// policy lets the page load only the files below, and call only its own hub, also with the form of a download. Trusted
// Types without a policy turn any attempt to parse text as HTML into an error.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// files states the types itself, because the machine's table of types may be missing or wrong.
var files = []struct{ pattern, name, contentType string }{
	{"/{$}", "index.html", "text/html; charset=utf-8"},
	{"/console/app.js", "app.js", "text/javascript; charset=utf-8"},
	{"/console/app.css", "app.css", "text/css; charset=utf-8"},
	{"/console/icon.svg", "icon.svg", "image/svg+xml"},
	{"/console/licenses.txt", "licenses.txt", "text/plain; charset=utf-8"},
}

// Register adds the console's files to mux. They are public: all data comes from the admin API.
func Register(mux *http.ServeMux) {
	for _, f := range files {
		content, err := dist.ReadFile("dist/" + f.name)
		if err != nil {
			panic(err) // it is embedded
		}
		tag := fmt.Sprintf(`"%x"`, sha256.Sum256(content))
		mux.HandleFunc("GET "+f.pattern, func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("Content-Type", f.contentType)
			h.Set("Content-Security-Policy", policy)
			h.Set("Cross-Origin-Opener-Policy", "same-origin")
			h.Set("Cross-Origin-Resource-Policy", "same-origin")
			h.Set("Referrer-Policy", "no-referrer")
			h.Set("Cache-Control", "no-cache") // the browser asks each time, so an upgrade shows at once
			h.Set("ETag", tag)
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		})
	}
}
