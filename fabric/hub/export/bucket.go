package export

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// Limits that all three clouds allow.
const (
	maxKey    = 1024
	maxObject = 5 << 40
	maxParts  = 10_000
)

const (
	partsAtOnce = 8 // of one object
	abortTime   = 5 * time.Second
)

// bucket is a Target below a prefix of a bucket.
type bucket struct {
	store plain.Store
	at    storage.Location
	owner Owner
}

// NewBucket returns the target at a location, whose prefix is empty or ends in a slash.
func NewBucket(store plain.Store, at storage.Location, owner Owner) Target {
	return &bucket{store, at, owner}
}

func (*bucket) sync() error { return nil }

// Close implements Target.
func (*bucket) Close() error { return nil }

func (b *bucket) key(path string, a *fabric.Attr) (string, error) {
	if a.Type == fabric.TypeSymlink {
		path += namespace.LinkSuffix
	}
	if a.Size > maxObject {
		return "", errors.New("an object can have at most 5 TiB")
	}
	return path, CheckKey(b.at.Kind, b.at.Prefix+path)
}

// CheckKey says why a kind of store would refuse or alter a key.
func CheckKey(kind, key string) error {
	switch {
	case len(key) > maxKey:
		return fmt.Errorf("a key can have at most %d bytes", maxKey)
	case !utf8.ValidString(key):
		return errors.New("a key must be valid UTF-8")
	case kind == "gcs" && strings.ContainsAny(key, "\r\n"):
		return errors.New("a key in Google Cloud Storage cannot have a line break")
	case kind == "gcs" && strings.HasPrefix(key, ".well-known/acme-challenge/"):
		return errors.New("the key is reserved in Google Cloud Storage")
	case kind != "azure":
	case strings.ContainsFunc(key, func(r rune) bool { return unicode.IsControl(r) || r == '\\' || r == 0xfffe || r == 0xffff }):
		return errors.New("a key in Azure cannot have a control character or a backslash")
	case strings.Contains(key+"/", "./"):
		return errors.New("a name in Azure cannot end in a dot")
	case strings.Count(key, "/") >= 254:
		return errors.New("a key in Azure can have at most 254 segments")
	}
	return nil
}

// versionOf includes the time, because an ETag of S3 does not cover the metadata. Only listings have its fraction.
func versionOf(o storage.SourceObject) string { return fmt.Sprint(o.ETag, " ", o.Modified.Unix()) }

func (b *bucket) list(ctx context.Context, found func(key, version string)) error {
	for after := b.at.Prefix; ; {
		page, more, err := b.store.List(ctx, b.at.Prefix, after)
		for _, o := range page {
			if key, ok := strings.CutPrefix(o.Key, b.at.Prefix); ok {
				found(key, versionOf(o))
			}
		}
		if err != nil || !more {
			return err
		}
		last := page[len(page)-1].Key
		if last <= after {
			return fmt.Errorf("%s lists %q after %q: only buckets that list in byte order can be a target", b.at, last, after)
		}
		after = last
	}
}

// examine returns the export's object and the fingerprint of its file, or zero values if the key is free.
func (b *bucket) examine(ctx context.Context, key string) (o plain.Object, from string, err error) {
	if o, err = b.store.Describe(ctx, b.at.Prefix+key); errors.Is(err, storage.ErrNotExist) {
		return plain.Object{}, "", nil
	} else if err != nil {
		return o, "", err
	}
	from, ours := strings.CutPrefix(o.Metadata[plain.StampName], b.owner.stampPrefix(key, o.Size, o.Metadata["mtime"]))
	if !ours {
		return o, "", errForeign
	}
	return o, from, nil
}

func (b *bucket) remove(ctx context.Context, key string, permit func() error) error {
	o, from, err := b.examine(ctx, key)
	if err != nil || from == "" {
		return err
	}
	if err := permit(); err != nil {
		return err
	}
	if err := b.store.Remove(ctx, o.Key, o.ETag); !errors.Is(err, storage.ErrNotExist) {
		return err
	}
	return nil
}

func (b *bucket) write(ctx context.Context, f *file) (version string, sent bool, err error) {
	if b.at.Prefix+f.key == "" { // the top of a bucket has no key
		return "", false, nil
	}
	o, from, err := b.examine(ctx, f.key)
	current := false
	if err == nil && from != "" {
		current, err = b.isCurrent(ctx, f, &o, from)
	}
	if err == nil && !current && from != "" {
		err = f.run.checkUnused(f.key)
	}
	if err == nil && !current {
		o, err = b.replace(ctx, f, o.ETag)
	}
	if errors.Is(err, storage.ErrInvalid) || errors.Is(err, storage.ErrArchived) {
		err = fileError{fmt.Errorf("the store refuses it: %w", err)}
	}
	return versionOf(o.SourceObject), !current, err
}

// isCurrent reports whether an object has a file's content and attributes. It may even if the fingerprint differs, as
// after a new hard link.
func (b *bucket) isCurrent(ctx context.Context, f *file, o *plain.Object, from string) (bool, error) {
	if o.Size != f.Size {
		return false, nil
	}
	for name, want := range plain.Encode(b.at.Kind, &f.Attr) {
		if o.Metadata[name] != want && name != "atime" {
			return false, nil
		}
	}
	if f.verify {
		return f.equals(ctx, func(p []byte, off int64) error { return b.store.Get(ctx, o.Key, o.ETag, off, p) })
	}
	if from == fingerprint(&f.Attr) {
		return true, nil
	}
	sum, err := md5Of(ctx, f)
	return o.Metadata[plain.MD5Name] == base64.StdEncoding.EncodeToString(sum), err
}

