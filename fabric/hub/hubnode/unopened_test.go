package hubnode

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

func TestANamespaceThatDoesNotOpenHoldsBackNoOther(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	n := startNode(t, t.TempDir(), 1, "")
	obstacle := filepath.Join(n.cfg.Hub.Data, "namespaces", "broken")
	must(t, errors.Join(os.MkdirAll(filepath.Dir(obstacle), 0o700), os.WriteFile(obstacle, nil, 0o600)))
	if n.hub.CreateNamespace(t.Context(), "broken") == nil {
		t.Fatal("the namespace opens without its directory")
	}
	must(t, n.hub.CreateNamespace(t.Context(), "later"))
	must(t, os.Remove(obstacle))
	eventually(t, "the namespace opens", func() bool { return second(n.hub.Engine("broken")) == nil })
}
