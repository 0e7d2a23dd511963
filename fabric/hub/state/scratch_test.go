package state

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage/disk"
)

func TestClearedMarksLeaveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := OpenScratch(disk.NewMem(), "marks")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for range 40 {
			s.DeleteRange([]byte("m"), []byte("n"))
			for i := range 100 {
				s.Set(fmt.Append(nil, "m", i), make([]byte, 500))
			}
			time.Sleep(time.Minute)
		}
		if size := s.db.Metrics().MemTable.Size; size > 1<<20 {
			t.Errorf("50 kB of marks take %d bytes", size)
		}
	})
}
