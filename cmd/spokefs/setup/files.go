package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/spokefs/spokefs/fabric/config"
)

// Result is a node that is ready to be started.
type Result struct {
	Layout
	Settings config.Config
	// Written lists the files that were created, with the config file last.
	Written []string

	newDirs []string // directories that hold nothing but the node's files
}

// create writes a file that must not exist. It ignores the umask, because a service's user must read the config file.
func (r *Result) create(path, content string, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and is never replaced: move it away, or choose another --config", path)
	} else if err != nil {
		return err
	}
	r.Written = append(r.Written, path)
	_, err = f.WriteString(content)
	return errors.Join(err, f.Chmod(mode), f.Sync(), f.Close(), syncDir(filepath.Dir(path)))
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// createConfig validates the text of the config file, and writes it.
func (r *Result) createConfig(text string) (err error) {
	if r.Settings, err = config.Parse(r.Config, []byte(text)); err != nil {
		return err
	}
	if hub := r.Settings.Hub; hub != nil {
		hub.RecoveryKeyFile = config.RecoveryKeyFile(r.Config)
	}
	return r.create(r.Config, text, 0o644)
}

// isUnused reports whether a directory is missing, or has only what an empty disk or a failed set-up leaves there.
func isUnused(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return !slices.Contains([]string{"lost+found", "generation", "claims"}, e.Name())
	})
}

// undo removes the files that were created.
func (r *Result) undo() {
	for _, path := range slices.Backward(r.Written) {
		os.Remove(path) // the error that led here matters more
	}
	r.Written = nil
}

// checkNoConfig fails if the node has been set up before.
func (l Layout) checkNoConfig() error {
	if _, err := os.Lstat(l.Config); err == nil {
		return fmt.Errorf("%s already exists and is never replaced: start its node with \"%s\", or choose another --config",
			l.Config, l.RunCommand())
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// maxDataPath leaves room for the name of the admin socket within the kernel's limit for its path.
const maxDataPath = 107 - len("/admin.sock")

// checkStartable fails for a data directory or an address with which the node could not start.
func checkStartable(data string, cfg config.Config) error {
	if len(data) > maxDataPath {
		return fmt.Errorf("--data must be at most %d bytes long, because it holds the admin socket; got %d", maxDataPath, len(data))
	}
	for _, l := range cfg.Listeners() {
		listener, err := net.Listen("tcp", l.Address)
		if err != nil {
			return fmt.Errorf("%s: %w", l.Key, err)
		}
		defer listener.Close() // held until the end, so that two keys cannot share an address
	}
	return nil
}

// document builds the text of a config file.
type document struct{ strings.Builder }

func newDocument(command string) *document {
	d := &document{}
	fmt.Fprintf(d, "# Written by 'spokefs %s'. After a change, run 'spokefs config check' and reload or restart the node.\n", command)
	return d
}

// table appends a table with those of the keys that have a value, unless none has. pairs alternates keys and values.
func (d *document) table(header string, pairs ...string) {
	header = "\n" + header + "\n"
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			line, _ := toml.Marshal(map[string]string{pair[0]: pair[1]}) // cannot fail for strings
			d.WriteString(header)
			d.Write(line)
			header = ""
		}
	}
}
