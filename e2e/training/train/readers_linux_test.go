package train

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

// submitArguments is Python that submits the job argv[1] with the files after it, 3000 times over in a random order.
const submitArguments = `import random, spokefs, sys; files = sys.argv[2:] * 3000; random.shuffle(files); ` +
	`print(spokefs.submit(sys.argv[1], files))`

// trainOnImages is Python that reads /mnt/images with a DataLoader.
const trainOnImages = `import glob, torch.utils.data as d; ` +
	`data = type("Images", (), dict(__len__=lambda s: 8, __getitem__=lambda s, i: len(open(s.paths[i]).read())))(); ` +
	`data.paths = glob.glob("/mnt/images/*"); print("read", sum(d.DataLoader(data, None, shuffle=True)), "bytes")`

func (s *site) wantNoText(text string, unwanted ...string) {
	s.Helper()
	for _, word := range unwanted {
		if strings.Contains(text, word) {
			s.Errorf("want no %q in:\n%s", word, text)
		}
	}
}

// plans returns the names of all plans, as the operator sees them.
func (s *site) plans() (names []string) {
	reports, err := s.spoke.Admin.Jobs(s.Context())
	s.must(err)
	for _, j := range reports[0].Jobs {
		names = append(names, j.Plans...)
	}
	slices.Sort(names)
	return names
}

// TestReadersOverKernelNFS mounts subdirectories with ro, as csi-driver-nfs does for a pod's read-only volume.
func TestReadersOverKernelNFS(t *testing.T) {
	if err := harness.Available(); err != nil {
		harness.Lacking(t, err)
	}
	torchPython(t)
	s := newSite(t)
	versions := map[string]string{"v3": "3,proto=tcp,nolock,mountport=$PORT", "v4": "4.2"}
	for version := range versions {
		for _, name := range []string{"mine/a", "mine/b", "mine/private/x", "others/a"} {
			s.put(version+"/volume/"+name, "22")
		}
		s.must(os.Chmod(filepath.Join(s.dir, version, "volume/mine/private"), 0o700))
		s.put(version+"/neighbour/a", "1")
		for i := range 8 {
			s.put(fmt.Sprint(version, "/volume/images/", i), "333")
		}
	}
	python, err := filepath.Abs("../../../deploy/python")
	s.must(err)
	script := fmt.Sprintf(`set -eu
		mkdir /tmp/python
		busybox mount -t hostfs -o ro,%q none /tmp/python
		as() { user=$1; shift; PYTHONPATH=/tmp/python /usr/bin/setpriv --reuid $user --regid $user --clear-groups /usr/bin/python3 -B "$@"; }
		submit=%q train=%q
		`, python, submitArguments, trainOnImages)
	for version, options := range versions {
		script += fmt.Sprintf(`mount.nfs $SERVER:/main/%[1]s/neighbour /mnt -o ro,port=$PORT,vers=%[2]s
			as 1234 -c "$submit" neighbour /mnt/a >/dev/null
			umount /mnt
			mount.nfs $SERVER:/main/%[1]s/volume /mnt -o ro,port=$PORT,vers=%[2]s
			as 4321 -c "$submit" stranger /mnt/others/a >/dev/null
			echo "== %[1]s"
			as 1234 -c "$submit" %[1]s /mnt/mine/{a,b,private/x}
			cat /mnt/mine/a >/dev/null
			as 1234 -m spokefs run -- /usr/bin/python3 -B -c "$train"
			as 1234 -m spokefs jobs
			umount /mnt
			`, version, options)
	}
	guest := harness.KernelNFS{Memory: "1G", NFS: int(netip.MustParseAddrPort(s.spoke.Endpoint("nfs")).Port())}
	out, err := guest.Run(t.Context(), script)
	if err != nil || strings.Count(out, "== ") != len(versions) {
		t.Fatal(err, out)
	}
	for _, part := range strings.Split(out, "== ")[1:] {
		s.wantText(part, "files=6000, bytes=12000, skipped=3000", `"private/x": permission denied`,
			"read 24 bytes", `"images", 8 files, 24 B`, `plans of "torch-rank0-`, `"mine", 2 files, 4 B`, fmt.Sprintf(`plans of "%s@1234"`, part[:2]))
		s.wantNoText(part, "without a plan", "stranger", "others", "neighbour", "volume", "127.0.0.1")
	}
}

// container runs Python with nothing but an S3 key, and returns what it has printed.
func (s *site) container(key system.Key, args ...string) string {
	cmd := exec.CommandContext(s.Context(), torchPython(s.T), append([]string{"-B"}, args...)...)
	cmd.Env = []string{"PYTHONPATH=../../../deploy/python", "PYTHONDONTWRITEBYTECODE=1", "AWS_ENDPOINT_URL=" + s.spoke.Endpoint("s3"),
		"AWS_ACCESS_KEY_ID=" + key.Access, "AWS_SECRET_ACCESS_KEY=" + key.Secret}
	out, err := cmd.CombinedOutput()
	return fmt.Sprintf("%s(%v)", out, err)
}

