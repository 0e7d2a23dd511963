package storage

import "strings"

// Location is a place in a cloud's object store.
type Location struct {
	Kind   string // "s3", "gcs" or "azure"
	Bucket string // in Azure, the container
	Prefix string
}

// LocationForms lists what ParseLocation accepts, for messages.
const LocationForms = "s3://BUCKET, gs://BUCKET or az://CONTAINER, optionally with /PREFIX"

var schemes = map[string]string{"s3": "s3", "gcs": "gs", "azure": "az"} // by kind

// ParseLocation parses a URL such as gs://bucket/prefix.
func ParseLocation(url string) (l Location, ok bool) {
	scheme, rest, _ := strings.Cut(url, "://")
	l.Bucket, l.Prefix, _ = strings.Cut(rest, "/")
	for kind, s := range schemes {
		if strings.EqualFold(scheme, s) {
			l.Kind = kind
		}
	}
	return l, l.Kind != "" && l.Bucket != ""
}

// String returns the URL.
func (l Location) String() string { return schemes[l.Kind] + "://" + l.Bucket + "/" + l.Prefix }

// SourceName returns the name under which imports record the bucket: its bare name in S3, and its URL elsewhere.
func (l Location) SourceName() string {
	if l.Kind == "s3" {
		return l.Bucket
	}
	return schemes[l.Kind] + "://" + l.Bucket
}

// SourceLocation is the inverse of Location.SourceName.
func SourceLocation(name, prefix string) Location {
	l, ok := ParseLocation(name)
	if !ok {
		l = Location{Kind: "s3", Bucket: name}
	}
	l.Prefix = prefix
	return l
}
