package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestVersionIsANumberWithoutTags(t *testing.T) {
	commit := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}}
	for want, info := range map[string]debug.BuildInfo{
		"v" + sourceVersion:              {Main: debug.Module{Version: "(devel)"}},
		"v" + sourceVersion + "+0123456": {Main: debug.Module{Version: "v0.0.0-20260101000000-0123456789ab+dirty"}, Settings: commit},
		"v1.2.3":                         {Main: debug.Module{Version: "v1.2.3"}, Settings: commit},
	} {
		if got := versionOfBuild(&info); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Helm and pip install from a checkout without running our build, so their files hold a copy of the version.
func TestPackagesHaveTheSourceVersion(t *testing.T) {
	for _, field := range []struct{ file, prefix string }{
		{"../../deploy/helm/spokefs/Chart.yaml", "version: "},
		{"../../deploy/helm/spokefs/Chart.yaml", "appVersion: "},
		{"../../deploy/python/pyproject.toml", "version = "},
	} {
		text, err := os.ReadFile(field.file)
		if err != nil {
			t.Fatal(err)
		}
		line := regexp.MustCompile("(?m)^" + field.prefix + ".*")
		if !line.Match(text) {
			t.Fatalf("%s has no line that begins with %q", field.file, field.prefix)
		}
		golden.Generated(t, field.file, line.ReplaceAllLiteralString(string(text), field.prefix+`"`+sourceVersion+`"`))
	}
}

func TestTheStatusSaysWhenTheVersionRises(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local)
	for want, p := range map[string]system.PendingRaise{
		"raises it to 15 at 2030-01-02 03:04:05":       {To: 15, At: at},
		"held back until you run 'spokefs hub raise'":  {To: 15, Held: true, Obstacle: "west is old"},
		"after the last node is upgraded; west is old": {To: 15, Obstacle: "west is old"},
	} {
		if got := describeRaise(&p); !strings.Contains(got, want) {
			t.Errorf("%+v: %q", p, got)
		}
	}
}
