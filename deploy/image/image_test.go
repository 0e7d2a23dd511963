package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// list describes each entry of a tar archive in a line.
func list(archive io.Reader) (lines []string) {
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if err == io.EOF {
			slices.Sort(lines)
			return lines
		}
		if name := path.Clean(must(h, err).Name); name != "." {
			lines = append(lines, fmt.Sprintf("%s %c %o %d:%d %.8x", name, h.Typeflag, h.Mode, h.Uid, h.Gid, sha256.Sum256(must(io.ReadAll(r)))))
		}
	}
}

// followDockerfile runs the instruction that assembles the files, and interprets the last stage. It fails for any
// instruction there that it does not know.
func followDockerfile(t *testing.T, binary string) (files []string, config v1.Config) {
	out := filepath.Join(t.TempDir(), "out")
	text := strings.ReplaceAll(string(must(os.ReadFile("Dockerfile"))), "\\\n", "")
	build, last, ok := strings.Cut(text, "\nFROM scratch\n")
	if !ok || !strings.Contains(build, " -o bin/spokefs ./cmd/spokefs\n") {
		t.Fatal("the Dockerfile must build bin/spokefs, and end with a stage FROM scratch")
	}
	for line := range strings.Lines(build) {
		if script, ok := strings.CutPrefix(line, "RUN "); ok && strings.Contains(script, "/out") {
			cmd := exec.Command("sh", "-c", strings.NewReplacer(" /out", ` "$OUT"`, " bin/spokefs", ` "$BINARY"`).Replace(script))
			cmd.Dir, cmd.Env = "../..", append(os.Environ(), "OUT="+out, "BINARY="+binary)
			if output, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", line, err, output)
			}
		}
	}
	for line := range strings.SplitSeq(strings.TrimSpace(last), "\n") {
		switch verb, rest, _ := strings.Cut(line, " "); {
		case line == "COPY --from=build /out/ /":
			files = list(bytes.NewReader(must(exec.Command("tar", "-C", out, "-c", ".").Output())))
		case verb == "USER":
			config.User = rest
		case verb == "ENV":
			config.Env = append(config.Env, rest)
		case verb == "ENTRYPOINT" && json.Unmarshal([]byte(rest), &config.Entrypoint) == nil:
		default:
			t.Fatalf("unknown instruction: %s", line)
		}
	}
	return files, config
}

func TestSameAsDockerfile(t *testing.T) {
	if os.Geteuid() != 0 {
		if os.Getenv("SPOKEFS_REQUIRE_TOOLS") == "1" {
			t.Fatal("setting owners needs root")
		}
		t.Skip("setting owners needs root")
	}
	binary := must(os.Executable()) // any static program will do
	var archives [2][]byte
	file := filepath.Join(t.TempDir(), "image.tar")
	for i := range archives {
		if err := write(file, "spokefs:test", binary, certificates); err != nil {
			t.Fatal(err)
		}
		archives[i] = must(os.ReadFile(file))
	}
	if !bytes.Equal(archives[0], archives[1]) {
		t.Error("two builds differ")
	}
	image := must(tarball.ImageFromPath(file, nil))
	var files []string
	for _, layer := range must(image.Layers()) {
		files = append(files, list(must(layer.Uncompressed()))...)
	}
	wantFiles, wantConfig := followDockerfile(t, binary)
	if len(files) == 0 || !slices.Equal(files, wantFiles) {
		t.Errorf("the image has\n%s\nand the Dockerfile\n%s", strings.Join(files, "\n"), strings.Join(wantFiles, "\n"))
	}
	if got := must(image.ConfigFile()).Config; !reflect.DeepEqual(got, wantConfig) {
		t.Errorf("the image has %+v, and the Dockerfile %+v", got, wantConfig)
	}
}

func TestBadInput(t *testing.T) {
	self := must(os.Executable())
	for _, c := range []struct{ tag, binary, roots, want string }{
		{"spokefs:test", "Dockerfile", certificates, "not a Linux program"},
		{"spokefs:test", "/bin/bash", certificates, "linked dynamically"},
		{"spokefs:a b", self, certificates, "-tag"},
		{"spokefs:test", self, "missing.pem", "missing.pem"},
	} {
		if err := write(filepath.Join(t.TempDir(), "image.tar"), c.tag, c.binary, c.roots); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
