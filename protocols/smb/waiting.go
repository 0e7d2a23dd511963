package smb

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/caller"
)

// watchAfterOutage is how long after an outage each change looks for its client, which is too slow to do always. By then
// Samba has worked off the requests that had queued up.
const watchAfterOutage = 30 * time.Second

// WaitingFor tells the mount whether the client that a thread of smbd serves is still there. Each client has its own process,
// which does not notice a hang-up while it waits for the file system.
func (p *sharedPortal) WaitingFor(thread uint32) caller.Waiting {
	return func(within time.Duration) bool {
		return within > watchAfterOutage || !disconnected(fmt.Sprint("/proc/", thread))
	}
}

// disconnected reports whether the process with that directory in /proc is known to have no established TCP connection.
func disconnected(process string) bool {
	descriptors, _ := filepath.Glob(process + "/fd/*")
	open := map[string]bool{}
	for _, name := range descriptors {
		if target, err := os.Readlink(name); err == nil {
			open[target] = true
		}
	}
	ipv4, err := os.ReadFile(process + "/net/tcp")
	if err != nil || len(open) == 0 {
		return false
	}
	ipv6, _ := os.ReadFile(process + "/net/tcp6") // missing on a machine without IPv6
	for line := range strings.Lines(string(ipv4) + string(ipv6)) {
		const stateColumn, inodeColumn, established = 3, 9, "01"
		if f := strings.Fields(line); len(f) > inodeColumn && f[stateColumn] == established && open["socket:["+f[inodeColumn]+"]"] {
			return false
		}
	}
	return true
}
