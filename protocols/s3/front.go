package s3

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3api/controllers"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
)

// front comes before the gateway's routes, and does what the gateway lacks: version 2 signatures, anonymous
// requests, form uploads, and the operations in routes.
type front struct {
	store     *store
	iam       *iam
	root      middlewares.RootUserConfig
	region    string
	gateway   *controllers.S3ApiController
	anonymous chan struct{} // has an element for each anonymous request in progress
}

// resource is what a request is about.
type resource struct {
	bucket, key, version string
	body                 []byte
	request              fiber.Ctx
}

func resourceOf(r *fasthttp.Request) resource {
	path, _ := url.PathUnescape(string(r.URI().PathOriginal())) // the gateway refuses a path that does not decode
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if strings.Trim(key, "/") == "" {
		key = ""
	}
	return resource{bucket: bucket, key: key}
}

// route is an operation that the front serves itself. A result other than []byte or jsonBody is sent as XML.
type route struct {
	method, param string
	onObject      bool
	serve         func(*store, context.Context, resource) (any, error)
}

var routes = []route{
	{http.MethodGet, "acl", true, (*store).getObjectACL},
	{http.MethodGet, "attributes", true, (*store).getAttributes},
	{http.MethodGet, "tagging", true, (*store).getTags},
	{http.MethodPost, "delete", false, (*store).deleteMany},
	{http.MethodPut, "acl", true, (*store).putObjectACL},
	{http.MethodGet, "acl", false, (*store).getBucketACL},
	{http.MethodPut, "acl", false, (*store).putBucketACL},
	{http.MethodGet, "lifecycle", false, (*store).getLifecycle},
	{http.MethodPut, "lifecycle", false, (*store).putLifecycle},
	{http.MethodDelete, "lifecycle", false, (*store).deleteLifecycle},
	{http.MethodGet, "publicAccessBlock", false, (*store).getPublicAccessBlock},
	{http.MethodPut, "publicAccessBlock", false, (*store).putPublicAccessBlock},
	{http.MethodDelete, "publicAccessBlock", false, (*store).deletePublicAccessBlock},
	{http.MethodGet, "policyStatus", false, (*store).getPolicyStatus},
	{http.MethodPost, planParam, false, readerRoute(plan.AskPlan)},
	{http.MethodGet, jobsParam, false, readerRoute(plan.AskJobs)},
	{http.MethodGet, nodeParam, false, readerRoute(plan.AskNode)},
}

// signedOnly are the query parameters of reads that no anonymous request can make.
var signedOnly = strings.Fields(bucketConfigs + bucketSettings + "policyStatus uploads uploadId retention legal-hold")

// handle is the middleware.
func (f *front) handle(c fiber.Ctx) error {
	request := c.Request()
	v2, isV2 := takeSignatureV2(request)
	if err := admit(request); err != nil {
		return refuse(c, err)
	}
	r := resourceOf(request)
	if isV2 {
		a, err := v2.verify(request, f.iam, time.Now())
		if err == nil {
			err = passBody(c, r)
		}
		if err != nil {
			f.applyCORS(routed{Ctx: c, bucket: r.bucket}) // so that a web page can read the error
			return refuse(c, err)
		}
		authenticated(c, a)
	}
	return f.dispatch(c, r, isV2 || utils.IsPresignedURLAuth(c) || c.Get("Authorization") != "")
}

