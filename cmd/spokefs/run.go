package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spokefs/spokefs/deploy/python"
	"github.com/spokefs/spokefs/internal/atomicfile"
)

type runCmd struct {
	output
	NoFork  bool     `help:"Do not run a confined copy of each loader ahead of the job. Only well-known samplers and data sets then get plans."`
	Command []string `arg:"" passthrough:"" help:"The command and its arguments, such as: python train.py. Its Python needs the package spokefs."`
}

// Run implements the command. The command replaces this process, so signals and the exit status are its own.
func (c *runCmd) Run() error {
	signal.Reset() // main's handler would stop a shell's background job from ignoring SIGINT
	if c.Command[0] == "--" {
		c.Command = c.Command[1:]
	}
	if len(c.Command) == 0 {
		return errors.New("name a command, as in 'spokefs run -- python train.py'")
	}
	program, err := exec.LookPath(c.Command[0])
	if err != nil {
		return err
	}
	if c.NoFork {
		if err := os.Setenv("SPOKEFS_NO_FORK", "1"); err != nil {
			return err
		}
	}
	if err := hookPython(); err != nil {
		fmt.Fprintf(os.Stderr, "spokefs: continuing without plans: %v\n", err)
	}
	if err := c.show(object{"program": program, "pythonpath": os.Getenv("PYTHONPATH")}, func() {}); err != nil {
		return err
	}
	return fmt.Errorf("run %s: %w", program, syscall.Exec(program, c.Command, os.Environ()))
}

// hookPython puts python.Hook first on this process's PYTHONPATH. The file outlives the process, since the job starts
// further interpreters.
func hookPython() error {
	cache, err := os.UserCacheDir()
	dir := filepath.Join(cache, "spokefs", "run")
	if err != nil || writeHook(dir) != nil {
		if dir, err = writeHookInShared(os.TempDir(), "/dev/shm"); err != nil {
			return fmt.Errorf("%w; use 'python -m spokefs run', which writes no file", err)
		}
	}
	if rest := os.Getenv("PYTHONPATH"); rest != "" {
		dir += string(os.PathListSeparator) + rest
	}
	return os.Setenv("PYTHONPATH", dir)
}

// writeHookInShared serves users without a home. It returns a private directory with the hook, in the first of the
// shared parents that can have one. Another user's directory will not do, because Python runs what it finds there.
func writeHookInShared(parents ...string) (dir string, err error) {
	for _, parent := range parents {
		dir = filepath.Join(parent, fmt.Sprint("spokefs-run-", os.Geteuid()))
		if err = makePrivateDir(dir); err != nil {
			continue
		}
		if err = writeHook(dir); err == nil {
			return filepath.Abs(dir)
		}
	}
	return "", err
}

func makePrivateDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); !errors.Is(err, os.ErrExist) {
		return err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if !info.IsDir() || info.Mode()&0o022 != 0 || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a directory that only this user can write", dir)
	}
	return nil
}

// writeHook replaces the file in one step, because all ranks of a job get here at once.
func writeHook(dir string) error {
	name := filepath.Join(dir, "sitecustomize.py")
	if old, err := os.ReadFile(name); err == nil && bytes.Equal(old, python.Hook) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.Write(name, python.Hook, 0o600)
}
