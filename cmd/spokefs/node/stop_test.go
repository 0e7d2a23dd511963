package node

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStopLastsWhileUploadsMakeProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const uploading = 5 * time.Minute
		began := time.Now()
		ctx, cancel := whileGrowing(t.Context(), func() int64 { return int64(min(time.Since(began), uploading) / time.Microsecond) })
		defer cancel()
		<-ctx.Done()
		if took := time.Since(began); took != uploading+stopPatience {
			t.Errorf("it ended after %v", took)
		}
	})
}
