package setup

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestDefaultsOfAHubNode(t *testing.T) {
	for _, c := range []struct {
		given             HubOptions
		hostname, machine string
		want              string
	}{
		{HubOptions{}, "Store_1.example.org", "10.0.0.1 fd00::1", "store-1 10.0.0.1:7070  10.0.0.1:7071 10.0.0.1:7443"},
		{HubOptions{}, "a", "fd00::1", "hub-a [fd00::1]:7070  [fd00::1]:7071 [fd00::1]:7443"},
		{HubOptions{}, "vm", "10.0.0.1 172.17.0.1", "pass the one that other machines dial in --address"},
		{HubOptions{}, "", "10.0.0.1", "--name must be"},
		{HubOptions{Address: "[fd00::2]"}, "one", "", "one [fd00::2]:7070  [fd00::2]:7071 [fd00::2]:7443"},
		{HubOptions{Listen: "10.0.0.2:80", API: "Off"}, "one", "10.0.0.1 10.0.0.2", "one 10.0.0.2:80  10.0.0.2:7071 "},
		{HubOptions{Address: "hub.example.org", Listen: ":80", Cluster: "0.0.0.0:81"}, "one", "", "one :80 hub.example.org:80 hub.example.org:81 :7443"},
		{HubOptions{Address: "10.0.0.1:7070"}, "one", "", "without a port"},
		{HubOptions{Address: "0.0.0.0"}, "one", "", "one that other machines can dial"},
	} {
		var machine []netip.Addr
		for addr := range strings.FieldsSeq(c.machine) {
			machine = append(machine, netip.MustParseAddr(addr))
		}
		o, err := c.given.complete(c.hostname, machine)
		got := strings.Join([]string{o.Name, o.Listen, o.Advertise, o.Cluster, o.API}, " ")
		if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v on %q: got %q, %v; want %q", c.given, c.hostname, got, err, c.want)
		}
	}
}

func TestParseBucket(t *testing.T) {
	for location, want := range map[string]config.Bucket{
		"s3://data":             {Kind: "s3", Bucket: "data"},
		" S3://data/a/b/ ":      {Kind: "s3", Bucket: "data", Prefix: "a/b"},
		"/srv/bucket/":          {Kind: "folder", Path: "/srv/bucket"},
		"data":                  {},
		"s3://":                 {},
		"s3:/data":              {},
		"https://example.org/b": {},
	} {
		if got, err := parseBucket(location, "", ""); got != want || (err == nil) != (want.Kind != "") {
			t.Errorf("%q: %+v, %v", location, got, err)
		}
	}
}

func TestResolveMounts(t *testing.T) {
	for _, c := range [][3]string{
		{"/mnt/a=b", "one", "[{one /mnt/a=b}] <nil>"},
		{"two=/a/ one=/b", "one two", "[{two /a} {one /b}] <nil>"},
		{"/mnt", "one two", "write it as PORTAL=DIR"},
		{"one=", "one", "the directory is missing"},
		{"/a one=/a/", "one", "names /a twice"},
	} {
		mounts, err := resolveMounts(strings.Fields(c[0]), strings.Fields(c[1]))
		var pairs []string
		for _, m := range mounts {
			pairs = append(pairs, "{"+m.Portal+" "+m.Dir+"}")
		}
		if got := fmt.Sprint(pairs, err); !strings.Contains(got, c[2]) {
			t.Errorf("%s with the portals %s: %s", c[0], c[1], got)
		}
	}
}

func TestADirectoryWithOtherFilesIsNotUnused(t *testing.T) {
	dir := t.TempDir() + "/data"
	if !isUnused(dir) {
		t.Error("a missing directory is in use")
	}
	for _, entry := range []string{"lost+found", "photos"} {
		if err := os.MkdirAll(dir+"/"+entry, 0o700); err != nil {
			t.Fatal(err)
		}
		if got := isUnused(dir); got != (entry == "lost+found") {
			t.Errorf("with %s: %v", entry, got)
		}
	}
}

func TestPathsSurviveTheConfigFileAndTheShell(t *testing.T) {
	const path = "/mnt/it's \"é\"\\\n[hub]"
	o := SpokeOptions{Layout: Layout{Spoke, "/etc/it's here.toml", path}}
	cfg, err := config.Parse("test", []byte(o.text([]config.FUSEMount{{Portal: "one", Dir: path}})))
	if err != nil || cfg.Hub != nil || cfg.Spoke.Data != path || cfg.Spoke.FUSE[0].Dir != path {
		t.Errorf("%+v, %v", cfg.Spoke, err)
	}
	if got, want := o.RunCommand(), `spokefs spoke run '/etc/it'\''s here.toml'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
