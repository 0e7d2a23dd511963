package kube

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/chart"
	"github.com/spokefs/spokefs/e2e/harness"
)

var keep = flag.Bool("keep", false, "after a failure, keep the cluster until an interrupt")

// patience bounds each command and each wait. It is long enough for a machine that is busy with other work.
const patience = 10 * time.Minute

// The bucket's credentials.
const accessKey, secretKey = "testadmin", "testsecret"

var nodes = []string{"node1", "node2", "node3"}

// cluster is a running Kubernetes. Its methods end the test t if they fail.
type cluster struct {
	t   *testing.T
	dir string
	pid string // of the control plane's first process
	env []string
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) write(name, text string) {
	c.t.Helper()
	c.must(os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o700))
}

// startCluster starts a cluster that ends with the test. The CSI sidecars take long to compile, so they are optional.
func startCluster(t *testing.T, withSidecars bool) *cluster {
	harness.OnlyByTarget(t, "e2e-kube", "it compiles Kubernetes and needs cgroup v1")
	harness.Root(t)
	if _, err := os.Stat("/sys/fs/cgroup/memory"); err != nil {
		harness.Lacking(t, errors.New("the test cluster needs cgroup v1"))
	}
	needed := []string{"SPOKEFS_KUBERNETES", "SPOKEFS_CONTAINERD", "SPOKEFS_MINIO", "SPOKEFS_HELM"}
	sidecars := ""
	if withSidecars {
		needed = append(needed, "SPOKEFS_CSI_SIDECARS")
		sidecars = os.Getenv("SPOKEFS_CSI_SIDECARS")
	}
	for _, name := range needed {
		if os.Getenv(name) == "" {
			harness.Lacking(t, errors.New(name+" is not set; 'make e2e-kube' installs the tools"))
		}
	}
	dir, err := os.MkdirTemp("", "spokefs-kube-")
	c := &cluster{t: t, dir: dir}
	c.must(err)
	t.Cleanup(func() { c.must(os.RemoveAll(dir)) })
	c.env = []string{
		os.ExpandEnv("PATH=$SPOKEFS_KUBERNETES:$SPOKEFS_CONTAINERD/usr/bin:") + filepath.Dir(os.Getenv("SPOKEFS_HELM")) + ":/usr/sbin:/usr/bin:/sbin:/bin",
		"HOME=" + dir, "KUBECONFIG=" + dir + "/admin.kubeconfig", "CONTAINERD_NAMESPACE=k8s.io", "AWS_EC2_METADATA_DISABLED=true",
		"SPOKEFS_CSI_SIDECARS=" + sidecars,
		"SPOKEFS_MINIO=" + os.Getenv("SPOKEFS_MINIO"), "MINIO_ROOT_USER=" + accessKey, "MINIO_ROOT_PASSWORD=" + secretKey,
	}
	c.writeCredentials()
	settings, _ := filepath.Glob("testdata/cluster/*")
	for _, file := range settings {
		text, err := os.ReadFile(file)
		c.must(err)
		c.write(filepath.Base(file), os.ExpandEnv(strings.ReplaceAll(string(text), "${DIR}", dir)))
	}
	c.start()
	for _, node := range nodes {
		c.await("containerd", c.on(node, "ctr", "version")...)
	}
	c.loadImages()
	if withSidecars {
		c.loadCSIImages(sidecars)
	}
	for _, node := range nodes {
		c.await(node, "kubectl", "wait", "--for=condition=Ready", "node/"+node)
	}
	c.await("the controllers", "kubectl", "get", "serviceaccount/default", "configmap/kube-root-ca.crt")
	return c
}

func (c *cluster) start() {
	cmd := exec.Command("./cluster.sh", c.dir)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = c.env, os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	input, err := cmd.StdinPipe()
	c.must(err)
	output, err := cmd.StdoutPipe()
	c.must(err)
	c.must(cmd.Start())
	t := c.t
	t.Cleanup(func() {
		if c.t = t; t.Failed() && c.pid != "" {
			c.explain()
		}
		input.Close()
		c.must(cmd.Wait())
	})
	line, err := bufio.NewReader(output).ReadString('\n')
	c.must(err)
	c.pid = strings.TrimSpace(line)
	// Commands join the cluster's cgroup, and so get their turn at the CPU on a busy machine.
	c.write("run", fmt.Sprintf(`#!/bin/sh
for file in /proc/%[1]s/root/sys/fs/cgroup/cpu*/cpu.shares; do echo 0 >"${file%%/*}/cgroup.procs"; done
exec nsenter -t %[1]s -m -n -u -p env -i -C "$PWD" '%[2]s' "$@"
`, c.pid, strings.Join(c.env, "' '")))
	t.Logf("to look into the cluster: %s/run kubectl get pods -A", c.dir)
}

