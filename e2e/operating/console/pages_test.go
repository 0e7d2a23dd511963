package console

import (
	"bytes"
	"crypto/rand"
	"encoding/csv"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

var (
	manyFiles = flag.Int("files", 1200, "the size of the large directory")
	pictures  = flag.String("pictures", "", "a directory for a picture of every page at both widths, and of steps of the flows")
)

const trainFiles = 200

// TestPages runs the flows one after the other on one fabric. Those that stop nodes come last.
func TestPages(t *testing.T) {
	need(t, installAll)
	f := newFabric(t)
	f.files(t, "/train", trainFiles, 32<<10)
	f.files(t, "/models", 4, 1<<20)
	f.addSpoke(t, "oregon", harness.Spec{Wan: "30ms,1gbit"})
	f.addSpoke(t, "frankfurt", harness.Spec{NFS: true, S3: true})
	t.Run("jobs and savings", f.jobsAndSavings)
	t.Run("NFS clients", f.nfsClients)
	t.Run("caches", f.caches)
	t.Run("snapshots and quotas", f.snapshotsAndQuotas)
	t.Run("large directory", f.largeDirectory)
	t.Run("hostile names", f.hostileNames)
	t.Run("access audit", f.accessAudit)
	t.Run("viewer", f.viewer)
	t.Run("admin of one namespace", f.scopedAdmin)
	t.Run("tenant", func(t *testing.T) { browse(t, f.url, "tenant", nil) })
	t.Run("keyboard", func(t *testing.T) { browse(t, f.url, "keyboard", nil) })
	t.Run("widths and themes", func(t *testing.T) { browse(t, f.url, "widthsAndThemes", nil) })
	t.Run("fabric", f.fabric)
	t.Run("residency", f.residency)
	t.Run("outages", f.outages)
}

func asJSON(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	must(t, err)
	return string(text)
}

func (f *testFabric) nfsClients(t *testing.T) {
	c, err := nfs4client.Dial(f.spokes["frankfurt"].Endpoint("nfs"), "/main", 0, 0)
	must(t, err)
	defer c.Close()
	file, err := c.Create("locked")
	must(t, err)
	must(t, file.Lock(false))
	must(t, c.Remove("locked"))
	browse(t, f.url, "nfsClients", nil)
	if file.Overwrite([]byte("late")) == nil {
		t.Error("the client still writes after it was ended")
	}
}

func (f *testFabric) jobsAndSavings(t *testing.T) {
	oregon := f.spokes["oregon"]
	job := func() prefetch.Job {
		reports, err := oregon.Admin.Jobs(t.Context())
		must(t, err)
		if len(reports[0].Jobs) == 0 {
			return prefetch.Job{}
		}
		return reports[0].Jobs[0]
	}
	train := func(string) {
		number := 0
		harness.Eventually(t, "the spoke has seen three epochs", func() error {
			epoch(t, oregon, "/train", trainFiles, number, func() {})
			if number++; len(job().Epochs) < 3 {
				return fmt.Errorf("%+v", job())
			}
			return nil
		})
	}
	read := func(string) string {
		s, err := oregon.Admin.Status(t.Context())
		must(t, err)
		return fmt.Sprint(s.Link.Down.Logical)
	}
	browse(t, f.url, "jobsAndSavings", actions{"train": does(train), "job": func(string) string { return asJSON(t, job()) }, "bytes read": read})
}

func (f *testFabric) caches(t *testing.T) {
	browse(t, f.url, "caches", actions{"cached": func(string) string {
		x, err := f.spokes["oregon"].Admin.Explain(t.Context(), "main", "/models/0000002")
		must(t, err)
		switch {
		case x.Pinned == x.Size:
			return "pinned"
		case x.Cached == x.Size:
			return "all"
		case x.Cached == 0:
			return "none"
		}
		return asJSON(t, x)
	}})
}

func (f *testFabric) snapshotsAndQuotas(t *testing.T) {
	const file, twin = "/notes.txt", "/notes.txt\r"
	reads := func(path string) func(string) string {
		return func(string) string {
			var text strings.Builder
			must(t, f.spokes["oregon"].Admin.Read(t.Context(), "main", path, &text))
			return text.String()
		}
	}
	write := does(func(text string) {
		f.write(t, file, []byte(text))
		f.write(t, twin, []byte(text))
	})
	browse(t, f.url, "snapshotsAndQuotas", actions{"write": write, "read": reads(file), "read twin": reads(twin)})
}

func (f *testFabric) largeDirectory(t *testing.T) {
	f.files(t, "/many", *manyFiles, 0)
	browse(t, f.url, "largeDirectory", actions{"files": answers(fmt.Sprint(*manyFiles)), "log": does(func(text string) { t.Log(text) })})
}

func (f *testFabric) hostileNames(t *testing.T) {
	const formula = `=HYPERLINK("x",1+1)`
	names := []string{"<script>alert(1)<script>", "&lt;b&gt;", formula, strings.Repeat("long", 60)}
	for _, name := range append(names, "<script>alert(1)</script>/deeper", `<img src=x onerror=alert(1)> #?&%41+"'/inside`, "photo\u202egpj.exe", "not\xffUTF-8") {
		f.write(t, "/odd/"+name, []byte(name))
	}
	for range 60 { // these fail, and fill more than a page of the audit log
		f.Hub.Admin.CreateNamespace(t.Context(), formula)
	}
	browse(t, f.url, "hostileNames", actions{"names": answers(asJSON(t, names)), "check CSV": does(func(text string) {
		rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(text, "\ufeff"))).ReadAll()
		must(t, err)
		log, err := f.Hub.Admin.Audit(t.Context(), admin.AuditQuery{Limit: 1000})
		must(t, err)
		cells := slices.Concat(rows...)
		if len(rows) != 1+len(log.Items) || !slices.Contains(cells, "'"+formula) || slices.Contains(cells, formula) {
			t.Errorf("the log has %d entries, and its export is:\n%s", len(log.Items), text)
		}
	})})
}

