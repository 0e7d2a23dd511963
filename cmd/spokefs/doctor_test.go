package main

import (
	"archive/tar"
	"compress/gzip"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/doctor"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// doctor returns the findings as lines of "level check what".
func (s shell) doctor(files string) (findings string, err error) {
	out, err := s.try("doctor --json " + files)
	var result struct{ Findings []doctor.Finding }
	must(s.t, json.Unmarshal([]byte(out), &result))
	for _, f := range result.Findings {
		findings += fmt.Sprintln(f.Level, f.Check, f.What)
	}
	return findings, err
}

func (s shell) read(name string) string {
	content, err := os.ReadFile(s.dir + "/" + name)
	must(s.t, err)
	return string(content)
}

func TestDoctorAndSupportBundle(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	minio := harness.OpenMinIO(t)
	sh.write("credentials", "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", minio.Access, minio.Secret)
	hub := sh.start("hub init --encrypt --credentials credentials --log-level debug --bucket s3://" + minio.Bucket + " --endpoint " + minio.Endpoint + sh.hubMachine("hub"))
	hub.await("\nready\n")
	spokeToken := sh.run("spoke token west --namespace main --socket hub")
	spoke := sh.start("spoke join " + spokeToken + " --s3 " + sh.addr() + sh.machine("west"))
	spoke.await("\nready\n")

	t.Run("support bundle", func(t *testing.T) {
		sh := sh
		sh.t = t
		checkSupportBundle(sh, hub, minio.Access, minio.Secret, spokeToken)
	})

	expect := func(files string, fails bool, patterns ...string) {
		t.Helper()
		findings, err := sh.doctor(files)
		for _, pattern := range patterns {
			if !regexp.MustCompile("(?m)^" + pattern).MatchString(findings) {
				t.Errorf("doctor %s: no %q in\n%s", files, pattern, findings)
			}
		}
		if fails && err == nil {
			t.Errorf("doctor %s succeeded with\n%s", files, findings)
		}
	}
	// A loaded machine may have a slow bucket and a full disk.
	expect("hub.toml west.toml", false, "ok node running", "ok ports listening", "(ok bucket writes|warning bucket a GET takes)", "ok hub joined", `\w+ disk spoke.data`)

	original := sh.read("hub.toml")
	variant := func(old, new string) { sh.write("other.toml", "%s", strings.Replace(original, old, new, 1)) }
	variant(sh.dir+"/hub'", sh.dir+"/new'")
	expect("other.toml", true, "ok node not running", "error ports hub.listen: .* address already in use", "warning bucket the bucket belongs to a hub")
	if _, err := os.Stat(sh.dir + "/new"); err == nil {
		t.Error("the doctor created a data directory")
	}
	variant("'"+minio.Bucket+"'", "'missing'")
	expect("other.toml", true, "error bucket PUT failed: .*NoSuchBucket")
	variant("key_file", "#")
	expect("other.toml", true, "error bucket the bucket is encrypted")
	variant("listen", "lsiten")
	expect("other.toml", true, `error config other.toml:\d+: unknown key "hub.lsiten"`)

	sh.fails("config check hub.toml other.toml", `unknown key "hub.lsiten"`)
	sh.write("other.toml", "")
	sh.fails("config check other.toml", "neither a [hub] nor a [spoke] table")
	if got := sh.json("config check hub.toml"); got != `[{"file":"hub.toml","valid":true}]` {
		t.Errorf("config check: %s", got)
	}

	must(t, spoke.stop(syscall.SIGTERM))
	must(t, hub.stop(syscall.SIGTERM))
	expect("west.toml", true, "ok ports free", "error hub cannot reach the hub node")
}

// checkSupportBundle plants secrets wherever they can be, and searches the bundle for them.
func checkSupportBundle(sh shell, hub *daemon, secrets ...string) {
	t := sh.t
	plant := func() string { // it looks like a word, so that only its place gives it away
		secrets = append(secrets, "hush"+strings.ToLower(rand.Text()[:10]))
		return secrets[len(secrets)-1]
	}
	known := func(secret string) string { secrets = append(secrets, strings.TrimSpace(secret)); return secret }

	inEnv, inKeyEnv, inProfile, inSource := plant(), plant(), plant(), plant()
	sh.env = []string{"AWS_SESSION_TOKEN=" + inEnv, "WRAPPING=" + inKeyEnv, "UNRELATED=" + plant()}
	must(t, os.Mkdir(sh.dir+"/.aws", 0o700))
	sh.write(".aws/credentials", "[other]\naws_access_key_id=other-id\naws_secret_access_key=%s\n", inProfile)
	sh.write("source.csv", "Access key ID,Secret access key\r\nsource-id,%s\r\n", inSource)
	sh.write("content", "%s", plant())
	sh.run("cp content main:/file --socket hub")

	sh.write("commented.toml", "%s# the old password was %s\n[[hub.source]]\nbucket = 'old'\ncredentials = 'source.csv'\nendpoint = 'https://user:%s@127.0.0.1/%s?key=%s'\n",
		sh.read("hub.toml"), plant(), plant(), plant(), plant())
	sh.write("unknown.toml", "[hub]\nhidden = '%s'\n[hub.more]\nlist = ['%s']\n[hub.encryption]\nkey_env = 'WRAPPING'\n", plant(), plant())
	sh.write("mistaken.toml", "[hub]\ndata = '~/none'\nbucket = {kind = 's3', bucket = 'b', credentials = '%s', endpoint = '%s'}\nencryption.key_env = '%s'\n", plant(), plant(), plant())
	sh.write("broken.toml", "[hub.bucket]\ncredentials = %s\n", plant())

	s3Key := strings.Split(sh.run("key create --socket hub"), "=")[2]
	caKey := regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----\n(.*?)\n.*?-----END [A-Z ]*PRIVATE KEY-----`)
	ca, identity := caKey.FindStringSubmatch(sh.read("hub/ca/ca.pem")), caKey.FindStringSubmatch(sh.read("west/identity.pem"))
	secrets = append(secrets, ca[1], identity[1])
	sh.write("pasted.log", "an ordinary line\n%s\n", strings.Join([]string{
		strings.Join(secrets[:3], " "), inEnv, inKeyEnv, inProfile, inSource, known(s3Key), known(sh.read("hub.master-key")), ca[0],
		"spokefs hub join " + known(sh.run("hub token --socket hub")), "spokefs-api-v1." + plant(),
		"Authorization: Bearer " + plant(), "GET https://127.0.0.1/key?X-Amz-Signature=" + plant(), "dial https://user:" + plant() + "@127.0.0.1",
		`{"client_secret": "` + plant() + `"}`, `msg="password=\"` + plant() + `\""`, "AWS_SECRET_ACCESS_KEY=" + plant(), "spokefs login --password " + plant(),
	}, "\n"))

	sh.json("support-bundle hub.toml west.toml commented.toml unknown.toml mistaken.toml broken.toml missing.toml -o out.tgz --log pasted.log --log " + hub.log)
	sh.fails("support-bundle -o out.tgz", "file exists")
	zipped, err := gzip.NewReader(strings.NewReader(sh.read("out.tgz")))
	must(t, err)
	files := map[string]string{}
	for archive := tar.NewReader(zipped); ; {
		header, err := archive.Next()
		if err == io.EOF {
			break
		}
		must(t, err)
		content, err := io.ReadAll(archive)
		must(t, err)
		files[strings.TrimPrefix(header.Name, "spokefs-support/")] = string(content)
	}
	for name, content := range files {
		for _, secret := range secrets {
			if i := strings.Index(content, secret); i >= 0 {
				t.Errorf("%s has a secret: ...%s", name, content[max(0, i-60):i+len(secret)])
			}
		}
		if strings.HasSuffix(name, ".json") && !json.Valid([]byte(content)) {
			t.Errorf("%s is not JSON any more:\n%s", name, content)
		}
	}
	for name, want := range map[string]string{
		"node-1/config.toml": "bucket = 'packs'", "node-1/spokes.json": "west", "node-2/status.json": `"role": "spoke"`,
		"node-2/goroutines.txt": "spokefs/fabric/spoke", "node-3/config.toml": "endpoint = 'https://127.0.0.1'", "doctor.json": `unknown key \"hub.hidden\"`,
		"logs/1-pasted.log": "an ordinary line", "errors.txt": "missing.toml", "machine/meminfo": "MemTotal",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s has no %q:\n%s", name, want, files[name])
		}
	}
}