func TestReadersOverS3(t *testing.T) {
	s := &site{T: t, world: harness.Open(t, harness.Spec{})}
	ours := system.Key{Access: "OURS", Secret: strings.Repeat("o", 40), UID: 1234, GID: 1234, ReadOnly: true, Prefix: "ours/"}
	theirs := ours
	theirs.Access, theirs.Prefix = "THEIRS", ""
	s.must(s.world.Hub.Admin.SetKey(t.Context(), ours))
	s.must(s.world.Hub.Admin.SetKey(t.Context(), theirs))
	var urls []string
	for i := range 20 {
		s.put(fmt.Sprint("ours/set/", i), strings.Repeat(fmt.Sprint(i%10), 20_000))
		urls = append(urls, fmt.Sprint("s3://main/ours/set/", i))
	}
	s.put("ours/more/a", "1")
	s.put("theirs/a", "1")
	var err error
	s.spoke, err = s.world.Join(t.Context(), "far", harness.Spec{S3: true, Wan: "2ms"})
	s.must(err)

	out := s.container(ours, slices.Concat([]string{"-m", "spokefs", "run", "--", torchPython(t), "testdata/objects.py"}, urls)...)
	if out != "read 400000 bytes\n(<nil>)" {
		t.Errorf("the job printed %s", out)
	}
	s.wantText(s.container(theirs, "-c", submitArguments, "same", "s3://main/theirs/a"), "files=3000")
	s.wantText(s.container(ours, "-c", submitArguments, "same", "s3://main/ours/more/a", "s3://main/theirs/a"),
		"files=3000, bytes=3000, skipped=3000", "permission denied")
	out = s.container(ours, "-m", "spokefs", "jobs", "s3://main")
	s.wantText(out, `"ours/set", 20 files`, "in 20 opens", `plans of "torch-rank0-`, `"ours/more", 1 file,`)
	s.wantNoText(out, "theirs")
	s.wantNoText(s.container(theirs, "-m", "spokefs", "jobs", "s3://main"), "ours/", "torch")

	s.container(ours, "-c", `from spokefs import _notice; _notice.notify("same", "order", ["s3://main/ours"]).join()`)
	reports, err := s.spoke.Admin.Jobs(t.Context())
	s.must(err)
	withPlan := func(path string) bool {
		return slices.ContainsFunc(reports[0].Jobs, func(j prefetch.Job) bool { return j.Path == path && slices.Contains(j.Plans, "same@1234") })
	}
	if withPlan("/ours/more") || !withPlan("/theirs") {
		t.Errorf("a key must withdraw its own plan and no other: %+v", reports[0].Jobs)
	}

	forged := ours
	forged.Secret = strings.Repeat("x", 40)
	s.wantText(s.container(forged, "-c", submitArguments, "forged", urls[0]), "SignatureDoesNotMatch")
	s.wantText(s.container(ours, "-m", "spokefs", "jobs", "s3://missing"), "NoSuchBucket", "exit status 1")
	s.must(s.world.Hub.Admin.RemoveKey(t.Context(), ours.Access))
	harness.Eventually(t, "the key is refused", func() error {
		if out := s.container(ours, "-m", "spokefs", "jobs", "s3://main"); !strings.Contains(out, "InvalidAccessKeyId") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}

// TestReadersOfTwoPortals has two volumes of one namespace, whose pods have the same user and the same name for their jobs.
func TestReadersOfTwoPortals(t *testing.T) {
	s := newSite(t)
	for _, name := range []string{"red", "blue"} {
		s.put(name+"/"+name+"-set/a", "1")
		s.must(s.world.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: name, Namespace: "main", Path: "/" + name, ReadOnly: true}))
	}
	var err error
	s.spoke, err = s.world.Join(t.Context(), "later", harness.Spec{}) // it knows the new portals when it is ready
	s.must(err)
	red, blue := s.mount("red"), s.mount("blue")
	pod := func(args ...string) string { return s.container(system.Key{}, args...) }
	s.wantText(pod("-c", submitArguments, "job", red+"/red-set/a"), "files=3000")
	s.wantText(pod("-c", submitArguments, "job", blue+"/blue-set/a"), "files=3000")
	out := pod("-m", "spokefs", "jobs", red)
	s.wantText(out, `"red-set", 1 file,`)
	s.wantNoText(out, "blue")
	pod("-c", `import sys; from spokefs import _notice; _notice.notify("job", "order", sys.argv[1:]).join()`, red)
	s.wantText(pod("-m", "spokefs", "jobs", blue), `plans of "job`)
	if got := s.plans(); len(got) != 1 {
		t.Errorf("got the plans %q, want that of blue", got)
	}

	s.must(s.world.Hub.Admin.RemovePortal(t.Context(), "blue"))
	harness.Eventually(t, "the portal's reader is refused", func() error {
		if out := pod("-m", "spokefs", "jobs", blue); !strings.Contains(out, "exit status 1") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
	s.wantText(pod("-c", submitArguments, "late", blue+"/blue-set/a"), "PlanError")
}

// mount mounts a portal at the spoke, and returns the directory.
func (s *site) mount(portal string) string {
	dir := filepath.Join(s.world.Dir, portal)
	s.must(s.spoke.Admin.Mount(s.Context(), admin.Mount{Portal: portal, Dir: dir}))
	return dir
}

func TestReadersOfSnapshots(t *testing.T) {
	s := newSite(t)
	s.put("sets/images/a", "1")
	s.put("other/a", "1")
	for name, path := range map[string]string{"whole": "/", "part": "/sets"} {
		s.must(s.world.Hub.Admin.TakeSnapshot(t.Context(), admin.Snapshot{Namespace: "main", Name: name, Path: path}))
		s.wantText(s.container(system.Key{}, "-c", submitArguments, name, s.dir+"/sets/.snapshot/"+name+"/images/a"), "files=3000")
	}
	for dir, want := range map[string][]string{
		"":                      {`".snapshot/whole/sets/images"`, `"sets/.snapshot/part/images"`},
		"/sets":                 {`".snapshot/whole/images"`, `".snapshot/part/images"`},
		"/.snapshot":            {`"whole/sets/images"`},
		"/.snapshot/whole/sets": {`"images"`},
		"/other":                {"no job of yours"},
	} {
		s.wantText(s.container(system.Key{}, "-m", "spokefs", "jobs", s.dir+dir), want...)
	}
}
