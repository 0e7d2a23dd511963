package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
)

const (
	torchFolder = "images"
	// debianPython is the one that Debian's python3-torch is for.
	debianPython = "/usr/bin/python3"
)

// loaderCommand returns Config.Loader for the source tree at root.
func loaderCommand(python, root string) ([]string, error) {
	pkg, err := filepath.Abs(filepath.Join(root, "deploy", "python"))
	return []string{"env", "PYTHONPATH=" + pkg, "OMP_NUM_THREADS=1", python, "-B", filepath.Join(pkg, "benchmarks", "loaders.py")}, err
}

// torchBench is what the steps with a PyTorch job share: a hub on MinIO, and a data set in bench.local's torchFolder.
type torchBench struct {
	*release
	files []*file // relative to bench.local
}

// withTorchFiles writes count samples of one size, and calls use.
func (b *bench) withTorchFiles(ctx context.Context, count int, size int64, use func(*torchBench) error) error {
	if os.Getenv("SPOKEFS_MINIO") == "" {
		return errors.New("the steps headline and copying need SPOKEFS_MINIO")
	}
	return b.withRelease(ctx, b.cfg.Binary, func(r *release) error {
		t := &torchBench{release: r}
		t.say("writing %d files", count)
		args := slices.Concat(t.cfg.Loader,
			[]string{"make", "files", filepath.Join(t.local, torchFolder), fmt.Sprint("--samples=", count), fmt.Sprint("--size=", size)})
		if out, err := groupCommand(ctx, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("loaders.py make: %w: %s", err, out)
		}
		names, err := fs.Glob(os.DirFS(t.local), torchFolder+"/*/*")
		if err != nil {
			return err
		}
		for _, name := range names {
			t.files = append(t.files, &file{path: name})
		}
		return use(t)
	})
}

// groupCommand returns a command whose children are also killed when ctx ends.
func groupCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// loadHub copies the data set into spokefs.
func (t *torchBench) loadHub(ctx context.Context) error {
	return t.copyIn(ctx, func(dir string) error { return t.copyTo(ctx, dir, t.files) })
}

// loadBucket stores the data set as objects of the bucket "plain".
func (t *torchBench) loadBucket(ctx context.Context) error {
	client := t.store.Client()
	return each(ctx, writers, len(t.files), func(ctx context.Context, _, i int) error {
		f, err := os.Open(filepath.Join(t.local, t.files[i].path))
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = client.PutObject(ctx, &s3.PutObjectInput{Bucket: new("plain"), Key: &t.files[i].path, Body: f})
		return err
	})
}

// logJobs logs what has limited the jobs at a spoke.
func (t *torchBench) logJobs(ctx context.Context, n *testbed.Spoke) error {
	jobs := exec.CommandContext(ctx, t.cfg.Binary, "jobs", "--socket", n.Socket)
	jobs.Stdout = t.cfg.Log
	return jobs.Run()
}

func (b *bench) draw(chart trainbench.Chart) error {
	var svg bytes.Buffer
	if err := chart.WriteSVG(&svg); err != nil {
		return err
	}
	return os.WriteFile(b.cfg.Chart, svg.Bytes(), 0o644)
}
