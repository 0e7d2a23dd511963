package s3

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"maps"
	"net/http"
	"net/mail"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
)

// boto3 presigns URLs and forms with signature version 2 in us-east-1 and the other old regions, unless it is told
// otherwise. The gateway knows only version 4.

// maxClockSkew is how far the date of a signed request may be from this node's clock.
const maxClockSkew = 15 * time.Minute

// signedParams are the query parameters that a version 2 signature covers. Those that came to S3 later are included
// although clients do not sign them: otherwise adding one would turn a presigned URL into another operation.
var signedParams = slices.Sorted(strings.FieldsSeq(bucketConfigs + bucketSettings + responseOverrides +
	"location policyStatus uploads uploadId partNumber versions versionId " +
	"delete restore select select-type retention legal-hold attributes"))

// signatureV2 is the signature of a request, in its query or its Authorization header.
type signatureV2 struct {
	access, signature string
	presigned         bool
	expires           string // of a presigned URL, in seconds since 1970
}

// takeSignatureV2 returns the version 2 signature of a request, if it has one. A presigned URL loses its signature,
// and the headers that it carries in its query become headers.
func takeSignatureV2(r *fasthttp.Request) (s signatureV2, ok bool) {
	if credentials, ok := bytes.CutPrefix(r.Header.Peek("Authorization"), []byte("AWS ")); ok {
		s.access, s.signature, _ = strings.Cut(string(credentials), ":")
		return s, true
	}
	query := r.URI().QueryArgs()
	if !query.Has("AWSAccessKeyId") || query.Has("X-Amz-Signature") || r.Header.IsOptions() {
		return s, false
	}
	s = signatureV2{string(query.Peek("AWSAccessKeyId")), string(query.Peek("Signature")), true, string(query.Peek("Expires"))}
	taken := []string{"AWSAccessKeyId", "Signature", "Expires"}
	for k, v := range query.All() {
		if name := strings.ToLower(string(k)); strings.HasPrefix(name, "x-amz-") || name == "content-type" || name == "content-md5" {
			r.Header.Set(name, string(v))
			taken = append(taken, string(k))
		}
	}
	for _, name := range taken {
		query.Del(name)
	}
	return s, true
}

func signV2(secret, text string) string {
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// checkV2 returns the account of an access key, if signature is that of one of the texts.
func (i *iam) checkV2(access, signature string, texts ...string) (auth.Account, error) {
	a, err := i.GetUserAccount(access)
	if err == auth.ErrNoSuchUser {
		return a, s3err.GetInvalidAccessKeyIdErr(access)
	}
	if err == nil &&
		!slices.ContainsFunc(texts, func(text string) bool { return hmac.Equal([]byte(signV2(a.Secret, text)), []byte(signature)) }) {
		return auth.Account{}, s3err.GetSignatureDoesNotMatchErr(access, texts[0], signature, "", "", "")
	}
	return a, err
}

// verify returns the account that has signed a request.
func (s signatureV2) verify(r *fasthttp.Request, accounts *iam, now time.Time) (auth.Account, error) {
	if s.access == "" || s.signature == "" {
		return auth.Account{}, invalidArgument("A version 2 signature needs an access key ID and the signature.")
	}
	date, err := s.checkTime(&r.Header, now)
	if err != nil {
		return auth.Account{}, err
	}
	head := strings.Join([]string{
		string(r.Header.Method()), string(r.Header.Peek("Content-Md5")), string(r.Header.Peek("Content-Type")), date, "",
	}, "\n")
	head += canonicalHeaders(&r.Header)
	path, params := string(r.URI().PathOriginal()), canonicalParams(r.URI().QueryArgs())
	texts := []string{head + path + params}
	if bucket := strings.Trim(path, "/"); bucket != "" && !strings.Contains(bucket, "/") { // clients differ in the last slash
		texts = append(texts, head+"/"+bucket+params, head+"/"+bucket+"/"+params)
	}
	return accounts.checkV2(s.access, s.signature, texts...)
}

// checkTime checks that the signature is current, and returns the date as it is signed.
func (s signatureV2) checkTime(h *fasthttp.RequestHeader, now time.Time) (string, error) {
	if s.presigned {
		if end, err := strconv.ParseInt(s.expires, 10, 64); err != nil || now.Unix() > end {
			return "", s3err.APIError{Code: "AccessDenied", Description: "Request has expired", HTTPStatusCode: http.StatusForbidden}
		}
		return s.expires, nil
	}
	signed := string(h.Peek("Date"))
	date := signed
	if amz := h.Peek("X-Amz-Date"); amz != nil {
		signed, date = "", string(amz)
	}
	t, err := mail.ParseDate(date)
	switch {
	case err != nil || t.Unix() < 0:
		return "", s3err.GetAPIError(s3err.ErrMissingDateHeader)
	case now.Sub(t).Abs() > maxClockSkew:
		return "", s3err.APIError{Code: "RequestTimeTooSkewed", HTTPStatusCode: http.StatusForbidden,
			Description: "The request's date is more than 15 minutes from the server's clock."}
	}
	return signed, nil
}

func canonicalHeaders(h *fasthttp.RequestHeader) string {
	values := map[string][]string{}
	for k, v := range h.All() {
		if name := strings.ToLower(string(k)); strings.HasPrefix(name, "x-amz-") {
			values[name] = append(values[name], strings.TrimSpace(string(v)))
		}
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(values)) {
		b.WriteString(name + ":" + strings.Join(values[name], ",") + "\n")
	}
	return b.String()
}

func canonicalParams(query *fasthttp.Args) string {
	var params []string
	for _, name := range signedParams {
		for _, value := range query.PeekMulti(name) {
			if len(value) == 0 {
				params = append(params, name)
			} else {
				params = append(params, name+"="+string(value))
			}
		}
	}
	if params == nil {
		return ""
	}
	return "?" + strings.Join(params, "&")
}
