package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/base/golden"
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

func TestAdviceOnRaising(t *testing.T) {
	newest := fabric.Spoken().Max
	if got := raiseAdvice(fabric.VersionBase, newest); !strings.Contains(got, "hub raise") || !strings.Contains(got, "model weights") {
		t.Errorf("at the oldest version: %q", got)
	}
	if got := raiseAdvice(fabric.VersionPlanes, newest); !strings.Contains(got, "S3 key") || strings.Contains(got, "model weights") {
		t.Errorf("at a later version: %q", got)
	}
	if got := raiseAdvice(newest, newest) + raiseAdvice(0, newest); got != "" {
		t.Errorf("at the newest version, or an unknown one: %q", got)
	}
}
