package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

func TestConfigErrorsNameTheLine(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("a\nb\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	cases := []struct{ name, text, want string }{
		{"unknown key", "[hub]\ndata = \"/d\"\ncolour = 1\n", "f.toml:3: unknown key \"hub.colour\""},
		{"unknown table", "[hub]\ndata = \"/d\"\n[hbu]\nx = 1\n", "f.toml:3: unknown key \"hbu\""},
		{"two unknown keys", "[hub]\na = 1\ndata = \"/d\"\nb = 1\n", "f.toml:4: unknown key \"hub.b\""},
		{"size without unit", "[spoke]\ndata = \"/d\"\ncache = \"10\"\n", "f.toml:3:"},
		{"size as number", "[spoke]\ndata = \"/d\"\ncache = 10\n", "f.toml:3:"},
		{"duration without unit", "[hub]\ndata = \"/d\"\nlease = \"15\"\n", "f.toml:3:"},
		{"syntax", "[hub\n", "f.toml:1:"},
		{"doubled", "[hub]\ndata = \"/d\"\ndata = \"/e\"\n", "f.toml:3"},
		{"no data", "[hub]\n", "hub.data"},
		{"lease too long", "[hub]\ndata = \"/d\"\nlease = \"2m\"\n", "hub.lease"},
		{"sse of a folder", "[hub]\ndata = \"/d\"\n[hub.bucket]\nsse = \"AES256\"\n", "hub.bucket.sse"},
		{"master key for all to read", "[hub]\ndata = \"/d\"\n[hub.encryption]\nkey_file = \"" + secret + "\"\n", "chmod 600"},
		{"splice on an encrypted node", "[spoke]\ndata = \"/d\"\nencrypt = true\nsplice = true\n", "spoke.encrypt excludes it"},
		{"unknown bucket", "[hub]\ndata = \"/d\"\n[hub.bucket]\nkind = \"tape\"\n", "hub.bucket.kind"},
		{"secret for all to read", "[hub]\ndata = \"/d\"\n[hub.bucket]\nkind = \"s3\"\nbucket = \"abc\"\ncredentials = \"" + secret + "\"\n", "chmod 600"},
		{"more than the whole disk", "[spoke]\ndata = \"/d\"\ncache_percent = 101\n", "spoke.cache_percent must be"},
		{"cache directory twice", "[spoke]\ndata = \"/d\"\ncache_dirs = [\"/a\", \"/a/\"]\n", "spoke.cache_dirs lists"},
		{"no room for a cache", "[spoke]\ndata = \"/d\"\ncache_min_free_percent = 100\n", "must be from 0 to 90"},
		{"hub cache too small", "[hub]\ndata = \"/d\"\ncache = \"1MiB\"\n", "hub.cache must be at least 64MiB"},
		{"unknown unit", "[spoke]\ndata = \"/d\"\ncache = \"10 gigs\"\n", `f.toml:3: spoke.cache: size "10 gigs" has an unknown unit`},
		{"size without quotes", "[spoke]\ndata = \"/d\"\ncache = 10GB\n", "spoke.cache: invalid value `10GB`"},
		{"no-break space", "[spoke]\ndata =\u00a0\"/d\"\n", "no-break space"},
		{"curly quotes", "[spoke]\ndata = “/d”\n", "spoke.data: invalid value `“/d”`"},
		{"number in quotes", "[hub.backup]\r\nkeep = \"48\"\r\n", "hub.backup.keep: want a whole number without quotes, got `\"48\"`"},
		{"text for a list", "[spoke]\ncache_dirs = \"/a\"\n", "spoke.cache_dirs: want a list"},
		{"text for a boolean", "[spoke]\nprefetch = \"no\"\n", "spoke.prefetch: want true or false"},
		{"port alone", "[hub]\ndata = \"/d\"\nlisten = \"7070\"\n", `hub.listen must be host:port`},
		{"URL for an address", "[spoke]\ndata = \"/d\"\nhub = \"a:1, https://b:2\"\n", `got "https://b:2"`},
		{"endpoint without scheme", "[hub]\ndata = \"/d\"\n[[hub.source]]\nbucket = \"b\"\nendpoint = \"minio:9000\"\n", "hub.source.endpoint must start with"},
		{"URL for a bucket", "[hub]\ndata = \"/d\"\n[hub.bucket]\nkind = \"S3\"\nbucket = \"s3://b/p\"\n", "hub.bucket.bucket must be"},
		{"S3 keys without kind", "[hub]\ndata = \"/d\"\n[hub.bucket]\nbucket = \"b\"\n", "hub.bucket.kind is required"},
		{"variable", "[hub]\ndata = \"$HOME/d\"\n", `hub.data = "$HOME/d": environment variables`},
		{"mount without dir", "[spoke]\ndata = \"/d\"\n[[spoke.fuse]]\nportal = \"main\"\n", "spoke.fuse[0]"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			_, err := Parse("f.toml", []byte(c.text))
			if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "f.toml") {
				t.Fatalf("error %q does not say %q", err, c.want)
			}
		})
	}
}

