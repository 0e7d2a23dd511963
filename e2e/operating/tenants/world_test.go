package tenants

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell runs the program as somebody who has a home directory of their own.
type shell struct {
	t    testing.TB
	env  []string
	home string
}

func newShell(t testing.TB, env ...string) shell { return shell{t, env, t.TempDir()} }

func (s shell) try(input, line string) (string, error) {
	binary, err := harness.Binary()
	must(s.t, err)
	cmd := exec.Command(binary, strings.Fields(line)...)
	cmd.Env, cmd.Stdin = append([]string{"HOME=" + s.home}, s.env...), strings.NewReader(input+"\n")
	out, err := cmd.Output()
	if failed, ok := err.(*exec.ExitError); ok {
		out = failed.Stderr
	}
	return strings.TrimSpace(string(out)), err
}

func (s shell) run(line string) string { s.t.Helper(); return s.feed("", line) }

func (s shell) feed(input, line string) string {
	s.t.Helper()
	out, err := s.try(input, line)
	if err != nil {
		s.t.Fatalf("spokefs %s: %v: %s", line, err, out)
	}
	return out
}

// world is a hub with the namespace "main", which has no tenant.
type world struct {
	*harness.World
	t        testing.TB
	operator shell
}

func openWorld(t testing.TB, hub harness.Spec) *world {
	hub.Config += "[hub.api]\nlisten = '127.0.0.1:0'\n"
	w := &world{World: harness.Open(t, hub), t: t}
	w.operator = newShell(t, "SPOKEFS_SOCKET="+w.Hub.Socket())
	return w
}

// addTenant creates a tenant, and returns the shell of its admin, who has logged in.
func (w *world) addTenant(name, flags string) shell {
	w.operator.run("tenant create " + name + " " + flags)
	w.operator.run("user create " + name + "-admin --role admin --tenant " + name)
	own, api := newShell(w.t), w.apiEndpoint()
	own.feed(w.token(name+"-admin", "laptop"), "login "+api.Address+" --fingerprint "+api.Note)
	return own
}

func (w *world) apiEndpoint() admin.Endpoint {
	status, err := w.Hub.Admin.Status(w.t.Context())
	must(w.t, err)
	return status.Endpoints[slices.IndexFunc(status.Endpoints, func(e admin.Endpoint) bool { return e.Protocol == "api" })]
}

func (w *world) token(user, name string) string {
	token, err := w.Hub.Admin.CreateAPIToken(w.t.Context(), admin.TokenRequest{User: user, Name: name, TTL: time.Hour})
	must(w.t, err)
	return token.Secret
}

// key is an S3 key as the program prints it.
type key struct {
	Access string `json:"access_key_id"`
	Secret string `json:"secret_access_key"`
}

// rootKey creates a key for which no file mode is an obstacle.
func (s shell) rootKey() (k key) {
	must(s.t, json.Unmarshal([]byte(s.run("key create --uid 0 --gid 0 --json")), &k))
	return k
}

func (k key) at(n *harness.Node) *s3.Client { return harness.S3(n.Endpoint("s3"), k.Access, k.Secret) }
