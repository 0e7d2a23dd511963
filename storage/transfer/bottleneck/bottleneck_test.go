package bottleneck

import (
	"testing"
	"time"
)

func TestLimit(t *testing.T) {
	for want, times := range map[string]Times{
		"": {},
		"the link's rate (time of reads: distance 57 %, link 43 %)":    {Distance: 570, Link: 430},
		"the link's delay (time of reads: distance 90 %, bucket 10 %)": {Distance: 900, Bucket: 99, Hub: 1},
		"the spoke's disk (time of reads: disk 87 %, cpu 13 %)":        OfDisk(8*time.Millisecond, 1e6),
	} {
		if got := TimesOf(times.Map()).String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestSplitKeepsTheWhole(t *testing.T) {
	f := Begin(nil)
	f.Add(Bucket, 60)
	f.Add(Disk, 20)
	f.SetRest(Link)
	for whole, want := range map[time.Duration]Times{100: {Bucket: 60, Disk: 20, Link: 20}, 40: {Bucket: 30, Disk: 10}} {
		if got := f.Split(whole); got != want {
			t.Errorf("%v, want %v", got.Map(), want.Map())
		}
	}
}

func TestRecentTimesFollowAChange(t *testing.T) {
	var second int64
	a := Account{CPUFull: func() bool { return second >= 600 }}
	for ; second < 630; second++ {
		a.Add(time.Unix(second, 0), Times{Link: 2, Bucket: 1})
	}
	if total, recent := a.Times(); total != (Times{Link: 1200, Bucket: 630, CPU: 60}) || recent != (Times{Bucket: 30, CPU: 60}) {
		t.Errorf("total %v, recent %v", total.Map(), recent.Map())
	}
	a.Add(time.Unix(900, 0), Times{Bucket: 1})
	if _, recent := a.Times(); recent != (Times{Bucket: 1}) {
		t.Errorf("after a pause: %v", recent.Map())
	}
}
