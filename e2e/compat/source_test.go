package compat

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// sourceBucket answers reads and listings as S3 does for the imported bucket "source". It maps keys to contents.
type sourceBucket map[string][]byte

// serveObjects serves a directory's files as that bucket, and returns the endpoint.
func serveObjects(t *testing.T, dir string) string {
	bucket, files := sourceBucket{}, os.DirFS(dir)
	must(t, fs.WalkDir(files, ".", func(key string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			bucket[key], err = fs.ReadFile(files, key)
		}
		return err
	}))
	server := httptest.NewServer(bucket)
	t.Cleanup(server.Close)
	return server.URL
}

func (b sourceBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if query := r.URL.Query(); query.Has("list-type") {
		b.list(w, query.Get("prefix"), query.Get("start-after"))
		return
	}
	content, ok := b[strings.TrimPrefix(r.URL.Path, "/source/")]
	if !ok {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("ETag", etag(content))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

func (b sourceBucket) list(w http.ResponseWriter, prefix, after string) {
	fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated>")
	for _, key := range slices.Sorted(maps.Keys(b)) {
		if strings.HasPrefix(key, prefix) && key > after {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><ETag>%s</ETag><Size>%d</Size></Contents>", key, etag(b[key]), len(b[key]))
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func etag(content []byte) string { return fmt.Sprintf(`"%x"`, md5.Sum(content)) }