func (f *testFabric) accessAudit(t *testing.T) {
	browse(t, f.url, "accessAudit", actions{"read": does(func(path string) { must(t, f.spokes["oregon"].Admin.Read(t.Context(), "main", path, io.Discard)) })})
}

func (f *testFabric) viewer(t *testing.T) {
	ctx, hub := t.Context(), f.Hub.Admin
	f.addUser(t, admin.User{Name: "victor", Roles: system.Roles{{Role: system.Viewer}}})
	// Each list has a row, beside which an admin would get buttons.
	must(t, hub.TakeSnapshot(ctx, admin.Snapshot{Namespace: "main", Name: "kept", Path: "/"}))
	must(t, hub.SetQuota(ctx, admin.Quota{Namespace: "main", Path: "/train", Bytes: 10 << 20}))
	_, err := f.spokes["oregon"].Admin.Warm(ctx, admin.WarmRequest{Portal: "main", Path: "/models", Pin: true})
	must(t, err)
	browse(t, f.url, "viewer", nil)
}

func (f *testFabric) scopedAdmin(t *testing.T) {
	must(t, f.Hub.Admin.CreateNamespace(t.Context(), "speech"))
	must(t, f.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "speech", Namespace: "speech", Path: "/"}))
	must(t, f.Hub.Admin.SetGrant(t.Context(), admin.Grant{Spoke: "oregon", Grant: system.Grant{Namespace: "speech"}}))
	f.addUser(t, admin.User{Name: "sam", Roles: system.Roles{{Role: system.Admin, Namespace: "speech"}}})
	browse(t, f.url, "scopedAdmin", nil)
}

func (f *testFabric) fabric(t *testing.T) {
	_, err := f.Hub.Admin.Garbage(t.Context(), "main") // the hub then measures the bucket at once
	must(t, err)
	browse(t, f.url, "fabric", actions{
		"traffic": does(func(string) {
			content := make([]byte, 1<<20)
			rand.Read(content)
			must(t, f.Hub.Admin.Write(t.Context(), "main", "/fresh", bytes.NewReader(content)))
			must(t, f.spokes["oregon"].Admin.Read(t.Context(), "main", "/fresh", io.Discard))
		}),
		"stop": does(func(name string) { must(t, f.spokes[name].Stop()) }),
	})
}

func (f *testFabric) residency(t *testing.T) {
	oregon := f.spokes["oregon"]
	browse(t, f.url, "residency", actions{
		"read at oregon": does(func(string) { must(t, oregon.Admin.Read(t.Context(), "main", "/models/0000000", io.Discard)) }),
		"stop oregon":    does(func(string) { must(t, oregon.Stop()) }),
		"start oregon":   does(func(string) { must(t, oregon.Start(t.Context())) }),
		"check CSV": does(func(text string) {
			if !strings.Contains(text, `"main","oregon",,"us",,"purged"`) {
				t.Errorf("the export is:\n%s", text)
			}
		}),
	})
}

func (f *testFabric) outages(t *testing.T) {
	defer func() { f.Hub.Signal(syscall.SIGCONT) }()
	browse(t, f.url, "outages", actions{
		"pause hub":  does(func(string) { must(t, f.Hub.Signal(syscall.SIGSTOP)) }),
		"resume hub": does(func(string) { must(t, f.Hub.Signal(syscall.SIGCONT)) }),
		"stop hub":   does(func(string) { must(t, f.Hub.Stop()) }),
		"start hub":  does(func(string) { must(t, f.Hub.Start(t.Context())) }),
		"end sessions": does(func(string) {
			must(t, f.Hub.Admin.SetPassword(t.Context(), admin.PasswordChange{User: "alice"}))
		}),
	})
}
