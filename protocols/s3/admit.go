package s3

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3err"
)

// The gateway ignores query parameters and headers that it does not know, so a request for an operation that
// it lacks would be carried out as a plain PUT or DELETE. The lists here say what is understood; the rest is refused.

// bucketConfigs are the sub-resources that the gateway routes for GET, PUT and DELETE of a bucket. It
// answers 501 for those that the backend lacks.
const bucketConfigs = "tagging ownershipControls policy cors analytics encryption intelligent-tiering inventory lifecycle " +
	"metrics replication publicAccessBlock website "

// bucketSettings are routed for GET and PUT only.
const bucketSettings = "acl versioning object-lock logging requestPayment notification accelerate "

const responseOverrides = "response-cache-control response-content-disposition response-content-encoding " +
	"response-content-language response-content-type response-expires "

// The query parameters that are understood, by method.
var (
	bucketParams = map[string][]string{
		http.MethodGet: strings.Fields(bucketConfigs + bucketSettings + "id location policyStatus uploads versions list-type prefix " +
			"delimiter marker max-keys encoding-type continuation-token start-after fetch-owner key-marker version-id-marker " +
			"upload-id-marker max-uploads max-buckets bucket-region " + jobsParam + " " + nodeParam + " " +
			"metadata allow-unordered"), // hints of MinIO's and Ceph's clients, which a plain listing satisfies
		http.MethodPut:    strings.Fields(bucketConfigs + bucketSettings),
		http.MethodDelete: strings.Fields(bucketConfigs),
		http.MethodPost:   {"delete", planParam},
	}
	objectParams = map[string][]string{
		http.MethodGet: strings.Fields(responseOverrides + "versionId partNumber tagging retention legal-hold acl attributes " +
			"uploadId max-parts part-number-marker encoding-type uploads versions"),
		http.MethodHead:   strings.Fields(responseOverrides + "versionId partNumber"),
		http.MethodPut:    strings.Fields("tagging retention legal-hold acl uploadId partNumber versionId"),
		http.MethodDelete: strings.Fields("tagging uploadId versionId"),
		http.MethodPost:   strings.Fields("restore select select-type uploadId uploads versionId"),
	}
	// paramsV2 are left in a request only if its signature is incomplete, or in a preflight request.
	paramsV2 = strings.Fields("AWSAccessKeyId Signature Expires")
)

// The names that are understood after "x-amz-". One that ends in "-" is a prefix.
var (
	// amzAnywhere may be headers, query parameters of a presigned URL, or fields of a form.
	amzAnywhere = strings.Fields("algorithm credential date expires signature signedheaders security-token content-sha256 " +
		"checksum- sdk-checksum-algorithm meta- user-agent api-version te request-payer " +
		"expected-bucket-owner source-expected-bucket-owner bypass-governance-retention")
	amzHeaders = strings.Fields("decoded-content-length trailer copy-source copy-source-range copy-source-if- " +
		"metadata-directive tagging-directive tagging website-redirect-location if-match- max-parts part-number-marker " +
		"object-attributes optional-object-attributes mp-object-size")
	amzBucketHeaders = strings.Fields("object-ownership")
	// ownerOnlyACLs grant nothing to others. Many clients send one with every upload.
	ownerOnlyACLs = strings.Fields("private bucket-owner-read bucket-owner-full-control")
	// refusedACLs are the canned ACLs of S3 that spokefs lacks.
	refusedACLs = strings.Fields("public-read-write aws-exec-read log-delivery-write")
)

func listed(list []string, name string) bool {
	return slices.ContainsFunc(list, func(s string) bool {
		return s == name || strings.HasSuffix(s, "-") && strings.HasPrefix(name, s)
	})
}

// harmless reports whether an x-amz- name and value, wherever they appear, ask for nothing that is not done.
func harmless(name, value string) bool {
	switch name {
	case "acl":
		return !slices.Contains(refusedACLs, value)
	case "storage-class":
		return value == "" || value == "STANDARD"
	case "bucket-object-lock-enabled":
		return strings.EqualFold(value, "false")
	case "object-lock-legal-hold":
		return value == "OFF"
	}
	return listed(amzAnywhere, name)
}

