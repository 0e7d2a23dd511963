package planfs

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

type uploading struct{ fabric.Portal }

func (uploading) UploadProgress() int64 { return 7 }

// Every mount's portal is wrapped, and the close of an exiting process waits only while it sees progress.
func TestAPortalShowsTheProgressOfUploads(t *testing.T) {
	if got := fabric.UploadProgress(&portal{Portal: uploading{}}); got != 7 {
		t.Errorf("got %d", got)
	}
}