func TestConfigDefaults(t *testing.T) {
	c, err := Parse("f.toml", []byte("[hub]\ndata = \"/d\"\n[spoke]\ndata = \"/s\"\ncache = \"2GiB\"\n"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(c.Hub.Listen, "127.0.0.1:") {
		t.Errorf("the hub listens on %s without being told", c.Hub.Listen)
	}
	if c.Spoke.Cache.Bytes != 2<<30 || c.Spoke.NFS.Listen != "" || !*c.Spoke.Prefetch {
		t.Errorf("spoke is %+v", c.Spoke)
	}
}

func TestSizes(t *testing.T) {
	const refused = -1
	for text, want := range map[string]int64{
		"4096B": 4096, "512MiB": 512 << 20, "10G": 10e9, "10Gi": 10 << 30, "10 gb": 10e9, "10gib": 10 << 30, "1.5TB": 15e11,
		"500KB": 500e3, "0.1GiB": 107374182, " 2\u00a0TiB ": 2 << 40, "1P": 1e15, "0": 0, "0B": 0, "12 bytes": 12, "010kB": 10e3,
		"10": refused, "": refused, "1,5GB": refused, "1,000MB": refused, "-1GB": refused, "10Gbit": refused, "1.5B": refused,
		"9999999PB": refused, "0.0001kB": refused, "GB": refused, "1e3MB": refused,
	} {
		got := Size{refused}
		if err := got.UnmarshalText([]byte(text)); got.Bytes != want || (err != nil) != (want == refused) {
			t.Errorf("%q is %d, want %d: %v", text, got.Bytes, want, err)
		}
	}
}

func TestDurations(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"15s": 15 * time.Second, "1h30m": 90 * time.Minute, "30d": 30 * day, "1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour,
		"2 weeks": 14 * day, "1h 30min": 90 * time.Minute, " 24H ": day, "10 MIN": 10 * time.Minute, "5us": 5000, "0": 0,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%q is %v, want %v: %v", text, got, want, err)
		}
	}
	for _, text := range []string{"", "15", "-1s", "1M", "1 month", "1y", "1,5h", "1:30", "1h30", "99999999w"} {
		if got, err := ParseDuration(text); err == nil || !strings.Contains(err.Error(), `"`+text+`"`) {
			t.Errorf("%q is %v: %v", text, got, err)
		}
	}
}

func TestEncodings(t *testing.T) {
	const text = "\ufeff[hub]\r\ndata = \"/dä\"\r\n"
	var little, big []byte
	for _, u := range utf16.Encode([]rune(text)) {
		little, big = append(little, byte(u), byte(u>>8)), append(big, byte(u>>8), byte(u))
	}
	for _, p := range [][]byte{[]byte(text), little, big} {
		if c, err := Parse("f.toml", p); err != nil || c.Hub.Data != "/dä" {
			t.Errorf("%q: %+v, %v", p, c.Hub, err)
		}
	}
}

func TestRelativePaths(t *testing.T) {
	for _, c := range []struct {
		name, data, cwd string
		files           []string
		want            string // relative to the test's directory; "" if it is refused
	}{
		{"found from the working directory", "state", "srv", []string{"srv/state/cluster"}, "srv/state"},
		{"found beside the file", "state", "srv", []string{"etc/state/cluster", "srv/state/unrelated"}, "etc/state"},
		{"found in both", "state", "srv", []string{"etc/state/cluster", "srv/state/cluster"}, "srv/state"},
		{"under another working directory", "state", "etc", []string{"srv/state/cluster"}, ""},
		{"new", "./state", "srv", nil, ""},
		{"home", "~/state", "srv", nil, "home/state"},
		{"a directory called ~ that an earlier release made", "~/state", "srv", []string{"srv/~/state/cluster"}, "srv/~/state"},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := t.TempDir()
			for _, name := range append(c.files, "etc/hub.toml", "srv/other") {
				os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700)
				if err := os.WriteFile(filepath.Join(root, name), []byte("[hub]\ndata = '"+c.data+"'\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			t.Setenv("HOME", root+"/home")
			t.Chdir(filepath.Join(root, c.cwd))
			cfg, err := Load("../etc/hub.toml")
			if c.want == "" {
				if err == nil || !strings.Contains(err.Error(), "hub.data") || !strings.Contains(err.Error(), root+"/etc/state") {
					t.Errorf("got %v", err)
				}
			} else if bucket, _ := filepath.Abs(cfg.Hub.Bucket.Path); err != nil || bucket != filepath.Join(root, c.want, "bucket") {
				t.Errorf("data is %q, bucket %q: %v", cfg.Hub.Data, bucket, err)
			}
		})
	}
}
