package s3_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/s3"
	"github.com/spokefs/spokefs/storage/storagetest"
)

func bucketAt(t *testing.T, url string) *s3.Bucket {
	b, err := s3.New(t.Context(), s3.Config{Endpoint: url, Bucket: "data", AccessKey: "a", Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func listing(head string, keys ...string) string {
	for _, key := range keys {
		head += "<Contents><Key>" + key + "</Key><Size>1</Size></Contents>"
	}
	return `<?xml version="1.0" encoding="UTF-8"?><ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Name>data</Name>` +
		head + "</ListBucketResult>"
}

func TestOnlyAWholeListingIsBelieved(t *testing.T) {
	const last, truncated = "<IsTruncated>false</IsTruncated>", "<IsTruncated>true</IsTruncated>"
	storagetest.Listings(t, storagetest.Replies{
		ContentType: "application/xml",
		Whole: map[string]string{
			listing(last): "", listing(""): "", listing(last, "a", "b"): "a b",
			listing(last+"<NextContinuationToken></NextContinuationToken>", "a"): "a",
		},
		Cut: []string{
			listing(truncated), listing(truncated+"<NextMarker>a</NextMarker>", "a"),
			listing(truncated + "<NextContinuationToken>same</NextContinuationToken>"),
			listing("", "a"), // from a store that ignores start-after
			"<ListBucketResult/>", "<ListAllMyBucketsResult><Buckets><Bucket><Name>data</Name></Bucket></Buckets></ListAllMyBucketsResult>",
		},
	}, func(url string) (storage.Bucket, storage.Source) {
		b := bucketAt(t, url)
		return b, b.Source()
	})
}

func TestAStoreThatOmitsIsTruncatedIsAskedUntilItListsNothing(t *testing.T) {
	all := []string{"a", "b", "c"}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest := all[slices.Index(all, r.FormValue("start-after"))+1:]
		fmt.Fprint(w, listing("", rest[:min(2, len(rest))]...))
	}))
	defer server.Close()
	var got []string
	for o, err := range bucketAt(t, server.URL).List(t.Context(), "", "") {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, o.Key)
	}
	if !slices.Equal(got, all) {
		t.Errorf("it lists %q", got)
	}
}
