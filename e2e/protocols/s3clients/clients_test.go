package s3clients

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestClients(t *testing.T) {
	s := openSite(t, "basic")
	must(t, s.Hub.Admin.Write(t.Context(), "main", "/labels.csv", strings.NewReader("old")))
	s.command(t, "snapshot", "create", "main", "monday")
	must(t, s.Hub.Admin.Write(t.Context(), "main", "/labels.csv", strings.NewReader("new")))
	keys := []string{s.newKey(t, "--ttl", "2s"), s.newKey(t, "--read-only"), s.newKey(t, "--prefix", "a/team", "--ttl", "1h")}

	t.Run("boto3", func(t *testing.T) {
		s.run(t, "python", append([]string{"testdata/test_boto3.py", "first"}, keys...)...)
		if got := s.file(t, "/signed/a b+ü.txt"); got != "presigned" {
			t.Errorf("the file has %q", got)
		}
	})
	t.Run("rclone", s.rclone)
	t.Run("s5cmd", s.s5cmd)
	t.Run("an upload that is cut off", s.cutUpload)
	t.Run("settings survive restarts", func(t *testing.T) {
		must(t, errors.Join(s.spoke.Stop(), s.Hub.Stop()))
		must(t, s.Hub.Start(t.Context()))
		must(t, s.spoke.Start(t.Context()))
		s.run(t, "python", "testdata/test_boto3.py", "restarted")
	})
	t.Run("a renewed certificate is served", func(t *testing.T) {
		s.writeCertificate(t, 2)
		harness.Eventually(t, "the new certificate", func() error {
			c, err := s.dial()
			if err != nil {
				return err
			}
			return c.Close()
		})
	})
}

func TestDataLibraries(t *testing.T) {
	harness.OnlyByTarget(t, "s3-clients", "it needs a large download")
	s := openSite(t, "data")
	s.run(t, "python", "testdata/test_data.py", s.newKey(t, "--prefix", "lab/team"))
	if got := s.file(t, "/arrow/part=1/part-0.parquet"); !strings.HasPrefix(got, "PAR1") {
		t.Errorf("the file starts with %.8q", got)
	}
}

// tree writes some files, one of them large enough for a multipart upload, and returns their directory.
func tree(t *testing.T) (dir string, files map[string][]byte) {
	dir, files = t.TempDir(), map[string][]byte{"empty": {}, "a b/ü+&.txt": []byte("text"), "d/e/large": make([]byte, 6<<20)}
	rand.Read(files["d/e/large"])
	for name, data := range files {
		path := filepath.Join(dir, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644)))
	}
	return dir, files
}

// sameFiles checks that a directory of the portal and a local copy of it have the files.
func (s *site) sameFiles(t *testing.T, files map[string][]byte, remote, local string) {
	t.Helper()
	for name, want := range files {
		got, err := os.ReadFile(filepath.Join(local, name))
		if err != nil || !bytes.Equal(got, want) || s.file(t, remote+"/"+name) != string(want) {
			t.Errorf("%s differs: %v", name, err)
		}
	}
}

func (s *site) rclone(t *testing.T) {
	dir, files := tree(t)
	back := t.TempDir()
	s.run(t, "rclone", "sync", dir, "lab:main/rclone", "--s3-upload-cutoff", "5M")
	s.run(t, "rclone", "check", dir, "lab:main/rclone")
	s.run(t, "rclone", "move", "lab:main/rclone", "lab:main/moved")
	s.run(t, "rclone", "copy", "lab:main/moved", back)
	s.sameFiles(t, files, "/moved", back)
	s.run(t, "rclone", "delete", "lab:main/moved")
	listing := s.run(t, "rclone", "lsf", "--s3-versions", "lab:main")
	if strings.Count(listing, "labels") != 2 || strings.Contains(listing, "moved") || strings.Contains(listing, "rclone") {
		t.Errorf("want two versions of labels.csv and none of the copies:\n%s", listing)
	}
}

func (s *site) s5cmd(t *testing.T) {
	dir, files := tree(t)
	back := t.TempDir()
	s.run(t, "s5cmd", "cp", "--part-size", "5", dir+"/", "s3://main/s5cmd/")
	s.run(t, "s5cmd", "mv", "s3://main/s5cmd/*", "s3://main/s5moved/")
	s.run(t, "s5cmd", "sync", "s3://main/s5moved/*", back+"/")
	s.sameFiles(t, files, "/s5moved", back)
	s.run(t, "s5cmd", "rm", "s3://main/s5moved/*")
	if listing := s.run(t, "s5cmd", "ls", "s3://main/"); strings.Contains(listing, "s5") {
		t.Errorf("copies are left:\n%s", listing)
	}
	if got := s.run(t, "s5cmd", "cat", "--version-id", "snapshot.monday", "s3://main/labels.csv"); got != "old" {
		t.Errorf("the version has %q", got)
	}
}

// cutUpload ends a TLS session properly in the middle of a body, which must not pass for the end of the body.
func (s *site) cutUpload(t *testing.T) {
	presigner := s3.NewPresignClient(harness.S3(s.spoke.Endpoint("s3"), s.Key.Access, s.Key.Secret))
	signed, err := presigner.PresignPutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("main"), Key: aws.String("labels.csv")})
	must(t, err)
	u, err := url.Parse(signed.URL)
	must(t, err)
	c, err := s.dial()
	must(t, err)
	defer c.Close()
	fmt.Fprintf(c, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: 200000\r\n\r\n%s", u.RequestURI(), u.Host, make([]byte, 100_000))
	must(t, c.CloseWrite())
	answer, _ := io.ReadAll(c) // the server may reset the connection
	if got := s.file(t, "/labels.csv"); got != "new" || bytes.Contains(answer, []byte("AccessDenied")) {
		t.Errorf("the file has %d bytes after the answer %s", len(got), answer)
	}
}
