package chart

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestCachesFollowTheirDisks(t *testing.T) {
	needHelm(t)
	type sizes struct {
		hubGiB, spokeGiB int64
		spokePercent     int
	}
	const onVolume = "spoke.kind=StatefulSet,"
	for values, want := range map[string]sizes{
		"":                                    {12, 10, 50},
		"hub.storage.size=1Ti":                {256, 10, 50},
		"hub.storage.size=0.5T":               {116, 10, 50},
		"hub.storage.size=900Mi":              {10, 10, 50},
		"hub.storage.size=1Pi":                {4096, 10, 50},
		"hub.cache=0B,spoke.cache=2GiB":       {0, 2, 0},
		"spoke.config.spoke.cache_percent=80": {12, 10, 80},
		"spoke.config.spoke.cache_percent=0":  {12, 10, 0},
		onVolume + "spoke.storage.size=600Gi": {12, 300, 0},
		onVolume + "spoke.cache=1GiB":         {12, 1, 0},

		onVolume + "spoke.config.spoke.cache_percent=20": {12, 10, 20},
	} {
		objects, err := Render("-f", "testdata/minimal.yaml", "--set", values)
		must(t, err)
		parse := func(id, file string) config.Config {
			cfg, err := config.Parse(file, []byte(release(objects).configs(id)[file].String()))
			must(t, err)
			return cfg
		}
		hub := parse("hub", "fs-hub-0.toml").Hub
		spoke := parse("spoke", "spoke.toml").Spoke
		if got := (sizes{hub.Cache.Bytes >> 30, spoke.Cache.Bytes >> 30, spoke.CachePercent}); got != want {
			t.Errorf("%q gives %+v, want %+v", values, got, want)
		}
	}
}

// The cache takes over the journal's files by hard links, which fail between two mounts.
func TestTheJournalAndACacheBesideItAreOnOneMount(t *testing.T) {
	needHelm(t)
	objects, err := Render("-f", "testdata/minimal.yaml", "--set", "spoke.hostPath=/nvme/data,spoke.cacheDirs={/nvme/cache,/nvme2/cache}")
	must(t, err)
	spoke, err := config.Parse("spoke.toml", []byte(release(objects).configs("spoke")["spoke.toml"].String()))
	must(t, err)
	if got := spoke.Spoke; got.Data != "/cache/nvme/data/spoke" || !slices.Equal(got.CacheDirs, []string{"/cache/nvme/cache", "/cache/nvme2/cache"}) {
		t.Errorf("the data is in %s, and the cache in %v", got.Data, got.CacheDirs)
	}
	out := renderFile(t, "spoke.yaml", "spoke.hostPath=/nvme/data,spoke.cacheDirs={/nvme/cache,/nvme2/cache}")
	mounts := regexp.MustCompile(`mountPath: "(/cache[^"]*)"`).FindAllStringSubmatch(out, -1)
	if len(mounts) != 2 || mounts[0][1] != "/cache/nvme" || mounts[1][1] != "/cache/nvme2/cache" {
		t.Errorf("the mounts are %q", mounts)
	}
}

func TestMemoryFollowsTheRequestOfAPodWithoutALimit(t *testing.T) {
	needHelm(t)
	for _, role := range []string{"hub", "spoke"} {
		for values, want := range map[string]string{
			"limits.cpu=4": "1073741824", "requests.memory=16Gi": "17179869184", "requests.memory=2147483648": "2147483648",
			"limits.memory=4Gi": "", "requests=null": "",
		} {
			_, rest, _ := strings.Cut(renderFile(t, role+".yaml", role+".resources."+values), `SPOKEFS_MEMORY_REQUEST, value: "`)
			if got, _, _ := strings.Cut(rest, `"`); got != want {
				t.Errorf("with %s, the %s is told %q, want %q", values, role, got, want)
			}
		}
	}
}

func renderFile(t *testing.T, template, values string) string {
	out, err := Run("template", Dir, "-f", "testdata/minimal.yaml", "--set=registry=localhost", "--set", values, "--show-only", "templates/"+template)
	must(t, err)
	return string(out)
}
