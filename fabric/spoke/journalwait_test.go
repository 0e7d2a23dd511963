package spoke_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage"
)

func TestAWriterWithAFullJournalFailsOnlyIfWaitingCannotHelp(t *testing.T) {
	const quota = 2 << 20
	for name, c := range map[string]struct {
		bucket           error // if nil, the link is cut instead
		lasts, failAfter time.Duration
		want             fabric.Code
	}{
		"short outage":     {nil, 12 * time.Second, 0, fabric.OK},
		"long outage":      {nil, 3 * time.Minute, 0, fabric.OK},
		"bucket is down":   {storage.ErrUnavailable, 3 * time.Minute, 0, fabric.OK},
		"that, with limit": {storage.ErrUnavailable, 3 * time.Minute, time.Minute, fabric.Unavailable},
		"bucket is full":   {storage.ErrNoSpace, 3 * time.Minute, 0, fabric.OK},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, ctx := local.NewHub(t), t.Context()
			h.Journal = journal.Config{Quota: quota, Segment: quota / 4}
			s, link := h.Far("writer", spoke.Config{}, time.Millisecond)
			fs := s.Portal("main").As(fabric.Cred{FailAfter: c.failAfter})
			m := &mirrored{t: t, fs: fs, file: must[fabric.File](t)(fs.Open(ctx, makeFile(t, fs, "f", ""), fabric.OpenWrite))}
			m.write([]byte("first"), 0)
			if h.Bucket.FailPuts(c.bucket); c.bucket == nil {
				link.Sever()
			}
			time.AfterFunc(c.lasts, func() {
				h.Bucket.FailPuts(nil)
				link.Heal()
			})
			part, noise := make([]byte, quota/8), rand.NewChaCha8([32]byte{})
			var err error
			for err == nil && len(m.want) < 2*quota {
				noise.Read(part)
				if _, _, err = m.file.WriteAt(ctx, part, int64(len(m.want))); err == nil {
					m.want = append(m.want, part...)
				}
			}
			if fabric.CodeOf(err) != c.want {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
			time.Sleep(c.lasts)
			m.check(h.Volatile("reader", spoke.Config{}))
		})
	}
}

func TestSizesAndTimesWaitForAFullJournalAsWritesDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quota, mtime = 2 << 20, 1e18
		h, ctx := local.NewHub(t), t.Context()
		h.Journal = journal.Config{Quota: quota, Segment: quota / 4}
		s, _ := h.Far("writer", spoke.Config{}, time.Millisecond)
		fs := s.Portal("main").As(fabric.Cred{FailAfter: time.Second, Commit: fabric.CommitSync}) // so sizes stay in the journal
		ino := makeFile(t, fs, "f", "")
		f := must[fabric.File](t)(fs.Open(ctx, ino, fabric.OpenWrite))
		defer f.Close(ctx)
		h.Bucket.FailPuts(storage.ErrUnavailable)
		recovery := time.AfterFunc(time.Hour, func() { h.Bucket.FailPuts(nil) })
		data := make([]byte, quota-1000)
		rand.NewChaCha8([32]byte{}).Read(data)
		_, _, err := f.WriteAt(ctx, data, 0)
		for i := 0; err == nil && i < 1000; i++ {
			_, err = fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetSize, Size: quota})
		}
		if fabric.CodeOf(err) != fabric.Unavailable {
			t.Errorf("truncating while the bucket is down: %v", err)
		}
		recovery.Reset(time.Second)
		ch, err := fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetMtime, Mtime: mtime})
		if err != nil || ch.After.Mtime != mtime || ch.After.Size != quota {
			t.Errorf("setting a time: %+v, %v", ch.After, err)
		}
	})
}
