package config

import (
	"strings"
	"testing"
)

func TestStandbyIsChecked(t *testing.T) {
	const good = "address = \"west:7070\"\nbucket.path = \"/far\"\n"
	for table, want := range map[string]string{
		good + "country = \"DE\"\nstop_after = \"30s\"": "",
		`address = "west:7070"`:                         "hub.standby.bucket needs a kind",
		`bucket.path = "/far"`:                          "hub.standby.address",
		`bucket.bucket = "west"`:                        "hub.standby.bucket needs a kind",
		`bucket.kind = "S3"`:                            "hub.standby.bucket.bucket",
		`bucket.path = "/hub/bucket/"`:                  "the hub's own bucket",
		good + `bucket.allow_overwrites = true`:         "needs conditional writes",
		good + `country = "Germany"`:                    "two lower-case letters",
		good + `stop_after = "1s"`:                      "between 10s and 10m",
	} {
		_, err := Parse("test", []byte("[hub]\ndata = \"/hub\"\n[hub.standby]\n"+table))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", table, err, want)
		}
	}
}
