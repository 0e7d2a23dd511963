package setup

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestAdviceOnANetworkErrorGoesByItsType(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	for err, blamesStore := range map[error]bool{
		fmt.Errorf("s3: list credentials-archive/: %w", refused):             true,
		fmt.Errorf("s3: list b/: %w: %w", storage.ErrNoCredentials, refused): false,
	} {
		if got := adviseOnBucket(err).Error(); strings.Contains(got, "cannot reach the store") != blamesStore {
			t.Errorf("the advice on %q is %q", err, got)
		}
	}
}
