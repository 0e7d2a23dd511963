package transfer

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// oddName has spaces, other scripts, and what URLs and XML must escape.
const oddName = "ünï 数据 50% #1 & <a>+.txt"

func TestPrograms(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts(""))
	for name, test := range map[string]func(shell){
		"sftp": testSFTP, "scp": testSCP, "ssh": testOnlySFTP, "lftp": testLFTP, "curl": testCurl, "litmus": testLitmus,
		"rclone-sftp": rcloneTest("sftp"), "rclone-ftp": rcloneTest("ftp"), "rclone-webdav": rcloneTest("webdav"),
	} {
		t.Run(name, func(t *testing.T) { test(w.at(t, w.west)) })
	}
}

func testSFTP(s shell) {
	big := random(3<<20 + 1)
	s.write("big", big)
	s.write("half", big[:1<<20])
	s.write("resumed", big[:12345])
	s.write("empty", nil)
	s.write("private/"+oddName, []byte("secret"))
	must(s.t, os.Chmod(filepath.Join(s.dir, "private", oddName), 0o600))
	must(s.t, os.Chtimes(filepath.Join(s.dir, "big"), time.Time{}, time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)))
	out := s.sftp(`ls
		mkdir main/sftp
		cd main/sftp
		put -fp big
		put empty
		put -r private
		put half continued
		reput big continued
		reget big resumed
		ln -s big link
		ln big second
		get link linked
		rename second empty
		chmod 640 continued
		ls -ln
		ls -ln private
		df .
		rm link
		-rmdir private
		-get missing
		-mkdir /portal`)
	contains(s.t, out, "3145729 Feb  3  2001 big", "-rw-r-----", "-rw-------", "1001     100", oddName,
		"Capacity", "not found", "Permission denied")
	s.hasLocal("resumed", big)
	s.hasLocal("linked", big)
	s.hasRemote("main/sftp/continued", big)
	s.hasRemote("main/sftp/empty", big)
	s.hasRemote("main/sftp/private/"+oddName, []byte("secret"))
	contains(s.t, s.sftp("ls main/sftp", "-c", "aes256-ctr"), "continued")
	contains(s.t, s.sftp("ls main/sftp", "-v"), "cipher: aes128-gcm")
}

func testSCP(s shell) {
	content, addr := random(600_000), s.node.Endpoint("sftp")
	s.write("tree/sub/"+oddName, content)
	s.run("scp", s.copyOptions(addr, "-rp", "tree", "alice@127.0.0.1:main/scp")...)
	s.write("short", content[:10]) // scp does not truncate when it opens, but afterwards
	s.run("scp", s.copyOptions(addr, "-r", "alice@127.0.0.1:/main/scp", "back")...)
	s.hasLocal("back/sub/"+oddName, content)
	s.run("scp", s.copyOptions(addr, "short", "alice@127.0.0.1:main/scp/sub/"+oddName)...)
	s.hasRemote("main/scp/sub/"+oddName, content[:10])
	must(s.t, os.Chmod(filepath.Join(s.dir, "short"), 0o444))
	s.run("scp", s.copyOptions(addr, "short", "alice@127.0.0.1:main/scp/read-only")...)
	s.hasRemote("main/scp/read-only", content[:10])
}

func testOnlySFTP(s shell) {
	own := s.node.Endpoint("sftp")
	for _, c := range []struct{ args, want string }{
		{"alice@127.0.0.1 true", "offers only SFTP"},
		{"-T alice@127.0.0.1", "offers only SFTP"},
		{"-W " + own + " alice@127.0.0.1", "stdio forwarding failed"},
		{"-N -oExitOnForwardFailure=yes -R 127.0.0.1:0:" + own + " alice@127.0.0.1", "remote port forwarding failed"},
		{"-s alice@127.0.0.1 other", "subsystem request failed"},
		{"-s bob@127.0.0.1 sftp", "Permission denied"}, // with alice's key
	} {
		out, err := s.try("", "ssh", append(s.sshOptions(own), strings.Fields("-oLogLevel=INFO "+c.args)...)...)
		if err == nil || !strings.Contains(out, c.want) {
			s.t.Errorf("ssh %s: %v: %s", c.args, err, out)
		}
	}
}

func testLFTP(s shell) {
	big := random(2<<20 + 1)
	s.write("tree/big", big)
	s.write("tree/empty", nil)
	s.write("tree/sub/"+oddName, []byte("line\r\nline\n"))
	s.write("half", big[:1<<20])
	s.write("resumed", big[:12345])
	out := s.lftp(`mirror -R tree main/lftp
		cd main/lftp
		put half -o continued
		put -c tree/big -o continued
		get -c big -o resumed
		mv continued moved
		chmod 600 moved
		mirror . back
		ls
		rm -r sub`)
	contains(s.t, out, "-rw------- ", "drwxr-xr-x")
	s.hasLocal("resumed", big)
	s.hasLocal("back/moved", big)
	s.hasLocal("back/empty", nil)
	s.hasLocal("back/sub/"+oddName, []byte("line\r\nline\n"))
	s.hasRemote("main/lftp/moved", big)
}

