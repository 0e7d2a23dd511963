package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/nfsclient"
)

// newShellWithPublicFile is newShellAtHub with a file that all users may read.
func newShellWithPublicFile(t *testing.T) shell {
	sh := newShellAtHub(t)
	sh.run("set-access data:/file --owner 0 --mode 644")
	return sh
}

// s3Client makes a key with some flags, and returns a client of it.
func (s shell) s3Client(addr, flags string) *s3.Client {
	var access, secret string
	_, err := fmt.Sscanf(s.run("key create"+flags), "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s", &access, &secret)
	must(s.t, err)
	return harness.S3("http://"+addr, access, secret)
}

// getObject returns an object's content, or the error's text.
func getObject(t *testing.T, c *s3.Client, bucket, key string) string {
	out, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return err.Error()
	}
	defer out.Body.Close()
	content, err := io.ReadAll(out.Body)
	must(t, err)
	return string(content)
}

// statusOf returns the status of a GET, with a bearer token if there is one.
func statusOf(t *testing.T, url, token string) int {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	must(t, err)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := http.DefaultClient.Do(r)
	must(t, err)
	answer.Body.Close()
	return answer.StatusCode
}

func TestUsersAndKeysReachOnlyWhatWasNamed(t *testing.T) {
	sh := newShellWithPublicFile(t)
	objects, files := sh.addr(), sh.addr()
	for _, line := range []string{
		"namespace create other", "cp file other:/file", "set-access other:/file --owner 0 --mode 644",
		"spoke grant west other", "portal create view --namespace data",
		"user create ann --uid 7 --role viewer:data", "user create bob --uid 8",
	} {
		sh.run(line)
	}
	ann, ofView := sh.s3Client(objects, " --owner ann"), sh.s3Client(objects, " --buckets view")
	tokens := map[string]string{"ann": sh.run("token create web --user ann"), "bob": sh.run("token create web --user bob")}
	sh.startSpoke(fmt.Sprintf("s3.listen = %q\nhttp = {listen = %q, plaintext = true}", objects, files))
	reaches := func(user, portal string) bool {
		return statusOf(t, "http://"+files+"/api/v1/files/"+portal+"/file", tokens[user]) == http.StatusOK
	}
	reads := func(c *s3.Client, bucket string) bool { return getObject(t, c, bucket, "file") == "content" }
	await := func(what string, holds func() bool) {
		t.Helper()
		harness.Eventually(t, what, func() error { return map[bool]error{false: errors.New("not yet")}[holds()] })
	}
	await("all is served", func() bool {
		return reaches("bob", "other") && reaches("ann", "data") && reads(ann, "data") && reads(ofView, "view")
	})
	if reaches("ann", "other") || reads(ann, "other") {
		t.Error("a role in data reaches the files of another namespace")
	}
	sh.says("user list", "those of data")

	sh.says("user update ann --role=", "reaches no files")
	sh.says("portal remove view", "have lost the portal")
	sh.run("portal create view --namespace other")
	sh.run("portal create last --namespace other")
	await("the spoke has the changes", func() bool { return reaches("bob", "last") && reaches("bob", "view") })
	if reaches("ann", "data") || reaches("ann", "other") || reads(ann, "other") || reads(ofView, "view") {
		t.Error("access has outlived its role or its portal")
	}
	sh.says("key list", "no-portal")
	sh.fails("portal create no-portal --namespace other", "is reserved")
	sh.run("user update ann --reset-portals")
	await("the user reaches all portals", func() bool { return reaches("ann", "other") })
}

func TestSquashedRootDefaultKeysAndAnonymousRequestsDiffer(t *testing.T) {
	sh := newShellWithPublicFile(t)
	objects, mounts := sh.addr(), sh.addr()
	plain, root := sh.s3Client(objects, ""), sh.s3Client(objects, " --uid 0 --gid 0")
	sh.startSpoke(fmt.Sprintf("s3.listen = %q\nnfs.listen = %q", objects, mounts))
	squashed, err := nfsclient.DialAs(mounts, "/data", 0, 0)
	must(t, err)
	defer squashed.Close()
	must(t, squashed.Write("/of-root", strings.NewReader("content")))
	sh.run("set-access data:/of-root --owner 65534:65534 --mode 660")
	_, err = plain.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("data"), Key: new("of-key"), Body: strings.NewReader("content")})
	must(t, err)
	sh.says("ls -l data:/of-key", "65530")
	sh.run("set-access data:/of-key --owner 65530:65530 --mode 660")
	_, err = root.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: new("data"), Policy: new(`{"Version": "2012-10-17",
		"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::data/*"}]}`)})
	must(t, err)
	for name, want := range map[string][3]bool{"file": {true, true, true}, "of-root": {true, false, false}, "of-key": {false, true, false}} {
		got := [3]bool{
			squashed.Read("/"+name, io.Discard) == nil, getObject(t, plain, "data", name) == "content",
			statusOf(t, "http://"+objects+"/data/"+name, "") == http.StatusOK,
		}
		if got != want {
			t.Errorf("%s is read by squashed root, a default key and anybody: %v, want %v", name, got, want)
		}
	}
}

func TestALocalUserIsNobodyElseOverNFS(t *testing.T) {
	if os.Geteuid() != 0 {
		harness.Lacking(t, errors.New("only root can open a socket as another user"))
	}
	sh := newShellWithPublicFile(t)
	mounts := sh.addr()
	spoke := sh.startSpoke(fmt.Sprintf("nfs.listen = %q", mounts))
	const bob = 52002
	mountAs := func(uid uint32) error {
		result := make(chan error)
		go func() {
			runtime.LockOSThread() // the thread ends with the goroutine
			unix.Setfsuid(bob)
			c, err := nfsclient.DialAs(mounts, "/data", uid, bob)
			if err == nil {
				err = errors.Join(c.Read("/file", io.Discard), c.Close())
			}
			result <- err
		}()
		return <-result
	}
	must(t, mountAs(bob))
	if mountAs(bob+1) == nil || mountAs(0) == nil {
		t.Error("the claim of another ID was believed")
	}
	spoke.await("spoke.nfs.unprivileged_clients")
}

func TestAJoinTokenLeavesTheCommandLine(t *testing.T) {
	sh := newShellAtHub(t)
	token := sh.run("spoke token west --namespace data --uses 2")
	spoke := sh.start("spoke join " + token + " --s3 " + sh.addr() + sh.machine("west"))
	spoke.await("\nready\n")
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", spoke.cmd.Process.Pid))
	if err != nil || !strings.Contains(string(line), "--s3") || strings.Contains(string(line), token[len(token)/2:]) {
		t.Errorf("others see %q: %v", line, err)
	}
}
