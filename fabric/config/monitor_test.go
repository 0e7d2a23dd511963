package config

import (
	"strings"
	"testing"
)

func TestRates(t *testing.T) {
	for text, want := range map[string]int64{
		"200mbit": 25e6, "200 Mbit/s": 25e6, " 1.5 Gbps": 187.5e6, "8000kbit": 1e6, "16bit": 2, "25MB/s": 25e6, "1 MiB/s": 1 << 20, "0": 0, "0mbit": 0,
		"": -1, "200": -1, "200M": -1, "25MB": -1, "200Mb/s": -1, "25MBps": -1, "-1mbit": -1, "1,5gbit": -1, "1bit": -1, "99999999999tbit": -1,
	} {
		var r Rate
		if err := r.UnmarshalText([]byte(text)); (err != nil) != (want < 0) || err == nil && r.BytesPerSecond != want {
			t.Errorf("%q is %d, %v; want %d", text, r.BytesPerSecond, err, want)
		}
	}
}

func TestMonitoringKeysAreChecked(t *testing.T) {
	for text, want := range map[string]string{
		"[spoke.limits]\ndownload_rate = '64kbit'":                   "spoke.limits.download_rate must be at least 1mbit, got 0.064mbit",
		"[spoke.limits]\nupload_rate = 200":                          "spoke.limits.upload_rate",
		"[spoke.limits]\ndaily_egress = '1kB'":                       "spoke.limits.daily_egress must be at least 1MiB",
		"[spoke.peer]\nlisten = ':7072'\n[hub]\ndata = '/hub'":       "spoke.peer is not allowed in a hub's file",
		"[spoke.peer]\nclient_only = true":                           "spoke.peer.listen",
		"[spoke.peer]\nlisten = ':7072'\nadvertise = 'node1:7072'":   "spoke.peer.advertise must be an IP address",
		"[hub]\ndata = '/hub'\nstate_cache = '1MB'":                  "hub.state_cache",
		"[hub]\ndata = '/hub'\n[hub.encryption]\nkms_key = ','":      "kms_key must name a key",
		"[spoke.limits]\ndaily_egress = '1TB'\n[hub]\ndata = '/hub'": "spoke.limits is not allowed in a hub's file",
		"[spoke.metrics]\nlisten = '9470'":                           "spoke.metrics.listen must be host:port",
		"[log]\nlevel = 'loud'":                                      "log.level must be debug, info, warn or error",
		"[tracing]\nendpoint = 'collector:4318'":                     "tracing.endpoint must start with",
		"[tracing]\nsample = 1":                                      "tracing.sample requires tracing.endpoint",
		"[tracing]\nendpoint = 'http://collector'\nsample = 5":       "tracing.sample must be between 0 and 1",
		"[tracing]\nendpoint = 'http://collector'\nsample = nan":     "tracing.sample must be between 0 and 1",
	} {
		if _, err := Parse("test", []byte("[spoke]\ndata = '/spoke'\n"+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
