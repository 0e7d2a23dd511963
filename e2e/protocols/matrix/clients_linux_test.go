package matrix

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/willscott/go-nfs-client/nfs"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/nfsclient"
)

// client uses one portal as the test's user. Its paths are relative to the portal's root.
type client = harness.Transfer

type info = harness.TransferInfo

// inPortal makes a client of one whose paths begin with the portal.
type inPortal struct {
	all    harness.Transfer
	portal string
}

func (c inPortal) at(p string) string                 { return c.portal + "/" + p }
func (c inPortal) Put(p string, content []byte) error { return c.all.Put(c.at(p), content) }
func (c inPortal) Get(p string) ([]byte, error)       { return c.all.Get(c.at(p)) }
func (c inPortal) Stat(p string) (info, error)        { return c.all.Stat(c.at(p)) }
func (c inPortal) List(p string) ([]string, error)    { return c.all.List(c.at(p)) }
func (c inPortal) Mkdir(p string) error               { return c.all.Mkdir(c.at(p)) }
func (c inPortal) Rename(from, to string) error       { return c.all.Rename(c.at(from), c.at(to)) }
func (c inPortal) Remove(p string) error              { return c.all.Remove(c.at(p)) }

type fuseClient struct{ *os.Root }

// asUser runs f on a thread that uses files as the test's user, and that ends with it.
func asUser(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if err := errors.Join(syscall.Setfsgid(gid), syscall.Setfsuid(uid)); err != nil {
			result <- err
			return
		}
		err := f()
		syscall.Setfsuid(0) // the main thread cannot end
		syscall.Setfsgid(0)
		result <- err
	}()
	return <-result
}

func (c fuseClient) Put(p string, content []byte) error {
	return asUser(func() error { return c.WriteFile(p, content, 0o644) })
}

func (c fuseClient) Get(p string) (content []byte, err error) {
	err = asUser(func() error { content, err = c.ReadFile(p); return err })
	return content, err
}

func (c fuseClient) Stat(p string) (info, error) {
	i, err := c.Root.Stat(p)
	if err != nil {
		return info{}, err
	}
	st := i.Sys().(*syscall.Stat_t)
	return info{Size: i.Size(), ModTime: i.ModTime(), IsDir: i.IsDir(), UID: int(st.Uid), GID: int(st.Gid)}, nil
}

