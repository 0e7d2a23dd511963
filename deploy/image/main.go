// Command image builds the container image that the Dockerfile describes, without Docker. It is a module of its own, so
// that spokefs does not depend on its library, and must run in its own directory:
//
//	go -C deploy/image run . -tag spokefs:dev -o $PWD/image.tar $PWD/bin/spokefs
//
// The result is an archive for 'docker load', 'ctr images import', 'skopeo copy docker-archive:' or 'crane push'.
package main

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

const (
	user         = 65532
	certificates = "/etc/ssl/certs/ca-certificates.crt"
)

func main() {
	tag := flag.String("tag", "spokefs:dev", "the image's name")
	out := flag.String("o", "spokefs-image.tar", "the archive to write")
	roots := flag.String("certificates", certificates, "the authorities that the hub trusts for its bucket")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: image [flags] PATH-OF-SPOKEFS")
		flag.PrintDefaults()
		os.Exit(2)
	}
	if err := write(*out, *tag, flag.Arg(0), *roots); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func write(out, tag, binary, roots string) error {
	ref, err := name.NewTag(tag)
	if err != nil {
		return fmt.Errorf("-tag: %w", err)
	}
	arch, err := architecture(binary)
	if err != nil {
		return fmt.Errorf("%s: %w", binary, err)
	}
	files, err := archive([]entry{
		{path: "usr/bin/spokefs", source: binary, mode: 0o755},
		{path: certificates[1:], source: roots, mode: 0o644},
		{path: "etc/passwd", source: "passwd", mode: 0o644},
		{path: "etc/group", source: "group", mode: 0o644},
		{path: "usr/share/doc/spokefs/LICENSE", source: "../../LICENSE", mode: 0o644},
		{path: "tmp", mode: 0o1777},
		{path: "var/lib/spokefs", mode: 0o755, owner: user},
		{path: "run/spokefs", mode: 0o755, owner: user}, // a Docker volume takes the owner of its mount point
	})
	if err != nil {
		return err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files)), nil
	}, tarball.WithCompressedCaching)
	if err != nil {
		return err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{User: fmt.Sprint(user, ":", user), Env: []string{"PATH=/usr/bin"}, Entrypoint: []string{"/usr/bin/spokefs"}},
	})
	if err == nil {
		image, err = mutate.AppendLayers(image, layer)
	}
	if err != nil {
		return err
	}
	return tarball.WriteToFile(out, ref, image)
}

// architecture returns that of a program, which must be static because the image has no libraries.
func architecture(binary string) (string, error) {
	f, err := elf.Open(binary)
	if err != nil {
		return "", fmt.Errorf("not a Linux program: %w", err)
	}
	defer f.Close()
	if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return "", errors.New("it is linked dynamically: build it with CGO_ENABLED=0")
	}
	switch f.Machine {
	case elf.EM_X86_64:
		return "amd64", nil
	case elf.EM_AARCH64:
		return "arm64", nil
	}
	return "", fmt.Errorf("it is for %v, not for amd64 or arm64", f.Machine)
}

// entry is a file of the image, or a directory if it has no source.
type entry struct {
	path, source string
	mode         int64
	owner        int
}

// archive returns a tar archive of the entries and their parents. It has no times, so equal input gives an equal image.
func archive(entries []entry) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	written := map[string]bool{".": true}
	var add func(e entry) error
	add = func(e entry) (err error) {
		if parent := path.Dir(e.path); !written[parent] {
			if err := add(entry{path: parent, mode: 0o755}); err != nil {
				return err
			}
		}
		written[e.path] = true
		header := tar.Header{Typeflag: tar.TypeDir, Name: e.path, Mode: e.mode, Uid: e.owner, Gid: e.owner}
		var content []byte
		if e.source != "" {
			if content, err = os.ReadFile(e.source); err != nil {
				return err
			}
			header.Typeflag, header.Size = tar.TypeReg, int64(len(content))
		}
		if err := w.WriteHeader(&header); err != nil {
			return err
		}
		_, err = w.Write(content)
		return err
	}
	for _, e := range entries {
		if err := add(e); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
