package main

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// says checks that a command succeeds and prints a text on either stream, or nothing at all if text is "".
func (s shell) says(line, text string) {
	s.t.Helper()
	if out, err := s.typing("", line); err != nil || !strings.Contains(out, text) || text == "" && out != "" {
		s.t.Errorf("spokefs %s: got %q and %v, want %q", line, out, err, text)
	}
}

// newShellAtHub starts a hub with the file data:/file. Commands talk to it.
func newShellAtHub(t *testing.T) shell {
	sh := newShell(t)
	sh.startHub()
	sh.env = append(sh.env, "SPOKEFS_SOCKET=hub")
	sh.write("file", "content")
	must(t, os.Chmod(sh.dir+"/file", 0o644)) // the copy keeps its mode
	sh.run("cp file data:/file")
	return sh
}

func TestATeamsFolderNeedsNoMount(t *testing.T) {
	sh := newShellAtHub(t)
	sh.says("portal create team --namespace data --path /team --umask 007", `until data has the directory "/team"`)
	sh.fails("ls team:/", "that it exports is missing")
	sh.fails("mount team mnt --data hub", "that it exports is missing")
	sh.run("mkdir data:/team")
	sh.fails("set-access data:/team --owner 0:2000 --mode rwx", "--mode must be octal")
	sh.run("set-access data:/team --owner 0:2000 --mode 2770")
	sh.says("ls -l data:/", "drwxrws---")
	sh.run("cp file team:/plan")
	sh.says("ls -l team:/", "-rw-rw----  1  0  2000")

	sh.says("portal create view --namespace data --path /team --read-only", "")
	sh.fails("cp file view:/plan", "view:/plan: read-only: the portal")
	sh.says("portal update view --path /file", `until data has the directory "/file"`)
	sh.run("snapshot create data v1")
	sh.says("portal update view --path / --snapshot v1 --read-only=false", "stays read-only")
}

func TestCredentialsThatCannotWorkSaySo(t *testing.T) {
	sh := newShellAtHub(t)
	sh.says("user create bob --uid 7 --read-only --portals data,dtaa", `no portal is called "dtaa"`)
	sh.says("user update bob --portals data", "")
	sh.says("key create --owner bob --buckets dtaa", `no portal is called "dtaa"`)
	sh.says("key list", " read-only ")
	sh.run("user update bob --disabled")
	sh.says("key list", " none ")
	sh.says("key create --owner bob", "while the user bob is disabled")
	sh.says("token create ci --user bob", "while the user bob is disabled")
}

func TestAMountOverFilesSaysSo(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShellAtHub(t)
	must(t, os.Mkdir(sh.dir+"/used", 0o755))
	sh.write("used/result", "content")
	sh.says("mount data used --data hub", `such as "result"`)
	sh.says("mount data unused --data hub", "")
}

func TestMistakesWithTheBucketGetOneLine(t *testing.T) {
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	plain := httptest.NewServer(refuse)
	defer plain.Close()
	private := httptest.NewUnstartedServer(refuse)
	private.Config.ErrorLog = log.New(io.Discard, "", 0)
	private.StartTLS()
	defer private.Close()
	const key = "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b"
	parent := newShell(t)
	var all sync.WaitGroup // some wait between their attempts
	for _, c := range []struct{ name, env, endpoint, want string }{
		{"key", key, plain.URL, "refuses these credentials"},
		{"half", "AWS_ACCESS_KEY_ID=a", plain.URL, "set both"},
		{"profile", "AWS_PROFILE=none", plain.URL, "correct AWS_PROFILE"},
		{"authority", key, private.URL, "unknown authority: name a file"},
		{"scheme", key, "https://" + plain.Listener.Addr().String(), "begin it with http://"},
		{"closed", key, "http://" + parent.addr(), "connection refused): check --endpoint"},
	} {
		sh := parent
		sh.env = strings.Fields(c.env)
		line := "hub init --no-start --bucket s3://packs --region us-east-1 --endpoint " + c.endpoint + sh.hubMachine(c.name)
		all.Go(func() {
			if _, err := sh.try(line); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: %v", c.name, err)
			}
		})
	}
	all.Wait()
}

