package transfer

import (
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// TestAnOutageIsTemporary stops the hub of a spoke. No client is told that a file is missing or a password is wrong.
func TestAnOutageIsTemporary(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts(""))
	w.spokefs(t, "portal", "create", "quick", "--namespace", "main", "--fail-after", "1s")
	w.addUser(t, "carol", 1003)
	s, all := w.at(t, w.west), clients(t, w.west, "alice")
	harness.Eventually(t, "the spoke has the portal", func() error { return all["ftp"].Put("quick/file", []byte("data")) })
	w.hub.Kill()
	harness.Eventually(t, "the lease expires", func() error {
		_, err := all["sftp"].Get("quick/file")
		return unless(err != nil)
	})

	curl := func(user string, args ...string) string {
		out, _ := s.try("", "curl",
			append([]string{"-q", "-sv", "--ssl-reqd", "--cacert", s.certificate(), "-u", user + ":" + password}, args...)...)
		return out
	}
	url := "ftp://" + w.west.Endpoint("ftp")
	s.write("local", []byte("new"))
	for command, out := range map[string]string{
		"CWD":  curl("alice", url+"/quick/file"),
		"SIZE": curl("alice", "--ftp-method", "nocwd", url+"/quick/file"),
		"STOR": curl("alice", "--ftp-method", "nocwd", "-T", "local", url+"/quick/new"),
		"DELE": curl("alice", "-Q", "DELE /quick/file", url),
		"PASS": curl("carol", url),
	} {
		if _, after, _ := strings.Cut(out, "> "+command); !strings.Contains(after, "< 421 ") || strings.Contains(after, "< 5") {
			t.Errorf("%s:\n%s", command, out)
		}
	}
	out, _ := s.try("get /quick/file", "sftp", s.copyOptions(w.west.Endpoint("sftp"), "-b", "-", "alice@127.0.0.1")...)
	contains(t, out, "cannot be reached")
}
