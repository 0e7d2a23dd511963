package main

import (
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// raiseGains lists what stays off until the operator raises the cluster version. Every other feature raises the version
// when it is first used.
var raiseGains = []struct {
	version uint32
	text    string
}{
	{fabric.VersionUploadQueue, "uploads use all hub nodes, and wait their turn when the hub is busy"},
	{fabric.VersionPlanes, "model weights are compressed better"},
	{fabric.VersionOffers, "the nodes of a site share what they write, instead of fetching it from the hub"},
	{fabric.VersionHomes, "the last use of each S3 key is recorded"},
	{fabric.VersionDirectoryImports, "a read refreshes an imported file that has changed at its source"},
	{fabric.VersionImportMerge, "imports keep snapshots, migrated content and users' changes when the source changes"},
	{fabric.VersionSiteClients, "NFS clients keep their locks when they move between the nodes of a spoke"},
	{fabric.VersionCachedLocks, "locks that nobody else wants need no round trip"},
	{fabric.VersionWriteOrder, "a lost node cannot cost a job its last checkpoint"},
	{fabric.VersionWriteOrder, "ls -l does not wait for another site's upload"},
}

// raiseAdvice returns lines that say what 'hub raise' would bring, or "" if it would bring nothing. current is 0 at a
// spoke that has not reached its hub.
func raiseAdvice(current, newest uint32) string {
	var gains strings.Builder
	for _, gain := range raiseGains {
		if current < gain.version && gain.version <= newest {
			fmt.Fprintf(&gains, "    - %s\n", gain.text)
		}
	}
	if current == 0 || gains.Len() == 0 {
		return ""
	}
	return fmt.Sprintf("  Once all nodes support version %d, run 'spokefs hub raise' at the hub. Then:\n%s", newest, &gains)
}
