package trainbench

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// s3Target returns the target for an S3 bucket, read with the AWS SDK.
func s3Target(name, endpoint, bucket, access, secret string) Target {
	return Target{Name: name, Connect: func() (Client, error) {
		return s3Client{bucket: bucket, api: s3.New(s3.Options{
			BaseEndpoint: &endpoint, Region: "us-east-1", UsePathStyle: true,
			Credentials: credentials.NewStaticCredentialsProvider(access, secret, ""),
			HTTPClient:  awshttp.NewBuildableClient(),
			// The reader checks every byte itself.
			ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
		})}, nil
	}}
}

type s3Client struct {
	api    *s3.Client
	bucket string
}

func (s3Client) Close() error { return nil }

func (c s3Client) List(ctx context.Context, dir string) (files, dirs []string, err error) {
	pages := s3.NewListObjectsV2Paginator(c.api, &s3.ListObjectsV2Input{Bucket: &c.bucket, Prefix: new(dir + "/"), Delimiter: new("/")})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, nil, err
		}
		for _, object := range page.Contents {
			if key := aws.ToString(object.Key); !strings.HasSuffix(key, "/") {
				files = append(files, path.Base(key))
			}
		}
		for _, p := range page.CommonPrefixes {
			dirs = append(dirs, path.Base(aws.ToString(p.Prefix)))
		}
	}
	return files, dirs, nil
}

// Open streams a sequential file with one GET, and reads any other with one ranged GET per read.
func (c s3Client) Open(ctx context.Context, name string, sequential bool) (Handle, error) {
	if !sequential {
		return s3Ranges{ctx, c, name}, nil
	}
	got, err := c.api.GetObject(ctx, &s3.GetObjectInput{Bucket: &c.bucket, Key: &name})
	if err != nil {
		return nil, err
	}
	return s3Stream{got.Body}, nil
}

type s3Stream struct{ io.ReadCloser }

func (s s3Stream) ReadAt(p []byte, _ int64) (int, error) { return readFull(s, p) }

type s3Ranges struct {
	ctx    context.Context
	client s3Client
	key    string
}

func (s3Ranges) Close() error { return nil }

func (s s3Ranges) ReadAt(p []byte, off int64) (int, error) {
	got, err := s.client.api.GetObject(s.ctx, &s3.GetObjectInput{
		Bucket: &s.client.bucket, Key: &s.key, Range: new(fmt.Sprintf("bytes=%d-%d", off, off+int64(len(p))-1)),
	})
	if err != nil {
		return 0, err
	}
	defer got.Body.Close()
	return readFull(got.Body, p)
}

// readFull is io.ReadFull, but reports a short read as io.EOF, as io.ReaderAt does.
func readFull(r io.Reader, p []byte) (int, error) {
	n, err := io.ReadFull(r, p)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}