// unsupported returns the first query parameter or header of a request that is not understood, or "".
func unsupported(r *fasthttp.Request) string {
	method, query := string(r.Header.Method()), r.URI().QueryArgs()
	params, onBucket := objectParams[method], resourceOf(r).key == ""
	if onBucket {
		params = bucketParams[method]
	}
	subresource := false
	for k, v := range query.All() {
		name := string(k)
		switch amz, isAmz := strings.CutPrefix(strings.ToLower(name), "x-amz-"); {
		case isAmz && harmless(amz, string(v)):
		case !isAmz && (name == "" || strings.HasPrefix(name, "x-") || slices.Contains(paramsV2, name)): // S3 ignores x-
		case slices.Contains(params, name):
			subresource = subresource || name != "versionId"
		default:
			return name
		}
	}
	if method == http.MethodPut && query.Has("versionId") && !subresource {
		return "versionId"
	}
	reads := method == http.MethodGet || method == http.MethodHead
	writesObject := !onBucket && (method == http.MethodPut && !subresource || method == http.MethodPost && query.Has("uploadId"))
	deletesObject := !onBucket && method == http.MethodDelete && !subresource
	for k, v := range r.Header.All() {
		name, ok := strings.ToLower(string(k)), true
		switch amz, isAmz := strings.CutPrefix(name, "x-amz-"); {
		case isAmz:
			ok = harmless(amz, string(v)) || listed(amzHeaders, amz) || onBucket && listed(amzBucketHeaders, amz)
		case name == "if-match":
			ok = reads || writesObject || deletesObject
		case name == "if-none-match":
			ok = reads || writesObject
		case name == "if-modified-since", name == "if-unmodified-since", name == "content-range":
			ok = reads
		}
		if !ok {
			return name
		}
	}
	return ""
}

func notImplemented(what string) s3err.APIError {
	err := s3err.GetAPIError(s3err.ErrNotImplemented)
	err.Description = "spokefs does not implement " + url.QueryEscape(what) + " in this request."
	return err
}

// hasDocument reports whether a request's body is something other than an object's content.
func hasDocument(r *fasthttp.Request) bool {
	query := r.URI().QueryArgs()
	_, key, _ := strings.Cut(strings.Trim(string(r.URI().Path()), "/"), "/")
	if key == "" {
		return !r.Header.IsPost() || !isForm(query)
	}
	return !r.Header.IsPut() || slices.ContainsFunc([]string{"tagging", "retention", "legal-hold", "acl"}, query.Has)
}

// decodedModes are the streaming payload modes whose framing the gateway takes off.
var decodedModes = []string{
	"STREAMING-UNSIGNED-PAYLOAD-TRAILER", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
}

// hasUndecodedFraming reports whether a body is cut into chunks that the gateway would store as content. It decodes only
// some modes, and only if the request has a version 4 signature in its header.
func hasUndecodedFraming(r *fasthttp.Request) bool {
	mode := string(r.Header.Peek("X-Amz-Content-Sha256"))
	if slices.Contains(decodedModes, mode) {
		return !bytes.HasPrefix(r.Header.Peek("Authorization"), []byte("AWS4-")) && r.Header.IsPut()
	}
	length := string(r.Header.Peek("X-Amz-Decoded-Content-Length"))
	isShorter := length != "" && r.Header.ContentLength() >= 0 && length != strconv.Itoa(r.Header.ContentLength())
	return strings.HasPrefix(mode, "STREAMING-") || isShorter
}

// isUnsigned reports whether a request has no signature, in its header or its query.
func isUnsigned(r *fasthttp.Request) bool {
	query := r.URI().QueryArgs()
	return len(r.Header.Peek("Authorization")) == 0 && !query.Has("X-Amz-Signature") && !query.Has("Signature")
}

// admit refuses what is not understood.
func admit(r *fasthttp.Request) error {
	switch what := unsupported(r); {
	case what != "" && !r.Header.IsOptions():
		return notImplemented(what)
	case hasUndecodedFraming(r) && isUnsigned(r): // no policy or ACL lets everyone write
		return errDenied
	case hasUndecodedFraming(r):
		return notImplemented("x-amz-content-sha256:" + string(r.Header.Peek("X-Amz-Content-Sha256")))
	case r.Header.ContentLength() > maxDocument && hasDocument(r):
		return errDocumentTooLarge
	}
	return nil
}

// header returns a header that the gateway does not pass to its backend, or nil.
func header(ctx context.Context, name string) *string {
	if request, ok := ctx.(*fasthttp.RequestCtx); ok {
		return ptr(string(request.Request.Header.Peek(name)))
	}
	return nil
}

// userMetadata adds to the metadata of a request's headers what a presigned URL has in its query.
func userMetadata(ctx context.Context, m map[string]string) map[string]string {
	request, ok := ctx.(*fasthttp.RequestCtx)
	if !ok {
		return m
	}
	for k, v := range request.QueryArgs().All() {
		if name, ok := strings.CutPrefix(strings.ToLower(string(k)), "x-amz-meta-"); ok {
			if m == nil {
				m = map[string]string{}
			}
			m[name] = string(v)
		}
	}
	return m
}
