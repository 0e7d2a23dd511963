package export

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/internal/golden"
)

func TestStampsInADirectoryAreAsWritten(t *testing.T) {
	d := &directory{owner: NewOwner(9, "/top", true)}
	golden.Format(t, "testdata/directory-v1.golden", fmt.Appendln(nil,
		stampXattr, d.stampPrefix("f", &unix.Stat_t{Size: 3, Mtim: unix.NsecToTimespec(5)}),
		d.stampPrefix("d/", &unix.Stat_t{Mode: unix.S_IFDIR}), d.linkStamp("l", "f"), d.temporaryPrefix()))
}
