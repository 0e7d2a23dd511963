package clouds

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

func TestExportAndImportBack(t *testing.T) {
	t.Run("s3", func(t *testing.T) {
		t.Parallel()
		c, m := startS3(t)
		w := mountHub(t, harness.Spec{Store: m, Config: c.archive(t)})
		w.useRclone("TYPE=s3", "PROVIDER=Minio", "ENDPOINT="+m.Endpoint, "ACCESS_KEY_ID="+m.Access, "SECRET_ACCESS_KEY="+m.Secret)
		w.run(false, "export main s3://"+m.Bucket+"/below", "the hub's own objects")
		w.run(false, "export main s3://nowhere", "does not exist")
		w.exportAndImportBack("s3://archive/v1")
		w.sh(`rclone copy --metadata store:archive/v1/large ~/fetched
			test "$(stat -c '%a %u %g %y' data/large)" = "$(stat -c '%a %u %g %y' ~/fetched/large)"`)
	})
	t.Run("gcs", func(t *testing.T) {
		t.Parallel()
		c := startGCS(t)
		w := mountHub(t, harness.Spec{Config: c.archive(t)})
		w.useRclone("TYPE=gcs", "ANONYMOUS=true", "ENDPOINT="+c.endpoint+"/storage/v1/")
		w.exportAndImportBack("gs://archive/v1")
	})
	t.Run("azure", func(t *testing.T) {
		t.Parallel()
		c := startAzure(t)
		w := mountHub(t, harness.Spec{Config: c.archive(t)})
		w.useRclone("TYPE=azureblob", "ACCOUNT=tester", "KEY="+accountKey, "ENDPOINT="+c.endpoint)
		w.exportAndImportBack("az://archive/v1")
	})
}

func (w *mounted) exportAndImportBack(to string) {
	export := "export main:/data " + to
	check := func() {
		w.t.Helper()
		if out := w.sh("rclone check --links data store:archive/v1"); strings.Contains(out, "could not be checked") {
			w.t.Fatal(out)
		}
		w.run(true, "import "+to+" main:/back --every 1h") // it follows the export, and so does not hold its objects
		sameTree(w.t, describeTree(w.t, w.dir+"/data"), w.dir+"/back")
	}
	w.sh(firstTree)
	w.run(true, export, "done: 12 files", " 12 sent")
	check()
	w.sh(`test "$(rclone lsl data/large)" = "$(rclone lsl store:archive/v1/large)"; ln data/large outside`)
	w.run(true, export, " 0 sent")
	w.sh(changes + "; rm -r ../back/to-file") // an import removes no directory
	w.run(true, export+" --verify", " 7 sent", " 4 removed")
	check()
	w.run(false, "export main:/back "+to, "is imported from the target")
	w.run(true, "export main:/back "+to+"-again", " 12 sent")
	w.sh("rclone check --links data store:archive/v1-again")

	w.sh(`mkdir ~/theirs; for f in own moved empty; do echo theirs >~/theirs/$f; done
		rclone copy ~/theirs store:archive/v1; rclone deletefile store:archive/v1/to-file
		cd data; rm moved; mkfifo pipe; echo x >$'bad\xff'; echo x >dangling.rclonelink`)
	w.run(false, export, " 2 sent", "), 3 skipped, 1 special", `"empty": the target has`, `"bad\xff": a key`, `"dangling": another file`)
	w.sh("rclone check --one-way ~/theirs store:archive/v1")
	w.run(true, "audit", "export.start")
	w.run(false, "fsck", `"/back/moved" depends on an imported object that was changed`)
	w.run(true, "import "+to+" main:/back --every 1h")
	w.run(true, "fsck")
}

