package transfer

import (
	"fmt"
	"net"
	"os/user"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// startSSHD runs OpenSSH's server, which admits the current user with alice's key, and returns its address.
func startSSHD(b *testing.B, s shell) string {
	root, err := unpack("sshd")
	must(b, err)
	addr, err := harness.FreeAddr()
	must(b, err)
	s.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "host_key")
	s.write("sshd_config", fmt.Appendf(nil, "ListenAddress %s\nHostKey %s/host_key\nAuthorizedKeysFile %s.pub\nPidFile none\nStrictModes no\n"+
		"AuthenticationMethods publickey\nForceCommand internal-sftp\nSubsystem sftp internal-sftp\n", addr, s.dir, s.w.key))
	// The server wants an account and a directory of its own. It gets them in a private mount namespace.
	s.write("start", fmt.Appendf(nil, `{ cat /etc/passwd; echo sshd:x:65534:65534::/run/sshd:/bin/false; } >passwd &&
		mount --bind passwd /etc/passwd && mount -t tmpfs none /run && mkdir /run/sshd && exec %s/usr/sbin/sshd -D -e -f sshd_config`, root))
	cmd := toolCommand(b.Context(), root, s.dir, "")
	cmd.Path, cmd.Args = "/usr/bin/unshare", []string{"unshare", "--mount", "sh", "start"}
	must(b, cmd.Start())
	b.Cleanup(func() { cmd.Wait() })
	harness.Eventually(b, "sshd listens", func() error {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return addr
}

// BenchmarkSFTPRead has OpenSSH's sftp read one file from a spoke's warm cache, and from OpenSSH's server on the local disk,
// in turn. It reports the medians, which include signing in. It needs root.
func BenchmarkSFTPRead(b *testing.B) {
	const size = 256 << 20
	harness.Root(b)
	w := openWorld(b, "", fronts(""))
	ours, theirs := w.at(b, w.west), w.at(b, w.west)
	ours.write("file", random(size))
	ours.sftp("put file main/file")
	self, err := user.Current()
	must(b, err)
	sshd := startSSHD(b, theirs)
	read := func(s shell, addr, user, file, options string) float64 {
		began := time.Now()
		if out, err := s.try("get "+file+" /dev/null", "sftp", s.copyOptions(addr, strings.Fields(options+" -b - "+user+"@127.0.0.1")...)...); err != nil {
			b.Fatal(err, out)
		}
		return size / 1e6 / time.Since(began).Seconds()
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	for _, c := range [][2]string{{"default-ciphers", ""}, {"both-aes128-gcm", "-c aes128-gcm@openssh.com"}} {
		b.Run(c[0], func(b *testing.B) {
			read(ours, w.west.Endpoint("sftp"), "alice", "main/file", c[1]) // warms the cache
			var spokefs, openssh []float64
			for b.Loop() {
				spokefs = append(spokefs, read(ours, w.west.Endpoint("sftp"), "alice", "main/file", c[1]))
				openssh = append(openssh, read(theirs, sshd, self.Username, ours.dir+"/file", c[1]))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(spokefs), "spokefs-MB/s")
			b.ReportMetric(median(openssh), "openssh-MB/s")
			b.ReportMetric(median(spokefs)/median(openssh), "ratio")
		})
	}
}
