package setup

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/spokefs/spokefs/storage"
)

// advised has a text of its own, and still matches its cause.
type advised struct {
	text  string
	cause error
}

func (a advised) Error() string { return a.text }
func (a advised) Unwrap() error { return a.cause }

// s3Refusal is an error response of an S3 server.
type s3Refusal interface {
	error
	ErrorMessage() string
}

// adviseOnBucket gives the usual mistakes of a set-up one line with the cause and the remedy. It returns other errors as they are.
func adviseOnBucket(err error) error {
	advise := func(format string, args ...any) error { return advised{fmt.Sprintf(format, args...), err} }
	if e, ok := errors.AsType[s3Refusal](err); ok && errors.Is(err, storage.ErrDenied) {
		return advise("the store refuses these credentials (%.300q): check the key, its secret, "+
			"its right to list, read and write the bucket, and this machine's clock", e.ErrorMessage())
	}
	if e, ok := errors.AsType[awsconfig.SharedConfigProfileNotExistError](err); ok {
		return advise("the AWS profile %q does not exist: correct AWS_PROFILE, or run 'aws configure'", e.Profile)
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return advise("the store's certificate is from an unknown authority: " +
			"name a file with it in SSL_CERT_FILE, or for S3 in AWS_CA_BUNDLE")
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return advise("the store answers without TLS: check the port of --endpoint, or begin it with http://")
	}
	if e, ok := errors.AsType[*net.OpError](err); ok && !errors.Is(err, storage.ErrNoCredentials) {
		return advise("cannot reach the store (%v): check --endpoint, --region and HTTPS_PROXY", e)
	}
	return err
}
