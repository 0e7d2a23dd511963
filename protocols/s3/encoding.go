package s3

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3err"
)

// File names are byte strings, and XML cannot hold all of them. A client asks for percent-encoded keys with
// encoding-type=url. Positions in a listing must come back to us intact whether it does or not.

// keyEncoding is how a listing shows keys: as they are if it is empty.
type keyEncoding types.EncodingType

// encodingOf returns the encoding that a request asks for. The gateway does not pass it on.
func encodingOf(ctx context.Context) (keyEncoding, error) {
	request, ok := ctx.(*fasthttp.RequestCtx)
	if !ok {
		return "", nil
	}
	switch e := types.EncodingType(strings.ToLower(string(request.QueryArgs().Peek("encoding-type")))); e {
	case "", types.EncodingTypeUrl:
		return keyEncoding(e), nil
	}
	return "", s3err.APIError{Code: "InvalidArgument", Description: "The encoding type must be url.", HTTPStatusCode: http.StatusBadRequest}
}

// percentForms turns a query's escapes into those that every URL decoder reads alike, and keeps slashes readable.
var percentForms = strings.NewReplacer("+", "%20", "%2F", "/")

func percentEncode(key string) string { return percentForms.Replace(url.QueryEscape(key)) }

func (e keyEncoding) encode(key string) string {
	if e == "" {
		return key
	}
	return percentEncode(key)
}

func (e keyEncoding) encodePtr(key *string) *string {
	if key == nil {
		return nil
	}
	return new(e.encode(*key))
}

// nextMarker returns the marker with which a client continues after key.
func (e keyEncoding) nextMarker(key string) *string {
	if e == "" {
		return new(tokenAfter(key))
	}
	return e.encodePtr(&key)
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
