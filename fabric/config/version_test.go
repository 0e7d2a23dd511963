package config

import "testing"

// 'hub init' of earlier releases wrote the key into users' files.
func TestAnInitialClusterVersionStillLoads(t *testing.T) {
	for _, value := range []string{"2", "13", `"7"`, `"newest"`} {
		if _, err := Parse("test", []byte("[hub]\ndata = \"/data\"\ninitial_cluster_version = "+value)); err != nil {
			t.Errorf("%s: %v", value, err)
		}
	}
}
