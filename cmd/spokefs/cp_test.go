package main

import (
	"os"
	"testing"
	"time"
)

func TestCopiesOfTreesKeepTimesAndLinks(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	in, out, then := sh.dir+"/in", sh.dir+"/out", time.Date(2020, 2, 3, 4, 5, 6, 7, time.UTC)
	must(t, os.MkdirAll(in+"/dir", 0o700))
	sh.write("in/dir/file", "content")
	must(t, os.Chtimes(in+"/dir/file", then, then))
	must(t, os.Chtimes(in+"/dir", then, then))
	for _, target := range []string{"dir/file", "../\xff"} {
		must(t, os.RemoveAll(in+"/link"))
		must(t, os.Symlink(target, in+"/link"))
		sh.run("cp -r in data:/tree --socket hub")
		sh.run("cp -r data:/tree out --socket hub")
		if got, err := os.Readlink(out + "/link"); got != target {
			t.Errorf("the link points to %q, want %q: %v", got, target, err)
		}
		for _, name := range []string{"", "/dir", "/dir/file", "/link"} {
			want, err := os.Lstat(in + name)
			must(t, err)
			got, err := os.Lstat(out + name)
			must(t, err)
			if !got.ModTime().Equal(want.ModTime()) {
				t.Errorf("%s was modified at %v, want %v", name, got.ModTime(), want.ModTime())
			}
		}
	}
}

func TestACopyOfATreeWritesThroughNoLink(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	for _, dir := range []string{"/in/dir", "/out", "/elsewhere"} {
		must(t, os.MkdirAll(sh.dir+dir, 0o700))
	}
	sh.write("in/dir/file", "new")
	sh.write("elsewhere/file", "old")
	sh.run("cp -r in data:/tree --socket hub")
	must(t, os.Symlink("../elsewhere", sh.dir+"/out/dir"))
	sh.fails("cp -r data:/tree out --socket hub", "is a symbolic link")
	must(t, os.Symlink("../elsewhere/file", sh.dir+"/out/file"))
	sh.run("cp -r data:/tree/dir out --socket hub")
	for name, want := range map[string]string{"/out/file": "new", "/elsewhere/file": "old"} {
		if got, err := os.ReadFile(sh.dir + name); string(got) != want {
			t.Errorf("%s has %q, want %q: %v", name, got, want, err)
		}
	}
}

func TestACopyOfOneFileFailsIfItIsNoRegularFile(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	sh.write("file", "content")
	must(t, os.Symlink("file", sh.dir+"/link"))
	sh.fails("cp link data:/copy --socket hub", "is a symbolic link")
	sh.fails("cp /dev/null data:/copy --socket hub", "is not a regular file")
}

func TestARecursiveCopyTakesASingleFileOrLink(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	must(t, os.MkdirAll(sh.dir+"/in/only", 0o700))
	sh.write("in/only/only", "content")
	must(t, os.Symlink("only", sh.dir+"/in/link"))
	sh.run("cp -r in data:/tree --socket hub")
	sh.run("cp -r data:/tree/only dir --socket hub")
	sh.run("cp -r data:/tree/only/only file --socket hub")
	sh.run("cp -r data:/tree/link dir --socket hub")
	for _, name := range []string{"/file", "/dir/only", "/dir/link"} {
		if got, err := os.ReadFile(sh.dir + name); string(got) != "content" {
			t.Errorf("%s has %q: %v", name, got, err)
		}
	}
}

func TestACopyKeepsModes(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	must(t, os.MkdirAll(sh.dir+"/in/private", 0o700))
	must(t, os.Mkdir(sh.dir+"/shared", 0o755))
	for _, name := range []string{"in/run", "in/key", "in/private/notes", "wide"} {
		sh.write(name, "content")
	}
	modes := map[string]os.FileMode{"": 0o751, "/run": 0o775, "/key": 0o400, "/private": 0o700, "/private/notes": 0o644}
	for name, mode := range modes {
		must(t, os.Chmod(sh.dir+"/in"+name, mode))
	}
	must(t, os.Chmod(sh.dir+"/wide", 0o644))
	must(t, os.Chmod(sh.dir+"/shared", 0o755))
	for _, command := range []string{
		"cp -r in data:/tree", "cp -r data:/tree out", "cp in/run data:/run", "cp data:/run single",
		"cp data:/tree/key wide", "cp -r data:/tree/private shared",
		"mkdir data:/shared", "cp -r in/private data:/shared", "cp data:/shared/notes notes",
	} {
		sh.run(command + " --socket hub")
	}
	want := map[string]os.FileMode{"single": 0o775, "wide": 0o600, "shared": 0o755, "shared/notes": 0o600, "notes": 0o600}
	for name, mode := range modes {
		want["out"+name] = mode
	}
	for name, mode := range want {
		info, err := os.Stat(sh.dir + "/" + name)
		must(t, err)
		if info.Mode().Perm() != mode {
			t.Errorf("%s has the mode %o, want %o", name, info.Mode().Perm(), mode)
		}
	}
}