// dispatch serves a request, or prepares it for the gateway's routes.
func (f *front) dispatch(c fiber.Ctx, r resource, signed bool) error {
	method, query := c.Method(), c.Request().URI().QueryArgs()
	switch {
	case !utils.IsValidBucketName(r.bucket):
		return c.Next()
	case method == http.MethodPost && r.key == "" && isForm(query):
		return f.upload(routed{Ctx: c, bucket: r.bucket})
	case !signed && !mayBeAnonymous(method, query, r):
		return c.Next() // the gateway refuses it
	case !signed:
		select {
		case f.anonymous <- struct{}{}:
			defer func() { <-f.anonymous }()
		default:
			return refuse(c, s3err.GetAPIError(s3err.ErrSlowDown))
		}
		// This takes it past the gateway's own access rules, so that store.authorize decides.
		utils.ContextKeyAuthenticated.Set(c, true)
		utils.ContextKeyPublicBucket.Set(c, true)
	}
	for _, x := range routes {
		if x.method == method && x.onObject == (r.key != "") && query.Has(x.param) {
			return f.serveRoute(routed{Ctx: c, bucket: r.bucket}, r, x)
		}
	}
	if method == http.MethodPut && r.key == "" && c.Get("X-Amz-Acl") != "" {
		// The gateway refuses most ACLs of a new bucket, so the header is taken from it once the signature is checked.
		if err := f.authenticate(c); err != nil {
			return refuse(c, err)
		}
		c.Locals(requestedACLKey{}, requestedACL(c.RequestCtx()))
		c.Request().Header.Del("X-Amz-Acl")
	}
	return c.Next()
}

// isForm reports whether a POST to a bucket is a form upload.
func isForm(query *fasthttp.Args) bool { return !query.Has("delete") && !query.Has(planParam) }

// mayBeAnonymous reports whether a request is of a kind that a policy or an ACL can allow to everyone.
func mayBeAnonymous(method string, query *fasthttp.Args, r resource) bool {
	return (method == http.MethodGet || method == http.MethodHead) &&
		!slices.ContainsFunc(signedOnly, func(p string) bool { return query.Has(p) && (p != "tagging" || r.key == "") })
}

func (f *front) serveRoute(c routed, r resource, x route) error {
	return f.respond(c, func(c fiber.Ctx) (*controllers.Response, error) {
		out := &controllers.Response{MetaOpts: &controllers.MetaOptions{}}
		if x.method == http.MethodDelete {
			out.MetaOpts.Status = http.StatusNoContent
		}
		if r.version, r.request = c.Query("versionId"), c; x.method != http.MethodGet {
			r.body = c.BodyRaw()
		}
		if isPast(r.version) {
			out.Headers = map[string]*string{"x-amz-version-id": new(percentEncode(r.version))}
		}
		var err error
		if out.Data, err = x.serve(f.store, c.RequestCtx(), r); out.Data != nil {
			c.Response().Header.SetContentType(fiber.MIMEApplicationXML)
		}
		if text, ok := out.Data.(jsonBody); ok {
			out.Data = []byte(text)
			c.Response().Header.SetContentType(fiber.MIMEApplicationJSON)
		}
		return out, err
	}, f.authenticate, readDocument, middlewares.ParseAcl(f.store))
}

// respond runs steps and then a controller, as a route of the gateway does.
func (f *front) respond(c routed, controller controllers.Controller, steps ...fiber.Handler) error {
	utils.ContextKeyRootAccessKey.Set(c, f.root.Access)
	utils.ContextKeyIsRoot.Set(c, false)
	return controllers.ProcessHandlers(controller, "", &controllers.Services{}, append([]fiber.Handler{f.applyCORS}, steps...)...)(c)
}

func (f *front) applyCORS(c fiber.Ctx) error {
	return middlewares.ApplyBucketCORS(f.store, middlewares.BucketFromPath, "")(c)
}

// routed stands in for a request that the gateway's router has matched.
type routed struct {
	fiber.Ctx
	bucket  string
	request *fasthttp.Request // if not nil, it replaces the real one
}

// Params implements fiber.Ctx for the only parameter that is asked for, the bucket.
func (r routed) Params(string, ...string) string { return r.bucket }

// Request implements fiber.Ctx.
func (r routed) Request() *fasthttp.Request {
	if r.request != nil {
		return r.request
	}
	return r.Ctx.Request()
}