func TestExportToADirectory(t *testing.T) {
	t.Parallel()
	base := t.TempDir()
	w := mountHub(t, harness.Spec{Config: fmt.Sprintf("[[hub.export]]\nto = %q", base)})
	out := base + "/some/out"
	w.env = []string{"base=" + base, "out=" + out}
	export := "export main:/data " + out
	w.sh(firstTree + "; mkdir ~/elsewhere; ln -s ~/elsewhere $base/link")
	w.run(false, "export main "+base+"/../beside", "[[hub.export]]")
	w.run(false, "export main "+base+"/link/out", "symbolic link")
	w.run(false, "export main relative", "want an absolute path")
	w.run(false, "export main:/missing "+out, "/missing")
	w.run(false, export+" --every 1s", "at least 10s")
	w.run(true, "snapshot create main first")
	first := describeTree(t, w.dir+"/data")
	w.sh(changes)
	w.run(true, export+" --snapshot first", " 12 sent")
	sameTree(t, first, out)
	w.run(true, export, " 7 sent", " 3 removed")
	w.sh("printf rotten | dd of=$out/large conv=notrunc status=none; touch -r data/large $out/large")
	w.run(true, export+" --remove")
	w.run(true, export, " 0 sent")
	w.run(true, export+" --verify", " 1 sent")
	sameTree(t, describeTree(t, w.dir+"/data"), out)

	w.sh(`rm -r $out/to-dir; ln -s ~/elsewhere $out/to-dir; ln -sf ~/elsewhere/f $out/to-file
		cp -a $out/a-b $out/hollow/copy; echo edited >>$out/moved
		cd data; rm -r hollow moved; chmod 6755 empty; truncate -s 1T vast; echo end >>vast`)
	w.run(false, export, " 2 sent", "), 2 skipped")
	w.sh(`rmdir ~/elsewhere; cd $out; test -e hollow/copy -a -e moved -a -L to-file
		test $(stat -c %a empty) = 755 -a $(stat -c %b vast) -lt 10000 -a $(tail -c 4 vast) = end`)
}

// The namespace is a tenant's, with its own key, and has inline, packed and imported content.
func TestExportWithNoHub(t *testing.T) {
	t.Parallel()
	c, m := startS3(t)
	key := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(key, []byte(strings.Repeat("5a", 32)), 0o600))
	w := mountHub(t, harness.Spec{Store: m, Config: c.archive(t) + fmt.Sprintf("[hub.encryption]\nkey_file = %q", key)})
	w.sh(firstTree)
	w.run(true, "export main:/data/a s3://archive/a")
	w.run(true, "import s3://archive/a main:/data/imported")
	w.run(true, "tenant create acme --bytes 1GiB")
	w.run(true, "namespace create acme-files --tenant acme")
	w.run(true, "cp "+w.dir+"/data/a/deep/chunked acme-files:/secret")
	w.run(true, "hub backup")
	want := describeTree(t, w.dir+"/data")
	must(t, w.Hub.Stop())
	must(t, os.RemoveAll(w.Hub.Data()))

	export := "hub export " + w.Hub.Data() + ".toml "
	expect(t, w.World, true, export+"main:/data "+w.Dir+"/out", " 14 sent")
	sameTree(t, want, w.Dir+"/out")
	expect(t, w.World, true, export+"acme-files "+w.Dir+"/tenant", " 1 sent")
	w.sh("cmp ~/tenant/secret ~/out/a/deep/chunked")
	expect(t, w.World, true, export+"main:/data/a s3://archive/b", " 2 sent")
	expect(t, w.World, true, export+"main:/data/a s3://archive/b", " 0 sent")
	expect(t, w.World, false, export+"main:/data/a s3://archive/a", " 2 skipped")
	expect(t, w.World, false, export+"forgotten "+w.Dir+"/out", `"acme-files" "main"`)
}

// intercept puts a handler before the store.
func (c *cloud) intercept(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, store http.Handler)) {
	store, err := url.Parse(c.endpoint)
	must(t, err)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handle(w, r, httputil.NewSingleHostReverseProxy(store))
	}))
	t.Cleanup(proxy.Close)
	c.endpoint = proxy.URL
}

