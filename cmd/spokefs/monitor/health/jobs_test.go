package health

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestOnlyJobsThatStayStuckAreFound(t *testing.T) {
	s := healthy("hub-1")
	s.BackgroundJobs = []admin.BackgroundJob{
		{Name: "scrub", Namespace: "main", Error: "denied", Failing: maxJobFailing},
		{Name: "collect", Namespace: "main", Stalled: time.Hour, Patience: time.Hour},
	}
	if found := Check(&s); len(found) > 0 {
		t.Errorf("a slow node has %+v", found)
	}
	s.BackgroundJobs[0].Failing++
	s.BackgroundJobs[1].Stalled++
	const want = `background jobs of main are stuck: "scrub" has been failing for 50s: denied; "collect" has made no progress for 1h0m0s`
	if found := Check(&s); len(found) != 1 || found[0].Summary != want {
		t.Errorf("got %+v", found)
	}
}

func TestARefusedJobIsFoundAtOnce(t *testing.T) {
	s := healthy("hub-1")
	s.BackgroundJobs = []admin.BackgroundJob{{Name: "collect", Namespace: "main", Error: "on hold", Refused: true}}
	const want = `background jobs of main are stuck: "collect" was refused: on hold`
	if found := Check(&s); len(found) != 1 || found[0].Summary != want {
		t.Errorf("got %+v", found)
	}
}
