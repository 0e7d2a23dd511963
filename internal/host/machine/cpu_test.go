package machine

import (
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
	} {
		s.at = s.at.Add(time.Second)
		if s.fullSince(&cpuSample{}, 2) != want {
			t.Errorf("%+v: want full = %t", s, want)
		}
	}
}