func testCurl(s shell) {
	content := random(700_000)
	ftp := "ftp://" + s.node.Endpoint("ftp") + "/main/curl/"
	api := s.node.Endpoint("http") + "/api/v1/"
	s.write("whole", content)
	s.write("half", content[:300_000])
	base := []string{"-q", "-sS", "--fail-with-body", "--cacert", s.certificate(), "-u", "alice:" + password}
	curl := func(args ...string) string {
		s.t.Helper()
		return s.run("curl", slices.Concat(base, args)...)
	}
	curl("--ssl-reqd", "--ftp-create-dirs", "-T", "half", ftp+"file")
	curl("--ssl-reqd", "--disable-epsv", "-C", "-", "-T", "whole", ftp+"file")
	for _, refused := range [][]string{{}, {"--ftp-ssl-control"}, {"--ssl-reqd", "--ftp-port", "127.0.0.1"}} {
		if out, err := s.try("", "curl", slices.Concat(base, refused, []string{"-T", "half", ftp + "file"})...); err == nil {
			s.t.Errorf("an upload with %q succeeds: %s", refused, out)
		}
	}
	s.hasRemote("main/curl/file", content)

	token := s.w.spokefs(s.t, "token", "create", "curl", "--user", "alice")
	token = regexp.MustCompile(`spokefs-api-\S+`).FindString(token)
	contains(s.t, curl("-H", "Authorization: Bearer "+token, "-T", "whole", api+"files/main/curl/a/b?parents=true"),
		`"size":700000`, `"uid":1001`)
	curl("-d", `{"to": "main/curl/copy"}`, api+"copy/main/curl/a/b")
	curl("-C", "-", "-o", "half", api+"files/main/curl/copy")
	s.hasLocal("half", content)
	contains(s.t, curl(api+"list/main/curl"), `"name":"a"`, `"name":"copy"`, `"name":"file"`)
	contains(s.t, curl(api+"openapi.json"), `"/versions/{path}"`)
}

// rclone configures the remote "fabric" for a protocol, and returns a function that runs rclone.
func (s shell) rclone(kind string) func(args ...string) string {
	secret := strings.TrimSpace(s.run("rclone", "--config=", "obscure", password))
	_, port, _ := strings.Cut(s.node.Endpoint(kind), ":")
	s.write("rclone.conf", fmt.Appendf(nil, "[fabric]\ntype = %s\nuser = alice\n%s\n", kind, map[string]string{
		"sftp":   fmt.Sprintf("host = 127.0.0.1\nport = %s\nkey_file = %s\nshell_type = none", port, s.w.key),
		"ftp":    fmt.Sprintf("host = 127.0.0.1\nport = %s\npass = %s\nexplicit_tls = true\nno_check_certificate = true", port, secret),
		"webdav": fmt.Sprintf("url = %s/dav\npass = %s", s.node.Endpoint("http"), secret),
	}[kind]))
	return func(args ...string) string {
		s.t.Helper()
		return s.run("rclone", s.rcloneOptions(args...)...)
	}
}

func (s shell) rcloneOptions(args ...string) []string {
	return append([]string{"--config=rclone.conf", "--retries=1", "--ca-cert", s.certificate()}, args...)
}

// rcloneTest syncs a tree to a directory and back, with several connections.
func rcloneTest(kind string) func(shell) {
	return func(s shell) {
		rclone := s.rclone(kind)
		files := map[string][]byte{"sub/" + oddName: random(1 << 20), "empty": nil}
		for i := range 10 {
			files[fmt.Sprint("many/", i)] = random(i * 5000)
		}
		for name, content := range files {
			s.write("tree/"+name, content)
		}
		dir := "fabric:main/rclone-" + kind
		rclone("sync", "tree", dir+"/first")
		rclone("move", dir+"/first", dir+"/second")
		rclone("copy", dir+"/second", "back")
		for name, content := range files {
			s.hasLocal("back/"+name, content)
		}
		rclone("purge", dir+"/second")
		if out := rclone("lsf", dir); out != "" {
			s.t.Errorf("left over: %s", out)
		}
	}
}

// testLitmus runs the WebDAV test suite. Two cases fail: we accept an empty namespace prefix, and have no shared locks.
func testLitmus(s shell) {
	for suite, want := range map[string][]string{
		"basic":    {"of 16 tests run: 16 passed"},
		"copymove": {"of 13 tests run: 13 passed"},
		"props":    {"of 30 tests run: 29 passed", "propfind_invalid2..... FAIL"},
		"locks":    {"of 34 tests run: 33 passed", "lock_shared........... FAIL"},
		"http":     {"of 3 tests run: 3 passed"},
	} {
		out, _ := s.try("", "usr/libexec/litmus/"+suite, "--htdocs", s.root+"/usr/share/litmus/htdocs",
			s.node.Endpoint("http")+"/dav/main/", "alice", password)
		contains(s.t, out, want...)
	}
}
