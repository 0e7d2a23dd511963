package s3

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/s3response"
	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

const (
	// sendBuffer is what the kernels take of a body before the server reads it, on the loopback interface.
	sendBuffer = 3 << 20
	// maxSilence is after how long without a byte the AWS SDK for C++, which pyarrow uses, gives up.
	maxSilence = 7 * time.Second
)

// watchedBody is a random body on a fast network. It finds the longest time for which its client could send nothing.
type watchedBody struct {
	random  *rand.ChaCha8
	left    int64
	sent    time.Time
	silence time.Duration
}

func newWatchedBody(seed int, size int64) *watchedBody {
	return &watchedBody{random: rand.NewChaCha8([32]byte{byte(seed)}), left: size, sent: time.Now()}
}

func (b *watchedBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	if b.left > sendBuffer {
		b.noteProgress()
	}
	n, _ := b.random.Read(p[:min(int64(len(p)), b.left, 256<<10)])
	b.left -= int64(n)
	time.Sleep(time.Duration(n)) // 1 GB/s
	return n, nil
}

func (b *watchedBody) noteProgress() {
	b.silence = max(b.silence, time.Since(b.sent))
	b.sent = time.Now()
}

// slowUpload is an object that a client sends to a spoke behind a link. The hub's bucket is like S3.
type slowUpload struct {
	mbit          int
	parts, atOnce int   // one part means PutObject
	mib           int64 // of each
	unpaced       bool  // the requests state no length
	cpuFull       bool
}

// run returns the client's longest silence, and the part of the link's rate that the upload has reached.
func (u slowUpload) run(t *testing.T) (silence time.Duration, use float64) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		h.Bucket.Cloud = local.S3
		h.Wire.CPUFull = func() bool { return u.cpuFull }
		node := h.Shaped("far", spoke.Config{}, local.ParseShape(t, fmt.Sprintf("60ms,%dmbit", u.mbit)), 64<<20)
		c := &client{t.Context(), t, &store{portals: node.Site, keys: anyKeys{}}, 0}
		key, length := new("object"), new(u.mib<<20)
		if u.unpaced {
			length = nil
		}
		id, began := c.begin(*key), time.Now()
		silences := make([]time.Duration, u.parts)
		var requests errgroup.Group
		requests.SetLimit(u.atOnce)
		for i := range u.parts {
			requests.Go(func() (err error) {
				body := newWatchedBody(i, u.mib<<20)
				if u.parts == 1 {
					_, err = c.s.PutObject(c, s3response.PutObjectInput{Bucket: mainBucket, Key: key, Body: body, ContentLength: length})
				} else {
					_, err = c.s.UploadPart(c, &s3.UploadPartInput{
						Bucket: mainBucket, Key: key, UploadId: id, PartNumber: new(int32(i + 1)), Body: body, ContentLength: length,
					})
				}
				body.noteProgress()
				silences[i] = body.silence
				return err
			})
		}
		c.must(requests.Wait())
		silence = slices.Max(silences)
		use = float64(int64(u.parts)*u.mib<<23) / (float64(u.mbit) * 1e6) / time.Since(began).Seconds()
	})
	t.Logf("%+v: silent for %.1f s, at %.0f %% of the link", u, silence.Seconds(), 100*use)
	return silence, use
}

func TestAClientIsNeverSilentForLongOverASlowLink(t *testing.T) {
	pyarrow := slowUpload{mbit: 25, parts: 9, atOnce: 8, mib: 10, cpuFull: true}
	if silence, use := pyarrow.run(t); silence > maxSilence || use < 0.8 {
		t.Errorf("want at most %v and at least 80 %%", maxSilence)
	}
}

func TestPacingKeepsMostOfTheLinksRate(t *testing.T) {
	testenv.Long(t)
	for u, least := range map[slowUpload]float64{
		{mbit: 25, parts: 3, atOnce: 3, mib: 40}:    0.85,
		{mbit: 25, parts: 1, atOnce: 1, mib: 60}:    0.8,
		{mbit: 16, parts: 4, atOnce: 4, mib: 10}:    0.85,
		{mbit: 200, parts: 1, atOnce: 1, mib: 200}:  0.6,
		{mbit: 200, parts: 25, atOnce: 10, mib: 8}:  0.8,
		{mbit: 5000, parts: 40, atOnce: 10, mib: 8}: 0.08, // 400 Mbit/s, from a cold start
	} {
		if silence, use := u.run(t); silence > maxSilence || use < least {
			t.Errorf("want at most %v and at least %.0f %%", maxSilence, 100*least)
		}
	}
	if silence, _ := (slowUpload{mbit: 25, parts: 4, atOnce: 4, mib: 10, unpaced: true}).run(t); silence <= maxSilence {
		t.Error("the client is not silent for long without pacing, so the test shows nothing")
	}
}