// authenticate checks the version 4 signature of a request whose body is a document, unless it is known already.
func (f *front) authenticate(c fiber.Ctx) error {
	if utils.ContextKeyAuthenticated.IsSet(c) {
		return nil
	}
	if !signedPathKey.IsSet(c) {
		path, _ := url.PathUnescape(string(c.Request().URI().PathOriginal())) // resourceOf has decoded it
		signedPathKey.Set(c, path)
	}
	if err := middlewares.VerifyPresignedV4Signature(f.root, f.iam, f.region, false)(c); err != nil {
		return err
	}
	if err := middlewares.VerifyV4Signature(f.root, f.iam, f.region, false, true, false)(c); err != nil {
		return err
	}
	authenticated(c, account(c.RequestCtx()))
	return nil
}

// accountKey is the user value with an account that the front has authenticated.
type accountKey struct{}

func authenticated(c fiber.Ctx, a auth.Account) {
	c.Locals(accountKey{}, a)
	utils.ContextKeyAccount.Set(c, a)
	utils.ContextKeyAuthenticated.Set(c, true)
}

// keepAccounts makes each of the gateway's routes begin by restoring the account that the front has authenticated.
// The gateway clears it after the last middleware that can be added.
func keepAccounts(app *fiber.App) {
	restore := func(c fiber.Ctx) error {
		if a := c.Locals(accountKey{}); a != nil {
			utils.ContextKeyAccount.Set(c, a)
		}
		return c.Next()
	}
	for _, routes := range app.Stack() {
		for _, r := range routes {
			r.Handlers = append([]fiber.Handler{restore}, r.Handlers...)
		}
	}
}

// maxPut is the size of the largest single upload, in bytes.
const maxPut = 5 << 30

// passBody hands the body of an upload to the gateway, as its own check of a signature would.
func passBody(c fiber.Ctx, r resource) error {
	request := c.Request()
	switch size := int64(request.Header.ContentLength()); {
	case c.Get("X-Amz-Decoded-Content-Length") != "", c.Get("X-Amz-Trailer") != "", c.Get("X-Amz-Security-Token") != "":
		return outsideSubset("requests with a version 2 signature", "chunked bodies and session tokens")
	case !request.Header.IsPut() || r.key == "":
	case size == -1 || c.Get("Content-Length") == "" && c.Get("X-Amz-Copy-Source") == "":
		return s3err.GetAPIError(s3err.ErrMissingContentLength)
	case size > maxPut:
		return s3err.GetEntityTooLargeErr(size, maxPut)
	default:
		utils.ContextKeyBodyReader.Set(c, requestBody(c))
	}
	return nil
}

// refuse answers with an error.
func refuse(c fiber.Ctx, err error) error {
	return controllers.ProcessController(c, func(fiber.Ctx) (*controllers.Response, error) {
		return &controllers.Response{}, err
	}, "", &controllers.Services{})
}

// signedPathKey is where the gateway looks for the decoded path that a client has signed, if that is not the path
// of the request.
const signedPathKey = utils.ContextKey("original-uri-path")

// bucketOfHost returns the bucket that a Host header names below the domain, or "".
func bucketOfHost(host, domain string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	bucket, rest, _ := strings.Cut(strings.TrimSuffix(strings.ToLower(host), "."), ".")
	if !strings.EqualFold(rest, domain) || strings.ContainsAny(bucket, "/%") {
		return ""
	}
	return bucket
}

// withVirtualHosts moves a bucket's name from the Host header into the path, before anything else reads the path.
func withVirtualHosts(domain string, next fasthttp.RequestHandler) fasthttp.RequestHandler {
	return func(request *fasthttp.RequestCtx) {
		if bucket := bucketOfHost(string(request.Request.Header.Host()), domain); bucket != "" {
			path := string(request.URI().PathOriginal())
			signed, _ := url.PathUnescape(path)
			request.SetUserValue(string(signedPathKey), signed)
			if path == "/" {
				path = ""
			}
			request.URI().SetPath("/" + bucket + path)
		}
		next(request)
	}
}

// queryValue returns a query parameter whose name may be in any case.
func queryValue(query *fasthttp.Args, name string) string {
	for k, v := range query.All() {
		if strings.EqualFold(string(k), name) {
			return string(v)
		}
	}
	return ""
}
