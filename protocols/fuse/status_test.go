package fuse

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

func TestEveryCodeHasAnErrno(t *testing.T) {
	for c := fabric.OK + 1; int(c) < fabric.Codes; c++ {
		if statuses[c] == 0 {
			t.Errorf("%v has no errno", c)
		}
	}
}

func TestTheLogExplainsEIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		f := newFiles(Config{}, memfs.New(0o777, nil).Show("main", fabric.RootIno, fabric.Policy{}), slog.New(slog.NewTextHandler(&said, nil)))
		for range 2 {
			f.status(fabric.NotExist)
			for range 100 {
				f.status(&fabric.Error{Op: "flush", Code: fabric.Corrupt})
			}
			time.Sleep(eioLogInterval)
		}
		if got := said.String(); strings.Count(got, "\n") != 2 || strings.Count(got, "flush") != 2 {
			t.Errorf("two bursts of errors left in the log:\n%s", got)
		}
	})
}
