package transfer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pkg/sftp"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// TestAChangeTouchesOnlyWhatItNames works on a directory that has links to a data set beside it.
func TestAChangeTouchesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts(""))
	alice := harness.OpenSFTP(t, w.west.Endpoint("sftp"), "alice", password)
	all := clients(t, w.west, "alice")

	changes := map[string]func(s shell, run string){
		"lftp rm":     func(s shell, run string) { s.lftp("rm -r " + run) },
		"lftp mirror": func(s shell, run string) { s.lftp("mirror -R --delete local " + run) },
		"dav delete":  func(s shell, run string) { webAs(t, w.west, "alice").expect(204, "DELETE /dav/"+run) },
		"rest delete": func(s shell, run string) { webAs(t, w.west, "alice").expect(204, "DELETE files/"+run+"?recursive") },
	}
	changes["ftp rmd"] = func(s shell, run string) { s.lftp("quote RMD /" + run + "/input") } // as newer rclones remove it
	for _, kind := range []string{"ftp", "webdav"} {
		changes["rclone sync "+kind] = func(s shell, run string) { s.rclone(kind)("sync", "local", "fabric:"+run) }
		changes["rclone purge "+kind] = func(s shell, run string) { s.rclone(kind)("purge", "fabric:"+run) }
	}
	for _, kind := range []string{"ftp", "rest", "dav"} { // SFTP shows links, and writes through one as a mount does
		changes["upload "+kind] = func(s shell, run string) {
			must(s.t, all[kind].Put(run+"/latest", []byte("new")))
			must(s.t, all[kind].Put(run+"/input", []byte("new")))
			s.hasRemote(run+"/latest", []byte("new"))
		}
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			s, dir := w.at(t, w.west), "main/"+strings.ReplaceAll(name, " ", "-")
			must(t, alice.MkdirAll(dir+"/set"))
			must(t, alice.MkdirAll(dir+"/run"))
			must(t, all["sftp"].Put(dir+"/set/shard", []byte("data")))
			must(t, alice.Symlink("../set", dir+"/run/input"))
			must(t, alice.Symlink("../set/shard", dir+"/run/latest"))
			must(t, alice.Symlink("/usr/bin/python3", dir+"/run/python")) // which no listing shows
			s.write("local/latest", []byte("something else"))

			change(s, dir+"/run")
			s.hasRemote(dir+"/set/shard", []byte("data"))
			if target, err := alice.ReadLink(dir + "/run/input"); err == nil {
				t.Errorf("the link to %s is still there", target)
			}
		})
	}
	t.Run("nothing changes through a link", func(t *testing.T) { testThroughLink(t, w, alice) })
	t.Run("a refused change removes nothing", func(t *testing.T) { testRefusedChange(t, w, alice) })
	t.Run("a copy keeps a file private", func(t *testing.T) { testCopyKeepsMode(t, w, alice) })
	t.Run("ftp wildcards", func(t *testing.T) { testWildcards(t, w, alice) })
}

// testThroughLink names paths below a link to a directory, over the protocols that cannot show links.
func testThroughLink(t *testing.T, w *world, alice *sftp.Client) {
	const set, run = "main/through/set", "main/through/run"
	s, u, all := w.at(t, w.west), webAs(t, w.west, "alice"), clients(t, w.west, "alice")
	must(t, alice.MkdirAll(set+"/empty"))
	must(t, alice.MkdirAll(run))
	must(t, all["sftp"].Put(set+"/shard", []byte("data")))
	must(t, all["sftp"].Put(run+"/log", []byte("log")))
	must(t, alice.Symlink("../set", run+"/input"))
	s.write("local/input/shard", []byte("something else"))
	s.write("local/log", []byte("log"))
	describe := func() (state string) {
		for walk := alice.Walk(set); walk.Step(); {
			must(t, walk.Err())
			state += fmt.Sprintln(walk.Path(), walk.Stat().Mode(), walk.Stat().Size(), walk.Stat().ModTime())
		}
		return state
	}
	before := describe()
	refused := func(what, out string, err error) {
		t.Helper()
		// the second is rclone's
		if err == nil || !regexp.MustCompile("passes a symbolic link|is a file not a directory").MatchString(out) {
			t.Errorf("%s: %v\n%s", what, err, out)
		}
	}
	for _, command := range []string{
		"mirror -R --delete local /" + run, "put local/log -o input/new", "rm input/shard", "rmdir input/empty", "mkdir input/new",
		"mv input/shard taken", "mv log input/shard", "chmod 700 input", "chmod 600 input/shard",
	} {
		out, err := s.tryLFTP("cd /" + run + "; " + command)
		refused("lftp "+command, out, err)
	}
	for _, kind := range []string{"ftp", "webdav"} {
		s.rclone(kind) // writes the config file
		out, err := s.try("", "rclone", s.rcloneOptions("--low-level-retries=1", "sync", "local", "fabric:"+run)...)
		refused("rclone sync over "+kind, out, err)
		contains(t, s.rclone(kind)("cat", "fabric:"+run+"/input/shard"), "data")
	}
	u.expect(403, "DELETE /dav/"+run+"/input/shard")
	u.expect(403, "MKCOL /dav/"+run+"/input/new")
	u.expect(403, "MOVE /dav/"+run+"/input/shard", "Destination", "/dav/"+run+"/taken")
	u.expect(403, "COPY /dav/"+run+"/log", "Destination", "/dav/"+run+"/input/shard")
	u.expect(201, "COPY /dav/"+run+"/input/shard", "Destination", "/dav/"+run+"/copied")
	if after := describe(); after != before {
		t.Errorf("the target has changed from\n%sto\n%s", before, after)
	}
	for _, kind := range []string{"sftp", "rest"} { // these show links
		must(t, all[kind].Put(run+"/input/"+kind, []byte("new")))
		s.hasRemote(set+"/"+kind, []byte("new"))
	}
}