func TestAContainerCanNameItsMachine(t *testing.T) {
	sh := newShell(t)
	sh.env = []string{"SPOKEFS_MACHINE=gpu-7"}
	sh.startHub()
	sh.says("status --socket hub", ", on gpu-7\n")
}

func TestAMountWithoutASpokeLeavesNoDirectory(t *testing.T) {
	sh := newShell(t)
	sh.fails("mount data mnt --data none", "pass a node's directory in --data")
	if _, err := os.Stat(sh.dir + "/none"); err == nil {
		t.Error("the data directory was created")
	}
}

func TestACommandThatFindsNothingSaysSo(t *testing.T) {
	testenv.Long(t)
	sh := newShellAtHub(t)
	sh.run("user create bob --uid 7")
	sh.run("group create team")
	sh.run("spoke token west --namespace data")
	sh.run("user smb-password bob")
	for _, line := range []string{"user smb-password bob --remove", "group remove team", "spoke withdraw west data", "spoke revoke west"} {
		sh.says(line, "")
	}
	for line, text := range map[string]string{
		"user remove bbo":                  "user bbo: not exist",
		"user password bob --remove":       "has no password",
		"user smb-password bob --remove":   "has no SMB password",
		"user ssh-key remove bob SHA256:x": "not exist",
		"token remove ci --user bob":       "not exist",
		"group remove team":                "group team: not exist",
		"key remove bob":                   "no key has the ID",
		"portal remove dtaa":               "no portal is named",
		"tenant remove acme":               "not exist",
		"spoke withdraw west data":         "not exist",
		"spoke revoke wets":                "not exist",
		"spoke revoke west/a":              "no record of it",
		"hub remove other":                 "no node is called",
		"namespace remove dtaa":            "dtaa",
		"snapshot remove data v1":          "not exist",
		"quota remove data":                "not exist",
		"unpin data:/file":                 "not exist",
		"import s3://b data --pause":       "not exist",
		"export data s3://b --remove":      "not exist",
		"spoke withdraw wets":              "see 'spokefs spoke list'",
		"gc dtaa":                          "see 'spokefs namespace list'",
		"snapshot create data a/b":         "must be a file name",
		"import /nas data:/.snapshot/x":    "import to another path",
		"import s3://b data:/file/x":       "a file is in the way",
		"undelete-pack data nope":          "await deletion",
		"outcome 7":                        "not the ID of an operation",
		"revoke data --accept-loss":        "not exist",
	} {
		sh.fails(line, text)
	}
	sh.says("residency remove data", "no rule to remove")
	sh.says("snapshot schedule data --never", "no schedule to end")
	sh.says("spoke revoke west", "revoked already")
	sh.says("token list --user bbo", "no token belongs")
	sh.says("hub raise", "the cluster version is")
	sh.fails("hub raise --hold", "already")
	sh.says("spoke remove west", "")
	sh.fails("spoke remove west", "not exist")
	sh.says("user remove bob", "")
}

func TestFinishingAnImportKeepsItsOwner(t *testing.T) {
	testenv.Long(t)
	sh, minio := newShell(t), harness.OpenMinIO(t)
	sh.env = []string{"SPOKEFS_SOCKET=hub", "AWS_ACCESS_KEY_ID=" + minio.Access, "AWS_SECRET_ACCESS_KEY=" + minio.Secret}
	sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\n[hub.bucket]\nkind = 's3'\nbucket = '%s'\nprefix = 'hub'\nendpoint = '%s'\n",
		sh.addr(), minio.Bucket, minio.Endpoint)
	sh.start("hub hub.toml").await("ready\n")
	sh.run("namespace create data")
	source := "s3://" + minio.Bucket + "/set"
	sh.run("cp hub.toml data:/late")
	sh.run("export data " + source)
	sh.says("import "+source+" data:/in --uid 7 --gid 8 --no-metadata --exclude *", "found nothing to import")
	sh.says("import "+source+" data:/in --finish --exclude none", "all below "+source+"/ may be deleted")
	sh.says("ls -l data:/in/late", "  7  8  ")
}