func (c fuseClient) List(p string) (names []string, err error) {
	entries, err := fs.ReadDir(c.FS(), p)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (c fuseClient) Mkdir(p string) error {
	return asUser(func() error { return c.Root.Mkdir(p, 0o755) })
}
func (c fuseClient) Remove(p string) error { return asUser(func() error { return c.Root.Remove(p) }) }
func (c fuseClient) Rename(from, to string) error {
	return asUser(func() error { return c.Root.Rename(from, to) })
}

type nfsClient struct{ *nfsclient.Client }

func (c nfsClient) Put(p string, content []byte) error { return c.Write(p, bytes.NewReader(content)) }

func (c nfsClient) Get(p string) ([]byte, error) {
	var b bytes.Buffer
	err := c.Read(p, &b)
	return b.Bytes(), err
}

func (c nfsClient) Stat(p string) (info, error) {
	i, _, err := c.FS().Lookup(p)
	if err != nil {
		return info{}, err
	}
	a := i.(*nfs.Fattr)
	return info{Size: a.Size(), ModTime: a.ModTime(), IsDir: a.IsDir(), UID: int(a.UID), GID: int(a.GID)}, nil
}

func (c nfsClient) List(p string) (names []string, err error) {
	entries, err := c.Client.List(p)
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names, err
}

type s3Client struct {
	*s3.Client
	ctx    context.Context
	bucket *string
}

func (c s3Client) Put(p string, content []byte) error {
	_, err := c.PutObject(c.ctx, &s3.PutObjectInput{Bucket: c.bucket, Key: &p, Body: bytes.NewReader(content)})
	return err
}

func (c s3Client) Get(p string) ([]byte, error) {
	o, err := c.GetObject(c.ctx, &s3.GetObjectInput{Bucket: c.bucket, Key: &p})
	if err != nil {
		return nil, err
	}
	defer o.Body.Close()
	return io.ReadAll(o.Body)
}

func (c s3Client) Stat(p string) (info, error) {
	o, err := c.HeadObject(c.ctx, &s3.HeadObjectInput{Bucket: c.bucket, Key: &p})
	if err != nil {
		return info{}, err
	}
	return info{Size: *o.ContentLength, ModTime: *o.LastModified, UID: -1, GID: -1}, nil
}

func (c s3Client) List(p string) (names []string, err error) {
	page, err := c.ListObjectsV2(c.ctx, &s3.ListObjectsV2Input{Bucket: c.bucket, Prefix: new(p + "/"), Delimiter: new("/")})
	if err != nil {
		return nil, err
	}
	for _, o := range page.Contents {
		if *o.Key != p+"/" {
			names = append(names, path.Base(*o.Key))
		}
	}
	for _, dir := range page.CommonPrefixes {
		names = append(names, path.Base(*dir.Prefix))
	}
	return names, nil
}

func (c s3Client) Mkdir(p string) error { return c.Put(p+"/", nil) }

// Rename is a copy and a delete, as it is for every S3 client.
func (c s3Client) Rename(from, to string) error {
	source := *c.bucket + "/" + strings.ReplaceAll(url.QueryEscape(from), "+", "%20")
	if _, err := c.CopyObject(c.ctx, &s3.CopyObjectInput{Bucket: c.bucket, Key: &to, CopySource: &source}); err != nil {
		return err
	}
	return c.Remove(from)
}

func (c s3Client) Remove(p string) error {
	_, err := c.DeleteObject(c.ctx, &s3.DeleteObjectInput{Bucket: c.bucket, Key: &p})
	return err
}

type smbClient struct {
	harness.SMBClient
	ctx   context.Context
	share string
}

func (c smbClient) do(format string, args ...any) error {
	_, err := c.Run(c.ctx, c.share, fmt.Sprintf(format, args...))
	return err
}

func (c smbClient) Put(p string, content []byte) error {
	return errors.Join(os.WriteFile(filepath.Join(c.Dir, "sent"), content, 0o600), c.do(`put sent "%s"`, p))
}

func (c smbClient) Get(p string) ([]byte, error) {
	if err := c.do(`get "%s" received`, p); err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(c.Dir, "received"))
}

// listed matches a line of smbclient's ls: name, attributes, size and time.
var listed = regexp.MustCompile(`(?m)^  (.*?) +([A-Z]+) +(\d+)  (\w{3} \w{3} .\d \S+ \d{4})$`)

func (c smbClient) ls(pattern string) ([][]string, error) {
	out, err := c.Run(c.ctx, c.share, `ls "`+pattern+`"`)
	return listed.FindAllStringSubmatch(out, -1), err
}

func (c smbClient) Stat(p string) (info, error) {
	lines, err := c.ls(p)
	if err != nil || len(lines) != 1 {
		return info{}, fmt.Errorf("%d entries: %v", len(lines), err)
	}
	size, _ := strconv.ParseInt(lines[0][3], 10, 64)
	changed, err := time.Parse(time.ANSIC, lines[0][4])
	return info{Size: size, ModTime: changed, IsDir: strings.Contains(lines[0][2], "D"), UID: -1, GID: -1}, err
}

func (c smbClient) List(p string) (names []string, err error) {
	lines, err := c.ls(p + "/*")
	for _, line := range lines {
		if line[1] != "." && line[1] != ".." {
			names = append(names, line[1])
		}
	}
	return names, err
}

func (c smbClient) Mkdir(p string) error         { return c.do(`mkdir "%s"`, p) }
func (c smbClient) Rename(from, to string) error { return c.do(`rename "%s" "%s" -f`, from, to) }
func (c smbClient) Remove(p string) error        { return c.do(`del "%s"`, p) }
