package smb

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

var (
	judges = flag.Bool("judges", false, "also run the kernel's cifs client and smbtorture")
	cases  = flag.String("cases", "testdata/torture.txt", "the file that lists smbtorture's cases")
)

func needJudges(t *testing.T) {
	if !*judges {
		t.Skip("it installs Samba's test suite and takes minutes, so only 'make smb-judges' runs it")
	}
}

func TestKernelClient(t *testing.T) {
	needJudges(t)
	lan := harness.OpenNet(t)
	s := openSite(t, lan, "mount.cifs:cifs-utils")
	m := lan.Machine(t, "cifs", "nls_utf8", "hmac", "cmac", "ccm", "gcm", "sha512_generic", "ctr", "ghash-generic")
	must(t, m.Boot())
	for _, options := range []string{"vers=2.1", "vers=3.1.1", "vers=3.1.1,seal"} {
		m.Run(fmt.Sprintf("mkdir -p /tmp/m && PASSWD=%s mount.cifs //%s/main /tmp/m -o user=alice,actimeo=0,iocharset=utf8,%s && cd /tmp/m || { dmesg | tail; false; }",
			s.alice.Password, s.spoke.Host().Addr, options))
		sum := m.Run(`head -c 5M /dev/urandom >/tmp/big && mkdir "a d" && cp /tmp/big "a d/1" && mv "a d/1" "a d/данные" && sha256sum </tmp/big`)
		content, err := os.ReadFile(filepath.Join(s.fuse, "a d/данные"))
		must(t, err)
		s.expect(sum, fmt.Sprintf("%x", sha256.Sum256(content)))

		m.Run(`printf "old old " >open && exec 7<>open && head -c 4 <&7`)
		s.write("open", "new new ", 0)
		s.expect(m.Run("head -c 4 <&7"), "new") // in a file that has stayed open

		f, err := os.OpenFile(filepath.Join(s.fuse, "open"), os.O_RDWR, 0)
		must(t, err)
		must(t, syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Len: 4}))
		if out, err := m.Try("flock -n 7"); err == nil {
			t.Errorf("%s: got a lock that the other site has: %s", options, out)
		}
		must(t, f.Close())
		m.Run(`flock -n 7 && exec 7>&- && rm -r "a d" open && cd / && umount /tmp/m`)
	}
}

func TestSmbtorture(t *testing.T) {
	needJudges(t)
	s := openSite(t, nil, "smbtorture:samba-testsuite")
	list, err := os.ReadFile(*cases)
	must(t, err)
	for _, name := range regexp.MustCompile(`(?m)^smb2\.\S+`).FindAllString(string(list), -1) {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			out, err := s.alice.Command(ctx, "smbtorture", "--option=torture:samba3=yes", s.alice.Share("main"), name).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "\nsuccess: ") {
				t.Errorf("%v: %s", err, out[max(0, len(out)-600):])
			}
			left, _ := filepath.Glob(filepath.Join(s.fuse, "*"))
			for _, path := range left {
				must(t, os.RemoveAll(path))
			}
		})
	}
}
