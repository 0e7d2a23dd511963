package config

import "testing"

func TestNamesOfCongestionControl(t *testing.T) {
	for name, valid := range map[string]bool{"": true, "bbr": true, "bpf_cubic": true, "BBR": false, "bbr; reboot": false} {
		for _, err := range []error{SpokeLink{CongestionControl: name}.validate(), HubLink{CongestionControl: name}.validate()} {
			if err == nil != valid {
				t.Errorf("%q: %v", name, err)
			}
		}
	}
}