// replace writes a file in place of the object with that ETag, if any, and checks the result.
func (b *bucket) replace(ctx context.Context, f *file, etag string) (plain.Object, error) {
	send := b.put
	if f.Size > 2*pieceSize {
		send = b.putInParts
	}
	// A request that was repeated after its answer got lost fails, although the object is there.
	sendErr := send(ctx, f, etag)
	if sendErr != nil && !errors.Is(sendErr, storage.ErrExist) && !errors.Is(sendErr, storage.ErrNotExist) {
		return plain.Object{}, sendErr
	}
	o, from, err := b.examine(ctx, f.key)
	if errors.Is(err, errForeign) && sendErr == nil {
		return o, fmt.Errorf("%s%s lacks the size or the metadata with which it was just written", b.at, f.key)
	}
	current := false
	if err == nil && from == fingerprint(&f.Attr) {
		current, err = b.isCurrent(ctx, f, &o, from)
	}
	if err == nil && !current && from != "" {
		err = f.run.checkUnused(f.key)
	}
	if err == nil && !current {
		err = cmp.Or(sendErr, fmt.Errorf("%s%s differs from what was just written", b.at, f.key))
	}
	return o, err
}

func (b *bucket) header(f *file, sum []byte, replaces string) plain.Header {
	m := plain.Encode(b.at.Kind, &f.Attr)
	m[plain.MD5Name] = base64.StdEncoding.EncodeToString(sum)
	m[plain.StampName] = b.owner.stampPrefix(f.key, f.Size, m["mtime"]) + fingerprint(&f.Attr)
	return plain.Header{Key: b.at.Prefix + f.key, Size: f.Size, MD5: sum, Metadata: m, Replaces: replaces}
}

func (b *bucket) put(ctx context.Context, f *file, replaces string) error {
	return f.withRange(ctx, 0, f.Size, func(body []byte) error {
		sum := md5.Sum(body)
		return b.store.Put(ctx, b.header(f, sum[:], replaces), body)
	})
}

// partSize returns the smallest multiple of pieceSize with which an object has at most maxParts.
func partSize(size int64) int64 { return ((size-1)/(maxParts*pieceSize) + 1) * pieceSize }

// putInParts reads the file twice, because the MD5 is part of the metadata, which goes first. Each pass counts
// for half of the progress.
func (b *bucket) putInParts(ctx context.Context, f *file, replaces string) error {
	sum, err := md5Of(ctx, f)
	if err != nil {
		return err
	}
	h := b.header(f, sum, replaces)
	h.Parts = int((f.Size-1)/partSize(f.Size) + 1)
	upload, err := b.store.Begin(ctx, h)
	if err != nil {
		return err
	}
	if err = sendParts(ctx, f, upload); err == nil {
		err = upload.Complete(ctx)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		upload.Abort(ctx) // if this fails too, the parts are left to the bucket's lifecycle rule
	}
	return err
}

func sendParts(ctx context.Context, f *file, upload plain.Upload) error {
	parts, sending := errgroup.WithContext(ctx)
	parts.SetLimit(partsAtOnce)
	if upload.Sequential() {
		parts.SetLimit(1)
	}
	size := partSize(f.Size)
	for off := int64(0); off < f.Size && sending.Err() == nil; off += size {
		parts.Go(func() error {
			return withPart(sending, f, off, size, func(body []byte) error {
				if err := upload.Part(sending, int(off/size), off, body); err != nil {
					return err
				}
				f.progress(int64(len(body)) / 2)
				return nil
			})
		})
	}
	return cmp.Or(parts.Wait(), ctx.Err())
}

// withPart is file.withRange, but outlasts about a minute's outage of either bucket, which would cost all earlier parts.
func withPart(ctx context.Context, f *file, off, n int64, use func([]byte) error) error {
	backoff := retry.Backoff{First: time.Second, Max: time.Minute}
	for pause := time.Duration(0); ; {
		err := f.withRange(ctx, off, n, use)
		if !errors.Is(err, storage.ErrUnavailable) || pause == backoff.Max || !backoff.Wait(ctx, &pause) {
			return err
		}
	}
}

// hashedAtOnce is how much md5Of reads in one fetch, which makes several GETs at once.
const hashedAtOnce = 4 * pieceSize

func md5Of(ctx context.Context, f *file) ([]byte, error) {
	if f.md5 != nil {
		return f.md5, nil
	}
	h := md5.New()
	for off := int64(0); off < f.Size; off += hashedAtOnce {
		err := withPart(ctx, f, off, hashedAtOnce, func(p []byte) error {
			f.progress(int64(len(p)) / 2)
			_, err := h.Write(p)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	f.md5 = h.Sum(nil)
	return f.md5, nil
}

func (*bucket) keeps(string) (_ fabric.Permissions, ok bool) { return fabric.Permissions{}, false }
