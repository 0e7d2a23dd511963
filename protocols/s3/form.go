package s3

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// Form uploads are read here, because the gateway knows neither version 2 signatures nor ${filename}, and takes
// the first field that has a file name for the content.

// maxFormFields bounds what a form has before its file, in bytes. It is read before the signature is known.
const maxFormFields = 64 << 10

// upload serves a form upload.
func (f *front) upload(c routed) error {
	return f.respond(c, f.gateway.POSTObject, func(fiber.Ctx) error {
		fields, file, err := readForm(c)
		if err != nil {
			return err
		}
		if err := f.authenticateForm(c, fields); err != nil {
			return err
		}
		if err := checkForm(fields); err != nil {
			return err
		}
		c.Locals(requestedACLKey{}, cmp.Or(fields["acl"], fields["x-amz-acl"]))
		content := &formFile{r: bufio.NewReader(file)}
		// The gateway checks the fields and the file's size against the form's policy.
		utils.ContextKeyObjectPostResult.Set(c, middlewares.PostObjectResult{
			Fields: fields, FileRdr: content, ProposedSize: content.sizeBound(c.Request().Header.ContentLength()),
		})
		return nil
	}, middlewares.ParseAcl(f.store))
}

// readForm reads a form up to its file. The fields' names are in lower case.
func readForm(c fiber.Ctx) (fields map[string]string, file io.Reader, err error) {
	kind, params, err := mime.ParseMediaType(c.Get("Content-Type"))
	if err != nil || kind != fiber.MIMEMultipartForm {
		return nil, nil, s3err.GetPreconditionFailedErr(s3err.ConditionPostBucket)
	}
	body := &io.LimitedReader{R: requestBody(c), N: maxFormFields}
	form, fields := multipart.NewReader(body, params["boundary"]), map[string]string{}
	for {
		part, err := form.NextRawPart()
		var value []byte
		if err == nil && strings.EqualFold(part.FormName(), "file") {
			body.N = maxPut + maxFormFields
			if key, ok := fields["key"]; ok {
				fields["key"] = strings.ReplaceAll(key, "${filename}", part.FileName())
			}
			return fields, part, nil
		} else if err == nil {
			value, err = io.ReadAll(part)
		}
		switch {
		case err != nil && body.N == 0:
			return nil, nil, s3err.GetMaxMessageLengthExceeded(maxFormFields)
		case err != nil || part.FormName() == "":
			return nil, nil, s3err.GetAPIError(s3err.ErrMalformedPOSTRequest)
		}
		name := strings.ToLower(part.FormName())
		if earlier, ok := fields[name]; ok && strings.HasPrefix(name, "x-amz-meta-") {
			value = append([]byte(earlier+","), value...)
		}
		fields[name] = string(value)
	}
}

// authenticateForm checks the signature of a form's policy. It takes a version 2 signature out of the fields.
func (f *front) authenticateForm(c routed, fields map[string]string) error {
	if fields["awsaccesskeyid"]+fields["signature"] == "" {
		return f.authenticateFormV4(c, fields)
	}
	for _, name := range []string{"key", "awsaccesskeyid", "signature", "policy"} {
		if fields[name] == "" {
			return s3err.PostAuth.MissingField(name)
		}
	}
	a, err := f.iam.checkV2(fields["awsaccesskeyid"], fields["signature"], fields["policy"])
	if err != nil {
		return err
	}
	delete(fields, "awsaccesskeyid")
	delete(fields, "signature")
	authenticated(c, a)
	return nil
}

// authenticateFormV4 has the gateway check a copy of the form that has an empty file.
func (f *front) authenticateFormV4(c routed, fields map[string]string) error {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_, params, _ := mime.ParseMediaType(c.Get("Content-Type")) // readForm has parsed it
	err := form.SetBoundary(params["boundary"])
	for name, value := range fields {
		if name == "key" || name == "policy" || strings.HasPrefix(name, "x-amz-") {
			err = errors.Join(err, form.WriteField(name, value))
		}
	}
	if errors.Join(err, form.WriteField("file", ""), form.Close()) != nil {
		return s3err.GetAPIError(s3err.ErrMalformedPOSTRequest)
	}
	c.request = new(fasthttp.Request)
	c.request.SetBodyStream(&body, body.Len())
	utils.ContextKeyAuthenticated.Delete(c) // only the form's own signature counts
	utils.ContextKeyBodyStream.Delete(c)    // otherwise the gateway would read the real form, and not the copy
	if err := middlewares.AuthorizePostObject(f.store, f.root, f.iam, f.region)(sizedForm{c, body.Len()}); err != nil {
		return err
	}
	if !utils.ContextKeyAuthenticated.IsSet(c) {
		return errDenied
	}
	return nil
}

// sizedForm gives the copy of a form its own Content-Length.
type sizedForm struct {
	routed
	size int
}

// Get implements fiber.Ctx.
func (s sizedForm) Get(name string, fallback ...string) string {
	if name == "Content-Length" {
		return string(fasthttp.AppendUint(nil, s.size))
	}
	return s.routed.Get(name, fallback...)
}

// checkForm refuses the fields of a form that are not understood.
func checkForm(fields map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		amz, isAmz := strings.CutPrefix(name, "x-amz-")
		if (isAmz || amz == "acl") && !harmless(amz, fields[name]) && amz != "website-redirect-location" {
			return notImplemented(name)
		}
	}
	return nil
}

// formFile is the content of a form upload.
type formFile struct {
	r    *bufio.Reader
	read int64
}

// sizeBound returns a size that the file does not exceed. It is exact for a file that fits into the buffer.
func (f *formFile) sizeBound(requestLength int) int64 {
	if start, err := f.r.Peek(f.r.Size()); err == io.EOF {
		return int64(len(start))
	}
	if requestLength < 0 {
		return maxPut + 1
	}
	return int64(requestLength)
}

// Read implements io.Reader.
func (f *formFile) Read(p []byte) (int, error) {
	n, err := f.r.Read(p)
	f.read += int64(n)
	if err != nil && err != io.EOF {
		err = s3err.GetAPIError(s3err.ErrIncompleteBody) // the gateway would report any other error as its own fault
	}
	return n, err
}

// Length implements utils.MpFileReader. It returns how many bytes have been read.
func (f *formFile) Length() int64 { return f.read }

// BufferedSize implements utils.MpFileReader. The size is not known before the file's end has been read.
func (f *formFile) BufferedSize() (int64, bool) { return 0, false }
