package main

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestBenchTrainNamesTheFlagsThatItIgnores(t *testing.T) {
	for flags, want := range map[string]string{
		"--size 1kB --rtt 0 --seed 0": "",
		"--size 0":                    "--size 0 means the default of the workload",
		"--step 0":                    "--step 0 means the default of the workload",
		". --rtt 1ms":                 "--rtt has no effect with a directory, which is measured as it is",
	} {
		var c benchTrainCmd
		line, err := kong.Must(&c).Parse(strings.Fields(flags))
		must(t, err)
		if got := strings.Join(c.ignoredFlags(line), "\n"); got != want {
			t.Errorf("%s: got %q, want %q", flags, got, want)
		}
	}
}
