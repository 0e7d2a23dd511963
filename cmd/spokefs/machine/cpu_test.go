package machine

import (
	"os"
	"testing"
	"time"
)

func TestCPUIsFullForTheMachineOrTheProcess(t *testing.T) {
	if s := sampleCPU(); s.busy == 0 || s.idle == 0 {
		t.Errorf("this machine's sample is %+v", s)
	}
	for s, want := range map[cpuSample]bool{
		{}:                                     false,
		{busy: 50, idle: 50, own: time.Second}: false,
		{busy: 95, idle: 5}:                    true,
		{busy: 5, idle: 95, own: 2 * time.Second}: true,

		{busy: 100, own: time.Second / 10, waited: time.Second / 5}: false, // other programs fill the machine
		{busy: 100, own: time.Second / 10, waited: time.Second}:     true,
		{busy: 100, own: time.Second / 10, waited: -time.Second}:    true,
	} {
		s.at = s.at.Add(time.Second)
		if s.fullSince(&cpuSample{}, 2) != want {
			t.Errorf("%+v: want full = %t", s, want)
		}
	}
}

func TestCPUWaitIsTheSecondNumberOfSchedstat(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/schedstat", []byte("5 127101 3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, missing := cpuWait(dir), cpuWait(dir+"/gone"); got != 127101 || missing != 0 {
		t.Errorf("got %v, and %v without the file", got, missing)
	}
}