func testRefusedChange(t *testing.T, w *world, alice *sftp.Client) {
	u := webAs(t, w.west, "alice")
	for _, name := range []string{"new/file", "old/a", "old/private/b", "old/z"} {
		u.expect(201, "PUT files/main/refused/"+name+"?parents data")
	}
	must(t, w.hub.Admin.SetAccess(t.Context(), admin.Access{Portal: "main", Path: "/refused/old/private", UID: 1002, Mode: 0o755}))
	u.expect(403, "MOVE /dav/main/refused/new", "Destination", "/dav/main/refused/old")
	u.expect(403, "COPY /dav/main/refused/new", "Destination", "/dav/main/refused/old")
	u.expect(403, "DELETE /dav/main/refused/old")
	u.expect(403, "DELETE files/main/refused/old?recursive")
	for _, name := range []string{"new/file", "old/a", "old/private/b", "old/z"} {
		u.reads("files/main/refused/"+name, "data")
	}
	if entries, err := alice.ReadDir("main/refused"); err != nil || len(entries) != 2 {
		t.Errorf("%d entries are left: %v", len(entries), err)
	}
}

func testCopyKeepsMode(t *testing.T, w *world, alice *sftp.Client) {
	u := webAs(t, w.west, "alice")
	u.expect(201, "PUT files/main/modes/public?parents new")
	u.expect(201, "PUT files/main/modes/private old")
	must(t, alice.Chmod("main/modes/private", 0o600))
	u.expect(204, "COPY /dav/main/modes/public", "Destination", "/dav/main/modes/private")
	u.reads("files/main/modes/private", "new")
	info, err := alice.Stat("main/modes/private")
	must(t, err)
	if info.Mode() != 0o600 {
		t.Errorf("the copy has left the mode %v", info.Mode())
	}
}

func testWildcards(t *testing.T, w *world, alice *sftp.Client) {
	must(t, alice.MkdirAll("main/glob/sub"))
	for _, name := range []string{"a.txt", "b.txt", ".c.txt", "d.bin", "[a].txt", "sub/e.txt"} {
		file, err := alice.Create("main/glob/" + name)
		must(t, err)
		must(t, file.Close())
	}
	c, err := harness.OpenFTP(t, w.west.Endpoint("ftp"), "alice", password)
	must(t, err)
	must(t, c.ChangeDir("/main/glob"))
	for pattern, want := range map[string][]string{
		"*.txt": {"[a].txt", "a.txt", "b.txt"}, "sub/?.txt": {"sub/e.txt"}, "[!ab].*": {"d.bin"}, ".*": {".c.txt"},
		"[a].txt": {"[a].txt"}, "*.none": nil, "missing/*": nil,
	} {
		if got, err := c.NameList(pattern); !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("NLST %s: %q, %v", pattern, got, err)
		}
	}
	if err := c.ChangeDir("s*"); err == nil {
		t.Error("a pattern passes for a directory")
	}
}

// lftp runs commands over FTP, and returns their output.
func (s shell) lftp(commands string) string {
	s.t.Helper()
	out, err := s.tryLFTP(commands)
	if err != nil {
		s.t.Fatalf("lftp %s: %v\n%s", commands, err, out)
	}
	return out
}

func (s shell) tryLFTP(commands string) (string, error) {
	const script = `set cmd:fail-exit yes; set net:max-retries 1; set ftp:ssl-force yes; set ssl:ca-file %s; open -u "alice,%s" ftp://%s; %s`
	return s.try("", "lftp", "--norc", "-c", fmt.Sprintf(script, s.certificate(), password, s.node.Endpoint("ftp"), commands))
}