// Each file meets the fault that it is named after.
func TestExportOverABadLink(t *testing.T) {
	t.Parallel()
	c, m := startS3(t)
	var damaged, unanswered, outage atomic.Int64
	c.intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		switch name := filepath.Base(r.URL.Path); {
		case r.Method != http.MethodPut:
		case name == "damaged" && damaged.Add(1) == 1:
			r.Body = io.NopCloser(strings.NewReader("0urs"))
		case name == "overtaken":
			in := &s3.PutObjectInput{Bucket: new("archive"), Key: &name, Body: strings.NewReader("theirs")}
			if _, err := m.Client().PutObject(t.Context(), in); err != nil {
				t.Error(err)
			}
		case name == "unanswered" && unanswered.Add(1) == 1, r.URL.Query().Get("partNumber") == "3" && outage.Add(1) <= 5:
			store.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		store.ServeHTTP(w, r)
	})
	w := mountHub(t, harness.Spec{Config: c.archive(t)})
	w.sh("for f in unanswered overtaken; do printf ours >$f; done; truncate -s 17M outage")
	w.run(false, "export main s3://archive", "done", " 2 sent", `"overtaken": the target has`)
	w.sh("rm overtaken; printf ours >damaged")
	w.run(true, "export main s3://archive --detach")
	harness.Eventually(t, "the export is done", func() error {
		if all, err := w.Hub.Admin.Exports(t.Context(), "main"); err != nil || all[0].State != admin.ExportDone {
			return fmt.Errorf("%+v, %v", all, err)
		}
		return nil
	})
	w.run(true, "import s3://archive main:/back --every 1h", "runs every 1h")
	w.sh("for f in damaged unanswered outage; do cmp $f back/$f; done; grep -q theirs back/overtaken")
}

// The hub may also move the lead at any moment, to spread its load.
func TestExportOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	const files = 20
	c, m := startS3(t)
	holding, release := context.WithCancel(t.Context())
	defer release()
	var stored, held atomic.Int64
	c.intercept(t, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		switch released := holding.Err() != nil; {
		case r.Method == http.MethodPut && strings.Contains(r.URL.Path, "late") && !released:
			held.Add(1)
			io.Copy(io.Discard, r.Body)
			<-holding.Done()
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		case r.Method == http.MethodPut && strings.Contains(r.URL.Path, "early") && released:
			stored.Add(1)
		}
		store.ServeHTTP(w, r)
	})
	w, ctx := harness.Open(t, harness.Spec{Cluster: true, Lease: 5 * time.Second, Config: c.archive(t)}), t.Context()
	for i := range files {
		must(t, w.Hub.Admin.Write(ctx, "main", fmt.Sprint("early", i), strings.NewReader("x")))
	}
	must(t, w.Hub.Admin.Write(ctx, "main", "late", strings.NewReader("before")))
	await := func(at *harness.Node, what string, wanted func(admin.Export) bool) {
		harness.Eventually(t, what, func() error {
			if all, err := at.Admin.Exports(ctx, "main"); err != nil || !wanted(all[0]) {
				return fmt.Errorf("%+v, %v", all, err)
			}
			return nil
		})
	}
	expect(t, w, true, "export main s3://archive --detach --socket "+w.Hub.Socket())
	await(w.Hub, "one file is left", func(e admin.Export) bool { return e.Sent == files && held.Load() > 0 })
	must(t, w.Hub.Admin.Write(ctx, "main", "late", strings.NewReader("after the snapshot")))
	for _, name := range []string{"hub-2", "hub-3"} { // only now, since a change of leader drops the counts of its last second
		_, err := w.JoinHub(ctx, name)
		must(t, err)
	}
	leader, rest, err := w.Leader(ctx)
	must(t, err)
	leader.Kill()
	release()
	await(rest[0], "the export is done", func(e admin.Export) bool { return e.State == admin.ExportDone && e.Sent >= files && e.Sent <= files+1 })
	late, err := m.Client().HeadObject(ctx, &s3.HeadObjectInput{Bucket: new("archive"), Key: new("late")})
	must(t, err)
	if *late.ContentLength != int64(len("before")) || stored.Load() > 0 {
		t.Errorf("the last file has %d bytes, and %d others were sent again", *late.ContentLength, stored.Load())
	}
	_, followers, err := w.Leader(ctx)
	must(t, err)
	expect(t, w, true, "export main s3://archive --socket "+followers[0].Socket(), "done")
}
