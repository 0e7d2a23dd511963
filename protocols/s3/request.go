package s3

import (
	"bytes"
	"errors"
	"io"
	"net/http"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// maxDocument bounds a request body that is not an object's content, in bytes. Such a body is held in memory.
// The gateway has lower limits for the operations that it serves.
const maxDocument = 8 << 20

var errDocumentTooLarge = s3err.APIError{
	Code: "MaxMessageLengthExceeded", Description: "Your request was too big.", HTTPStatusCode: http.StatusBadRequest,
}

// requestBody returns the reader through which a request's body must be read. The gateway's readers check the signed
// hash of the body, and tell the gateway how much of the body is left in the connection.
func requestBody(c fiber.Ctx) io.Reader {
	for _, key := range []utils.ContextKey{utils.ContextKeyBodyReader, utils.ContextKeyBodyStream} {
		if r, ok := key.Get(c).(io.Reader); ok {
			return r
		}
	}
	return bytes.NewReader(c.Request().Body())
}

// readDocument reads the body of an authenticated request into memory, and checks its signed hash and its checksums.
// The body of a GET is never read, because the caller may be anonymous.
func readDocument(c fiber.Ctx) error {
	if c.Method() == http.MethodGet {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(requestBody(c), maxDocument+1))
	if _, refused := errors.AsType[s3err.S3Error](err); refused {
		return err
	}
	switch {
	case len(body) > maxDocument:
		return errDocumentTooLarge
	case err != nil || len(body) < c.Request().Header.ContentLength():
		return s3err.GetAPIError(s3err.ErrIncompleteBody)
	}
	c.Request().SetBodyRaw(body)
	return middlewares.VerifyChecksums(false, false, false)(c)
}
