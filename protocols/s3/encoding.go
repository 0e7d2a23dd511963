package s3

import (
	"bytes"
	"context"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
)

// File names are byte strings, and XML cannot hold all of them. The gateway percent-encodes the keys of a listing if the
// client asks with encoding-type=url. Positions in a listing must come back to us intact whether the client asks or not.

// percentForms turns a query's escapes into those that every URL decoder reads alike, and keeps slashes readable.
var percentForms = strings.NewReplacer("+", "%20", "%2F", "/")

func percentEncode(key string) string { return percentForms.Replace(url.QueryEscape(key)) }

// nextMarker returns the marker with which a client continues after key.
func nextMarker(ctx context.Context, key string) string {
	if request, ok := ctx.(*fasthttp.RequestCtx); ok && request.QueryArgs().Has("encoding-type") {
		return key
	}
	return tokenAfter(key)
}

// keptMarkerKey is the user value with an escaped token that must reach the client as NextMarker.
type keptMarkerKey struct{}

// keepMarker notes an escaped token for restoreMarker. The gateway drops the NextMarker of a listing without a
// delimiter, as S3 does. The client would then continue from the last key, which XML has changed.
func keepMarker(ctx context.Context, marker string) {
	if request, ok := ctx.(*fasthttp.RequestCtx); ok && strings.HasPrefix(marker, escapedToken) {
		request.SetUserValue(keptMarkerKey{}, marker)
	}
}

// restoreMarker runs next, and then adds the token that keepMarker has noted to the response.
func restoreMarker(next fiber.Handler) fiber.Handler {
	const end = "</ListBucketResult>"
	return func(c fiber.Ctx) error {
		err := next(c)
		if marker, ok := c.Locals(keptMarkerKey{}).(string); ok {
			element := "<NextMarker>" + marker + "</NextMarker>" // percent-encoding leaves nothing that XML must escape
			c.Response().SetBody(bytes.Replace(c.Response().Body(), []byte(end), []byte(element+end), 1))
		}
		return err
	}
}

// escapedToken starts a token that holds a percent-encoded key. No key starts with a slash.
const escapedToken = "/after/"

// tokenAfter returns the position after a key in a form that XML can hold.
func tokenAfter(key string) string {
	unsafe := func(r rune) bool { return r < ' ' || r == 0xfffe || r == 0xffff }
	if utf8.ValidString(key) && !strings.ContainsFunc(key, unsafe) && strings.TrimSpace(key) == key {
		return key
	}
	return escapedToken + percentEncode(key)
}

// keyOfToken reverses tokenAfter.
func keyOfToken(token string) string {
	if escaped, ok := strings.CutPrefix(token, escapedToken); ok {
		if key, err := url.PathUnescape(escaped); err == nil {
			return key
		}
	}
	return token
}
