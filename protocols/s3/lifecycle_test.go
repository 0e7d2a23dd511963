package s3

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func lifecycleOf(rule string) resource {
	return resource{bucket: "main", body: []byte("<LifecycleConfiguration><Rule><Status>Enabled</Status>" + rule + "</Rule></LifecycleConfiguration>")}
}

const abortAfter3Days = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload>"

func TestAbandonedUploadsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t)
		c.must(second(c.s.putLifecycle(c, lifecycleOf("<Filter><Prefix>slow/</Prefix></Filter>"+abortAfter3Days))))
		ids := map[string]*string{"idle": c.begin("idle"), "busy": c.begin("busy"), "slow/x": c.begin("slow/x")}
		time.Sleep(time.Minute)
		c.must(second(c.s.UploadPart(c, &s3.UploadPartInput{Bucket: mainBucket, Key: new("busy"), UploadId: ids["busy"], PartNumber: new(int32(1)), Body: strings.NewReader("x")})))
		for _, step := range []struct {
			after, limit time.Duration
			left         string
		}{{48 * time.Hour, -1, "busy idle slow/x"}, {30 * time.Second, time.Minute, "busy slow/x"}, {48 * time.Hour, time.Minute, "slow/x"}, {72 * time.Hour, -1, ""}} {
			c.must(second(c.s.expireIn(c, "main", time.Now().Add(step.after), step.limit)))
			open, err := c.files().openUploads(c)
			var keys []string
			for _, u := range open {
				keys = append(keys, u.Key)
			}
			if err != nil || strings.Join(keys, " ") != step.left {
				t.Errorf("%+v: %q are left, %v", step, keys, err)
			}
		}
	})
}

func TestOtherLifecycleRulesAreRefused(t *testing.T) {
	for rule, want := range map[string]string{
		"<Expiration><Days>1</Days></Expiration>" + abortAfter3Days: "NotImplemented",
		"<Filter><Tag/></Filter>" + abortAfter3Days:                 "NotImplemented",
		strings.Replace(abortAfter3Days, "3", "0", 1):               "InvalidArgument",
		"":   "InvalidArgument",
		"<a": "MalformedXML",
	} {
		if _, err := parseLifecycle(lifecycleOf(rule).body); codeOf(err) != want {
			t.Errorf("%s: %v", rule, err)
		}
	}
}
