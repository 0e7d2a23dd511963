package health

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestABucketThatHangsIsOneProblem(t *testing.T) {
	first, second, west := healthy("hub-1"), healthy("hub-2"), healthy("west/a")
	for _, s := range []*admin.Status{&first, &second} {
		s.Waiting = []admin.Waiting{{For: "the bucket to answer a PUT", Stalled: time.Minute}}
	}
	first.BackgroundJobs = []admin.BackgroundJob{{Failing: time.Hour}}
	west.Waiting = []admin.Waiting{{For: "the hub to store an upload", Stalled: time.Minute}}
	west.ReloadError = "unknown key"
	f := Combine([]Answer{{"hub-1", first, nil}, {"hub-2", second, nil}}, []Answer{{"west/a", west, nil}}, nil)
	var problems []string
	for _, found := range f.Findings {
		if found.Cause == "" {
			problems = append(problems, found.Code)
		}
	}
	if want := []string{bucketFailing.Code, reloadFailed.Code}; !slices.Equal(problems, want) || f.Bucket.Fault == "" {
		t.Errorf("the problems are %v, want %v; the bucket's fault is %q", problems, want, f.Bucket.Fault)
	}
}

func TestAnAwaitedNodeIsNeitherUpNorAProblem(t *testing.T) {
	hubs := []Answer{{Name: "hub-1", Status: healthy("hub-1")}, {Name: "hub-2", Err: ErrAwaited}}
	f := Combine(hubs, []Answer{{Name: "west/a", Err: ErrAwaited}}, []string{"west"})
	if len(f.Findings) > 0 || f.Hubs[1].State != admin.MemberUnknown || len(f.Spokes) != 1 || f.Spokes[0].State != admin.MemberUnknown {
		t.Errorf("got %+v", f)
	}
}
