package doctor

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitsForACoreAreNotTheDisksTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := unnamedFile(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		waited := time.Hour
		took, err := timeSyncedWrite(f, []byte("x"), func() time.Duration {
			time.Sleep(5 * time.Second) // twice, and nothing else takes simulated time
			waited += 9 * time.Second
			return waited
		})
		if took != time.Second || err != nil {
			t.Errorf("10s with a wait of 9s count as %v: %v", took, err)
		}
	})
}
