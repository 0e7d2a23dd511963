package nfs

import (
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"
	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// commitOver writes a file at a spoke behind a link, and returns the status of its COMMIT and how long that took.
func commitOver(t *testing.T, h *local.Hub, link string, version, size int) (nfsv3.Nfsstat3, time.Duration) {
	node := h.Shaped("far", spoke.Config{}, local.ParseShape(t, link), 64<<20)
	s := &outageSite{t: t, server: New(Config{}, node.Site, slog.New(slog.DiscardHandler))}
	portal := node.Portal("main")
	fs := portal.As(fabric.Root())
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	a, _, err := fs.Make(t.Context(), fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
	must(err)
	f, err := fs.Open(t.Context(), a.Ino, fabric.OpenWrite)
	must(err)
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	_, _, err = f.WriteAt(t.Context(), data, 0)
	must(err)

	var file xdr.Encoder
	handle := portal.Handle(a.Ino)
	file.Opaque(handle[:])
	call := callOf(1, rpc.ProgramNFS, 21, file.Buf, be(0, 0, 0))
	if version == 4 {
		call = s.inSession(file.Buf, be(uint32(nfsv4.OP_COMMIT), 0, 0, 0))
	}
	began := time.Now()
	reply := s.send(call, time.Hour)
	return nfsv3.Nfsstat3(binary.BigEndian.Uint32(reply)), time.Since(began)
}

// Linux sleeps for 5 s after JUKEBOX, however soon the upload ends.
func TestACommitWaitsWhileTheUploadAdvances(t *testing.T) {
	for _, version := range []int{3, 4} {
		synctest.Test(t, func(t *testing.T) {
			status, took := commitOver(t, local.NewHub(t), "60ms,4mbit", version, 10<<20) // one batch
			if status != nfsv3.NFS3_OK || took < 3*defaultStuck {
				t.Errorf("version %d: status %d after %v", version, status, took)
			}
		})
	}
}

func TestACommitGetsJukeboxWhenTheBucketStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		h.Bucket.Cloud.Latency = time.Minute
		status, took := commitOver(t, h, "60ms,100mbit", 3, 1<<20)
		if status != nfsv3.NFS3ERR_JUKEBOX || took > 2*defaultStuck {
			t.Errorf("status %d after %v", status, took)
		}
	})
}

// A soft mount fails a call that has had no reply for three minutes.
func TestACommitGetsAReplyBeforeItsClientGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, took := commitOver(t, local.NewHub(t), "60ms,2mbit", 3, 45<<20)
		if status != nfsv3.NFS3ERR_JUKEBOX || took < 2*time.Minute || took >= 3*time.Minute {
			t.Errorf("status %d after %v", status, took)
		}
	})
}
