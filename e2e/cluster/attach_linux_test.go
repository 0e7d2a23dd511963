package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

// A spoke and a hub node attach another hub while they serve, use its data over a restart, and detach it.
func TestAttachedHubs(t *testing.T) {
	needsFUSE(t)
	ctx, us, eu := t.Context(), harness.Open(t, harness.Spec{}), harness.Open(t, harness.Spec{})
	spoke, err := us.Join(ctx, "gpu", harness.Spec{S3: true})
	must(t, err)
	must(t, us.Hub.Admin.Write(ctx, "main", "/file", strings.NewReader("from us")))
	must(t, eu.Hub.Admin.Write(ctx, "main", "/file", strings.NewReader(strings.Repeat("from eu", 10_000))))
	token := func(w *harness.World, name, grant string) string {
		out, err := w.Spokefs("spoke", "token", name, "--namespace", grant, "--socket", w.Hub.Socket())
		must(t, err)
		return string(out)
	}

	run(t, us, spoke, false, "own hub", "spoke", "attach", "us", token(us, "again", "main"))
	valid := token(eu, "gpu", "main")
	run(t, us, spoke, false, "a-z and 0-9", "spoke", "attach", "../eu", valid)
	run(t, us, spoke, true, "portals: eu-main", "spoke", "attach", "eu", valid)
	run(t, us, spoke, false, "attached as eu already", "spoke", "attach", "europe", token(eu, "gpu", "main"))
	run(t, us, us.Hub, true, "portals: eu-main", "spoke", "attach", "eu", token(eu, "us-hub", "ro:main"))
	run(t, us, us.Hub, false, "attached as eu already", "spoke", "attach", "eu", valid)
	for _, n := range []*harness.Node{spoke, us.Hub} {
		run(t, us, n, true, "from us", "cat", "main:/file")
		run(t, us, n, true, "from eu", "cat", "eu-main:/file")
		run(t, us, n, true, "eu.main", "status")
	}
	if err := us.Hub.Admin.Write(ctx, "eu-main", "/new", strings.NewReader("x")); err == nil {
		t.Error("a read-only grant took a write")
	}

	// The node's own keys reach both hubs' data, and the attached hub has no access to the node.
	for _, c := range []struct {
		w      *harness.World
		bucket string
		works  bool
	}{{us, "eu-main", true}, {eu, "main", false}, {eu, "eu-main", false}} {
		_, err := harness.S3(spoke.Endpoint("s3"), c.w.Key.Access, c.w.Key.Secret).HeadObject(ctx, &s3.HeadObjectInput{Bucket: &c.bucket, Key: new("file")})
		if (err == nil) != c.works {
			t.Errorf("%+v: %v", c, err)
		}
	}
	harness.Eventually(t, "the attached hub sees the node", func() error {
		if out, err := eu.Spokefs("status", "--node", "gpu", "--socket", eu.Hub.Socket()); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	run(t, eu, eu.Hub, false, "only from its own hub", "cat", "main:/file", "--node", "gpu")

	// What the node has not published when it is killed reaches the attached hub after its restart.
	dir := filepath.Join(us.Dir, "eu-mnt")
	must(t, os.Mkdir(dir, 0o755))
	_, err = us.Spokefs("mount", "eu-main", dir, "--data", spoke.Data())
	must(t, err)
	run(t, us, spoke, false, "unmount it first", "spoke", "detach", "eu")
	must(t, os.WriteFile(filepath.Join(dir, "result"), []byte("trained"), 0o644))
	spoke.Kill()
	must(t, spoke.Start(ctx))
	run(t, eu, eu.Hub, true, "trained", "cat", "main:/result")
	run(t, us, spoke, true, "trained", "cat", "eu-main:/result")

	run(t, us, spoke, true, "", "spoke", "detach", "eu")
	run(t, us, spoke, false, "eu-main", "cat", "eu-main:/file")
	run(t, us, spoke, true, "from us", "cat", "main:/file")
	if left, _ := filepath.Glob(filepath.Join(spoke.Data(), "hubs", "*")); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	run(t, us, spoke, true, "portals: eu-main", "spoke", "attach", "eu", token(eu, "gpu", "main"))
	run(t, us, spoke, true, "from eu", "cat", "eu-main:/file")
}
