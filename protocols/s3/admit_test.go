package s3

import (
	"testing"

	"github.com/valyala/fasthttp"
)

func TestFramingThatIsNotDecodedIsRefused(t *testing.T) {
	const v4, v2 = "AWS4-HMAC-SHA256 Credential=a", "AWS a:b"
	for _, c := range []struct {
		authorization, mode, decodedLength string
		admitted                           bool
	}{
		{v4, "UNSIGNED-PAYLOAD", "", true},
		{v4, "UNSIGNED-PAYLOAD", "100", true},
		{v4, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "5", true},
		{v4, "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "5", true},
		{v4, "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD", "5", false},
		{v4, "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER", "", false},
		{v4, "UNSIGNED-PAYLOAD", "5", false},
		{v2, "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "5", false},
		{"", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "5", false}, // presigned
	} {
		var r fasthttp.Request
		r.SetRequestURI("/main/key")
		r.Header.SetMethod("PUT")
		r.Header.SetContentLength(100)
		r.Header.Set("Authorization", c.authorization)
		r.Header.Set("X-Amz-Content-Sha256", c.mode)
		r.Header.Set("X-Amz-Decoded-Content-Length", c.decodedLength)
		if err := admit(&r); (err == nil) != c.admitted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
