package nfssite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// Linux sends a write again if its COMMIT has another verifier, and close does not wait for that.
func TestVersion3SendsEachWriteOnce(t *testing.T) {
	t.Parallel()
	s := openSite(t, 2*shortLease, 3, harness.Spec{Config: withPeers + withNFS})
	b := s.startBalancer()
	m := s.lan.Machine(t)
	must(t, m.Boot())
	m.Run(fmt.Sprintf("mkdir /tmp/m && mount -t nfs -o %s,nconnect=6,wsize=65536 %s:/main /tmp/m", version3, b.at.Addr))
	const size = 2 << 20
	sent := 0
	save := func(line string) {
		t.Helper()
		for _, name := range []string{"a", "b", "c"} {
			m.Run(fmt.Sprintf("yes %s | head -c %d >/tmp/m/%s; sync", line, size, name))
			sent += size
			if s.contentAtHub(name) != strings.Repeat(line+"\n", size/2) {
				t.Errorf("%s does not have version %s", name, line)
			}
		}
		if got := m.Run(`awk '$1 == "bytes:" { print $7 }' /proc/self/mountstats`); got != fmt.Sprint(sent) {
			t.Fatalf("the client has sent %s bytes for %d", got, sent)
		}
	}
	save("1")
	b.use(s.nodes[1:]...)
	save("2")
	must(t, s.nodes[0].Stop())
	save("3")
}