// writeCredentials writes one self-signed certificate for all purposes, and a token for the admin and for each kubelet.
func (c *cluster) writeCredentials() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kubernetes"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		IPAddresses: []net.IP{{10, 88, 0, 1}, {10, 96, 0, 1}},
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	c.must(err)
	der, err := x509.MarshalECPrivateKey(key)
	c.must(err)
	c.write("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	c.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	tokens := ""
	users := map[string]string{"admin.kubeconfig": "admin,admin,system:masters"}
	for _, node := range nodes {
		users[node+".kubeconfig"] = fmt.Sprintf("system:node:%s,%[1]s,system:nodes", node)
	}
	for file, user := range users {
		token := rand.Text()
		tokens += token + "," + user + "\n"
		c.write(file, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
			"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
			"clusters": [{"name": "test", "cluster": {"server": "https://10.88.0.1:6443", "certificate-authority": %q}}],
			"users": [{"name": "test", "user": {"token": %q}}]}`, c.dir+"/cert.pem", token))
	}
	c.write("tokens.csv", tokens)
}

// nodePID returns a node's first process, as the control plane numbers it.
func (c *cluster) nodePID(node string) string {
	c.t.Helper()
	pid, err := os.ReadFile(filepath.Join(c.dir, node, "pid"))
	c.must(err)
	return strings.TrimSpace(string(pid))
}

// on returns a command that runs another on a node.
func (c *cluster) on(node string, args ...string) []string {
	c.t.Helper()
	return append([]string{"nsenter", "-t", c.nodePID(node), "-m", "-n", "-u", "-p"}, args...)
}

// try runs a command beside the control plane, and returns its standard output.
func (c *cluster) try(input []byte, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience+time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, c.dir+"/run", args...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(input), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (c *cluster) run(args ...string) string {
	c.t.Helper()
	out, err := c.try(nil, args...)
	c.must(err)
	return out
}

// kubectl splits its line at spaces.
func (c *cluster) kubectl(line string) string {
	c.t.Helper()
	return c.run(strings.Fields("kubectl " + line)...)
}

func (c *cluster) get(what string) chart.Value {
	c.t.Helper()
	documents, err := chart.Parse([]byte(c.kubectl("get -o json " + what)))
	c.must(err)
	return documents[0]
}

func (c *cluster) apply(manifest string, flags ...string) {
	c.t.Helper()
	_, err := c.try([]byte(manifest), append([]string{"kubectl", "apply", "-f", "-"}, flags...)...)
	c.must(err)
}

func (c *cluster) eventually(what string, check func() error) {
	c.t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			c.t.Fatalf("gave up waiting for %s: %v", what, err)
		}
		time.Sleep(time.Second)
	}
}

// await repeats a command until it succeeds.
func (c *cluster) await(what string, args ...string) (out string) {
	c.t.Helper()
	c.eventually(what, func() (err error) {
		out, err = c.try(nil, args...)
		return err
	})
	return out
}

// step runs a subtest. The first that fails ends the test, because each builds on those before it.
func (c *cluster) step(name string, f func()) {
	parent := c.t
	ok := parent.Run(name, func(t *testing.T) {
		c.t = t
		f()
	})
	if c.t = parent; !ok {
		parent.FailNow()
	}
}

// explain logs the state of the cluster.
func (c *cluster) explain() {
	out, _ := c.try(nil, "bash", "-c", `tail -n 5 ~/log/* ~/node?/log/*; kubectl get pods,pvc -A -o wide
		kubectl get events -A --sort-by=.lastTimestamp | tail -n 30; tail -n 15 ~/node?/var/log/pods/*/*/*.log; true`)
	c.t.Log(out)
	if *keep {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		c.t.Logf("keeping the cluster until process %d is interrupted", os.Getpid())
		<-ctx.Done()
	}
}
