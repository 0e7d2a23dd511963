package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// lifecycle is a bucket's lifecycle configuration. The only action is to abort multipart uploads: objects are
// files that other protocols use too, and no rule deletes them.
type lifecycle struct {
	XMLName xml.Name        `xml:"LifecycleConfiguration"`
	Rules   []lifecycleRule `xml:"Rule"`
	Other   []element       `xml:",any"`
}

type lifecycleRule struct {
	ID     string
	Status string
	Prefix string
	Filter struct {
		Prefix string
		Other  []element `xml:",any"`
	}
	Abort *struct{ DaysAfterInitiation int32 } `xml:"AbortIncompleteMultipartUpload"`
	Other []element                            `xml:",any"`
}

// element is an XML element that is not understood.
type element struct{ XMLName xml.Name }

const maxRuleID = 255 // bytes

func invalidArgument(format string, args ...any) error {
	return s3err.APIError{Code: "InvalidArgument", Description: fmt.Sprintf(format, args...), HTTPStatusCode: http.StatusBadRequest}
}

func parseLifecycle(document []byte) (l lifecycle, err error) {
	malformed := s3err.GetAPIError(s3err.ErrMalformedXML)
	if xml.Unmarshal(document, &l) != nil || len(l.Rules) == 0 || len(l.Other) > 0 {
		return l, malformed
	}
	ids := map[string]bool{}
	for _, r := range l.Rules {
		switch {
		case r.Status != "Enabled" && r.Status != "Disabled", r.Prefix != "" && r.Filter.Prefix != "":
			return l, malformed
		case len(r.ID) > maxRuleID:
			return l, invalidArgument("The ID of a rule is longer than %d bytes.", maxRuleID)
		case ids[r.ID]:
			return l, invalidArgument("Two rules have the ID %q.", r.ID)
		}
		ids[r.ID] = r.ID != ""
	}
	for _, r := range l.Rules {
		if other := append(r.Other, r.Filter.Other...); len(other) > 0 {
			return l, outsideSubset("lifecycle rules", fmt.Sprintf("%.80s", other[0].XMLName.Local))
		}
		if r.Abort == nil || r.Abort.DaysAfterInitiation < 1 {
			return l, invalidArgument("A rule needs AbortIncompleteMultipartUpload with a positive number of days.")
		}
	}
	return l, nil
}

// abandoned reports whether an upload is to be aborted. Rules count from its start. Without a rule for its key,
// idleLimit counts from its last part; a negative one keeps it.
func (l *lifecycle) abandoned(key string, age, idle, idleLimit time.Duration) bool {
	ruled := false
	for _, r := range l.Rules {
		if r.Status == "Enabled" && strings.HasPrefix(key, cmp.Or(r.Prefix, r.Filter.Prefix)) {
			if ruled = true; age.Hours()/24 >= float64(r.Abort.DaysAfterInitiation) {
				return true
			}
		}
	}
	return !ruled && idleLimit > 0 && idle >= idleLimit
}

func (s *store) getLifecycle(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.GetLifecycle})
	if err != nil {
		return nil, err
	}
	return v.document(ctx, settingLifecycle, s3err.APIError{Code: "NoSuchLifecycleConfiguration",
		Description: "The bucket has no lifecycle configuration.", HTTPStatusCode: http.StatusNotFound})
}

func (s *store) putLifecycle(ctx context.Context, r resource) (any, error) {
	v, err := s.authorize(ctx, r.bucket, need{action: policy.PutLifecycle})
	if err != nil {
		return nil, err
	}
	if _, err := parseLifecycle(r.body); err != nil {
		return nil, err
	}
	return nil, s.putSetting(ctx, v, settingLifecycle, r.body)
}

func (s *store) deleteLifecycle(ctx context.Context, r resource) (any, error) {
	return nil, s.deleteSetting(ctx, r.bucket, policy.PutLifecycle, settingLifecycle)
}

// expireUploads aborts abandoned uploads in all buckets from time to time, until ctx ends. Every node that serves
// S3 does so; they need not agree, since aborting an upload twice does no harm.
func (s *store) expireUploads(ctx context.Context, idleLimit time.Duration, log *slog.Logger) {
	every := time.Hour
	if idleLimit > 0 {
		every = min(every, max(idleLimit/4, time.Second))
	}
	previous := time.Now()
	for wait := min(every, 5*time.Minute); ; wait = every {
		if !retry.Sleep(ctx, wait) {
			return
		}
		// An upload must be old in two rounds, so that a clock that is ahead for a while aborts nothing.
		now := time.Now()
		earlier := time.Unix(0, min(previous.UnixNano(), now.UnixNano()))
		previous = now
		for _, bucket := range s.portals.Names() {
			n, err := s.expireIn(ctx, bucket, earlier, idleLimit)
			if n > 0 {
				log.Info("aborted abandoned multipart uploads", "portal", bucket, "uploads", n)
			}
			if err != nil && ctx.Err() == nil {
				log.Warn("cannot look for abandoned multipart uploads", "portal", bucket, "err", err)
			}
		}
	}
}

// expireIn aborts the abandoned uploads of one bucket, and returns their number.
func (s *store) expireIn(ctx context.Context, bucket string, now time.Time, idleLimit time.Duration) (n int, err error) {
	v, err := s.open(ctx, bucket)
	if err != nil || v.portal.Policy().ReadOnly {
		return 0, nil // not served over S3, or not ours to change
	}
	v = v.asRoot()
	dir, ok, err := v.existingUploads(ctx)
	if !ok {
		return 0, err
	}
	var rules lifecycle
	if document, err := v.document(ctx, settingLifecycle, nil); err != nil {
		return 0, err
	} else if document != nil {
		if rules, err = parseLifecycle(document); err != nil {
			return 0, unreadable(settingLifecycle)
		}
	}
	for e, err := range v.ReadDir(ctx, dir, fabric.Pos{}) {
		if err != nil {
			return n, err
		}
		u, ok := upload{id: e.Name, dir: e.Attr.Ino}, false
		if u.attr, err = v.Stat(ctx, u.dir); err == nil {
			ok, err = v.load(ctx, u.dir, uploadXattr, &u.head)
		}
		if errors.Is(failed(ctx, err), errOvertaken) { // completed meanwhile
			continue
		}
		since := func(t fabric.Time) time.Duration { return now.Sub(time.Unix(0, int64(t))) }
		if ok && u.attr.UID == 0 && rules.abandoned(u.head.Key, since(u.attr.Btime), since(u.attr.Mtime), idleLimit) {
			if err = v.drop(ctx, &u); err == nil {
				n++
			}
		}
		if err != nil {
			return n, err
		}
	}
	return n, nil
}
