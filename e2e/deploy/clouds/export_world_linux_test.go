package clouds

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

func startS3(t *testing.T) (cloud, *harness.MinIO) {
	m := harness.OpenMinIO(t)
	credentials := filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(credentials, []byte(m.Access+"\n"+m.Secret+"\n"), 0o600))
	return cloud{kind: "s3", scheme: "s3", endpoint: m.Endpoint, credentials: credentials, create: func(t *testing.T, bucket string) {
		_, err := m.Client().CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
		must(t, err)
	}}, m
}

// archive creates the bucket "archive", and returns the lines with which a hub reaches it.
func (c cloud) archive(t *testing.T) string {
	c.create(t, "archive")
	return fmt.Sprintf("[[hub.source]]\nbucket = \"%s://archive\"\nendpoint = %q\ncredentials = %q\n", c.scheme, c.endpoint, c.credentials)
}

// mounted is a hub with a mount.
type mounted struct {
	*harness.World
	t   *testing.T
	dir string
	env []string // of scripts
}

func mountHub(t *testing.T, spec harness.Spec) *mounted {
	harness.Root(t)
	w := &mounted{World: harness.Open(t, spec), t: t}
	w.dir = filepath.Join(w.Dir, "mnt")
	must(t, os.Mkdir(w.dir, 0o755))
	must(t, w.Hub.Mount(t.Context(), w.dir))
	return w
}

// useRclone gives scripts the remote "store", with settings such as TYPE=s3.
func (w *mounted) useRclone(settings ...string) {
	tools, err := exec.Command("../../protocols/s3clients/tools.sh").Output()
	if err != nil {
		harness.Lacking(w.t, fmt.Errorf("e2e/protocols/s3clients/tools.sh cannot install rclone: %w", err))
	}
	w.env = append(w.env, "PATH="+strings.TrimSpace(string(tools))+":"+os.Getenv("PATH"), "RCLONE_CONFIG=/dev/null", "RCLONE_RETRIES=1")
	for _, s := range settings {
		w.env = append(w.env, "RCLONE_CONFIG_STORE_"+s)
	}
}

// sh runs a script in the mount.
func (w *mounted) sh(script string) string {
	w.t.Helper()
	cmd := exec.CommandContext(w.t.Context(), "bash", "-ec", "cd "+w.dir+"\n"+script)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + w.Dir}, w.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		w.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// run runs a command at the hub.
func (w *mounted) run(succeeds bool, command string, says ...string) {
	w.t.Helper()
	expect(w.t, w.World, succeeds, command+" --socket "+w.Hub.Socket(), says...)
}

func expect(t *testing.T, w *harness.World, succeeds bool, command string, says ...string) {
	t.Helper()
	out, err := w.Spokefs(strings.Fields(command)...)
	if (err == nil) != succeeds || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(string(out), s) }) {
		t.Fatalf("%s: %v\n%.2000s\nwant %q", command, err, out, says)
	}
}

// describeTree returns a line for each file, with its attributes and the digest of its content.
func describeTree(t *testing.T, top string) (lines []string) {
	must(t, filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		st, mtime, content := info.Sys().(*syscall.Stat_t), info.ModTime().UnixNano(), ""
		if info.Mode().IsRegular() {
			var p []byte
			p, err = os.ReadFile(path)
			content = fmt.Sprintf("%.8x", sha256.Sum256(p))
		} else if !info.IsDir() {
			content, err = os.Readlink(path)
			mtime /= 1e9
		}
		lines = append(lines, fmt.Sprintf("%q %o %d:%d %d %s", path[len(top):], st.Mode, st.Uid, st.Gid, mtime, content))
		return err
	}))
	return lines
}

func sameTree(t *testing.T, want []string, top string) {
	t.Helper()
	if got := describeTree(t, top); !slices.Equal(got, want) {
		t.Fatalf("%s has\n%s\nwant\n%s", top, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// firstTree has 12 files and links.
const firstTree = `mkdir -p data/{a/deep,hollow,to-file/sub} && cd data
	head -c 17000001 /dev/urandom >large
	head -c 70000 /dev/urandom >a/deep/chunked
	echo inline >a-b; echo odd >'sp ace+%2F&é?#'; : >empty; echo x >to-dir; echo x >to-file/sub/f
	truncate -s 2M sparse; echo middle >>sparse; truncate -s 3M sparse
	ln a-b a/hard; ln -s a/deep link; ln -s /nowhere dangling; ln -s empty was-link
	chown -h 1001:1002 . a-b a/deep link large; chmod 600 large; chmod 3770 a/deep; chmod 750 .
	touch -h -d '2001-02-03 04:05:06.123456789' a-b large hollow a link`

// changes sends 7 files and links.
const changes = `cd data
	printf X | dd of=a/deep/chunked conv=notrunc status=none; chmod 400 empty; mv sparse moved
	rm to-dir was-link; mkdir to-dir; echo y >to-dir/f; echo y >was-link
	rm -r to-file; echo y >to-file; ln -sfn a link`
