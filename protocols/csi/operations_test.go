package csi

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestOperationOutlastsItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &operations{ctx: t.Context(), byName: map[string]*operation{}}
		results, runs := make(chan error), 0
		call := func(ctx context.Context, id string) error {
			_, err := runOnce(ctx, o, "volume", &spec.DeleteVolumeRequest{VolumeId: id}, func(ctx context.Context) (int, error) {
				runs++
				err := <-results
				return 0, errors.Join(err, ctx.Err())
			})
			return err
		}
		impatient, cancel := context.WithCancel(t.Context())
		cancel()
		for _, c := range []struct {
			id   string
			want codes.Code
		}{{"a", codes.DeadlineExceeded}, {"a", codes.DeadlineExceeded}, {"b", codes.Aborted}} {
			if err := call(impatient, c.id); status.Code(err) != c.want {
				t.Errorf("%+v: got %v", c, err)
			}
		}

		failure := errors.New("too small")
		results <- failure
		synctest.Wait()
		if err := call(t.Context(), "a"); !errors.Is(err, failure) || runs != 1 {
			t.Errorf("after %d runs, the next call got %v, want the failure that nobody had waited for", runs, err)
		}
		close(results)
		if err := call(t.Context(), "a"); err != nil || runs != 2 {
			t.Errorf("after %d runs, a new attempt got %v", runs, err)
		}
	})
}
