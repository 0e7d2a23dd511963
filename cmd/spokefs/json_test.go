package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestEveryCommandTakesJSON(t *testing.T) {
	app, err := kong.New(&cli{}, grammar()...)
	must(t, err)
	for _, cmd := range app.Model.Leaves(true) {
		found := false
		for _, group := range cmd.AllFlags(true) {
			for _, f := range group {
				found = found || f.Name == "json"
			}
		}
		if !found {
			t.Errorf("%s has no --json: embed output in it, and print with show or done", cmd.FullPath())
		}
	}
}

// json runs a command with --json, checks that it prints one document and nothing else, and returns that in compact form.
func (s shell) json(line string) string {
	s.t.Helper()
	var doc any
	out := s.run(line + " --json")
	if err := json.Unmarshal([]byte(out), &doc); err != nil || doc == nil {
		s.t.Fatalf("spokefs %s --json: %v in %q", line, err, out)
	}
	compact, err := json.Marshal(doc)
	must(s.t, err)
	return string(compact)
}

func TestCommandsPrintJSON(t *testing.T) {
	sh := newShell(t)
	sh.write("key", "%064d\n", 7)
	sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\ncluster = '%s'\nencryption.key_file = '~/key'\n", sh.addr(), sh.addr())
	sh.start("hub hub.toml --json").await(`"ready": true`)
	must(t, os.Mkdir(sh.dir+"/in", 0o700))
	sh.write("in/a", "hello")
	sh.write("in/\u009b\u202e\xff", "x")

	const ok = `{"ok":true}`
	for _, step := range [][2]string{
		{"portal list", `[]`},
		{"namespace create data", ok},
		{"snapshot schedule data --never", ok},
		{"namespace list", `"name":"data"`},
		{"portal create sub --namespace data --read-only --clients 10.0.0.0/8", ok},
		{"portal list", `"clients":["10.0.0.0/8"]`},
		{"portal remove sub", ok},
		{"cp -r in data:/dir", `{"bytes":6,"files":2}`},
		{"cp data:/dir/a out", `{"bytes":5,"files":1}`},
		{"mkdir data:/team", `{"ok":true}`},
		{"set-access data:/team --owner 0:7 --mode 2770", `{"ok":true}`},
		{"ls data:/dir", `"raw_name":"wpvigK7/"`},
		{"cat data:/dir/a", `{"content":"aGVsbG8="}`},
		{"key create --uid 7", `"secret_access_key":"`},
		{"key list", `"uid":7`},
		{"spoke token west --namespace data", `{"token":"`},
		{"spoke grant west data --uids 5-9", ok},
		{"spoke list", `"uids":[{"first":5,"last":9}]`},
		{"spoke withdraw west data", ok},
		{"spoke revoke west", ok},
		{"snapshot create data one", ok},
		{"snapshot list data", `"name":"one"`},
		{"history data:/dir/a", `"snapshots":["one"]`},
		{"snapshot restore data:/dir/a one --to /b", ok},
		{"snapshot remove data one", ok},
		{"snapshot schedule data --keep 1h=3", ok},
		{"snapshot schedule data", `[{"every_ns":3600000000000,"keep":3}]`},
		{"quota set data --files 100", ok},
		{"quota list data", `"inodes":100`},
		{"quota remove data", ok},
		{"warm data:/dir", `"files":2`},
		{"warm wait 1", `"state":"done"`},
		{"warm cancel 1", `"id":1`},
		{"warm resume 1", `"id":1`},
		{"pin data:/dir", `"pinned":true`},
		{"warm list", `"pin":true`},
		{"unpin data:/dir", `"path":"/dir"`},
		{"evict data:/dir", `"pinned_bytes":0`},
		{"explain data:/dir/a", `:5`},
		{"jobs", `"data"`},
		{"trace data --for 1ms -o trace.csv", `trace.csv"`},
		{"du data:/dir", `"name":"/dir"`},
		{"cp out data:/doomed", `"files":1`},
		{"rm data:/doomed", `"removed":"data:/doomed"`},
		{"imports data", `[]`},
		{"parked data", `[]`},
		{"exports data", `[]`},
		{"fsck", `{"clean":true,"problems":[]}`},
		{"gc data", `"missing_packs":0`},
		{"scrub data", `{"affected_files":[],"bad_packs":[],"lost_blobs":0}`},
		{"undelete-pack data", `{"recovered":0}`},
		{"hub nodes", `"name":"hub-1"`},
		{"hub token", `{"token":"`},
		{"hub raise", ok},
		{"hub backup", `{"backup":"`},
		{"hub confirm", ok},
		{"hub keys", `"version":1`},
		{"hub rotate --backups", `"version":2`},
	} {
		if got := sh.json(step[0] + " --socket hub"); !strings.Contains(got, step[1]) {
			t.Errorf("%s: no %s in %s", step[0], step[1], got)
		}
	}
	for line, want := range map[string]string{
		"hub restore hub.toml --list":   `["`,
		"hub restore hub.toml --verify": `"problems":[]`,
		"version":                       fmt.Sprintf(`"version":%q`, version()),
	} {
		if got := sh.json(line); !strings.Contains(got, want) {
			t.Errorf("%s: no %s in %s", line, want, got)
		}
	}
	if got := sh.run("ls data:/dir --json --socket hub"); !strings.Contains(got, `\u009b\u202e`) {
		t.Errorf("control characters are not escaped: %q", got)
	}
	for _, line := range []string{
		"cat data:/missing", "fsck missing", "quota list missing", "revoke data --accept-loss",
		"key remove missing", "portal remove missing", "user remove missing", "group remove missing", "tenant remove missing",
		"spoke revoke missing", "spoke revoke missing/node", "hub remove missing", "namespace remove missing", "snapshot remove data missing",
	} {
		if out, err := sh.try(line + " --json --socket hub"); err == nil || out != "" {
			t.Errorf("%s: printed %q, with the error %v", line, out, err)
		}
	}
	if got := sh.run("--version"); got != "spokefs "+version() {
		t.Errorf("--version: %q", got)
	}
}
