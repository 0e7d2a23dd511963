package s3

import (
	"io"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/utils"
)

// The gateway stops reading an upload after its checksum trailer. With Transfer-Encoding: chunked, which Amazon's
// SDKs use over TLS, the last HTTP chunk would stay in the connection and spoil the next request.

// maxLeftOver is how many unread bytes of a chunked body are skipped to keep the connection.
const maxLeftOver = 4 << 10

// chunkedBody remembers the end of a body. The HTTP server's reader would go on into the next request.
type chunkedBody struct {
	r       io.Reader
	started bool
	err     error
}

// Read implements io.Reader.
func (b *chunkedBody) Read(p []byte) (n int, err error) {
	if b.started = true; b.err == nil {
		n, b.err = b.r.Read(p)
	}
	return n, b.err
}

// finishChunked runs next, and then reads a chunked body to its end or has the connection closed.
func finishChunked(next fiber.Handler) fiber.Handler {
	return func(c fiber.Ctx) error {
		request := c.Request()
		if request.Header.ContentLength() != -1 || request.BodyStream() == nil {
			return next(c)
		}
		if hasDocument(request) { // admit reads it, or refuses it unread
			c.Response().Header.SetConnectionClose()
			return next(c)
		}
		body := &chunkedBody{r: request.BodyStream()}
		utils.ContextKeyBodyReader.Set(c, body)
		err := next(c)
		if body.started {
			io.CopyN(io.Discard, body, maxLeftOver) // body.err has the outcome
		}
		if body.err != io.EOF {
			c.Response().Header.SetConnectionClose()
		}
		return err
	}
}
