package kube

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/chart"
	"github.com/spokefs/spokefs/fabric/admin"
)

var update = flag.Bool("update", false, "record the fields that the API server has accepted, for e2e/chart")

// note is the content of the image's /etc/group, which serves as a file to copy.
const note = "root:x:0:\nspokefs:x:65532:"

func TestChartOnKubernetes(t *testing.T) {
	c := startCluster(t)
	r := &reader{cluster: c}
	c.step("the API server accepts every set of values", c.dryRun)
	c.step("install", c.install)
	c.step("one pod writes and another reads", func() { r.checksum = c.startJob(); r.goesOn() })
	c.step("replace the plugin", func() { c.upgrade([]string{"csi-node"}, "csi.imageTag=second"); r.goesOn() })
	c.step("upgrade the spoke", func() { c.upgrade([]string{"spoke"}, "spoke.imageTag=second"); r.goesOn() })
	c.step("upgrade everything at once", func() {
		c.upgrade([]string{"csi-node", "spoke", "hub"}, "csi.imageTag=third,spoke.imageTag=third,hub.imageTag=third")
		r.goesOn()
	})
	c.step("kill the hub's leader", func() { c.killLeader(); r.goesOn() })
	c.step("the first hub pod loses its volume", func() { c.loseVolume(); r.goesOn() })
	c.step("all hub pods get new addresses", func() { c.replaceHubPods(); r.goesOn(); c.checkRoundsLog(r.checked) })
	c.step("kill the spoke", func() { c.killSpoke(r.checksum) })
	c.step("a static volume shows existing files", c.readStaticVolume)
	c.step("the controller's token is replaced", c.replaceToken)
	c.step("a spoke behind a Service joins from another release", c.addServiceSpoke)
	c.step("fewer hub nodes are refused", c.refuseShrinking)
	c.step("uninstall", c.uninstall)
	c.step("restore the hub from its bucket", c.restore)
}

func (c *cluster) dryRun() {
	c.kubectl("create namespace storage")
	var all []chart.Value
	for _, file := range chart.ValueFiles() {
		objects, err := chart.Render("-f", file)
		c.must(err)
		var stream strings.Builder
		for _, o := range slices.DeleteFunc(objects, chart.Value.IsCustom) {
			c.must(json.NewEncoder(&stream).Encode(o.Raw))
			all = append(all, o)
		}
		c.apply(stream.String(), "--dry-run=server", "--validate=strict", "--server-side")
	}
	if *update {
		c.must(os.WriteFile(chart.FieldsFile, []byte(strings.Join(chart.Fields(all), "\n")+"\n"), 0o644))
	}
}

// helm runs 'helm install' or 'helm upgrade', and waits for the pods.
func (c *cluster) helm(verb, release, namespace string, flags ...string) {
	c.t.Helper()
	c.run(append([]string{"helm", verb, release, chart.Dir, "-n", namespace, "--wait", "--timeout", patience.String()}, flags...)...)
}

// spokefs runs a command in a hub pod.
func (c *cluster) spokefs(line string) string {
	c.t.Helper()
	return c.kubectl("-n storage exec service/fs-hub -c hub -- spokefs " + line)
}

func (c *cluster) shell(pod, script string) string {
	c.t.Helper()
	return c.run("kubectl", "exec", pod, "--", "sh", "-ec", script)
}

func (c *cluster) install() {
	for i := range 8 { // for the hub's and the spokes' own volumes
		dir := fmt.Sprint("/var/lib/disks/", i)
		c.run("mkdir", "-p", dir)
		c.apply(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk-%d}, spec: {
			storageClassName: local, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, local: {path: %s},
			nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}`, i, dir))
	}
	c.kubectl("-n storage create secret generic bucket --from-literal=AWS_ACCESS_KEY_ID=" + accessKey + " --from-literal=AWS_SECRET_ACCESS_KEY=" + secretKey)
	c.kubectl("-n storage create secret generic master-key --from-literal=key=" + strings.Repeat("5a", 32))
	c.helm("install", "fs", "storage", "-f", "testdata/values.yaml")
	c.awaitHub()
	if users := c.spokefs("user list"); !slices.ContainsFunc(strings.Split(users, "\n"), func(line string) bool {
		return strings.HasPrefix(line, "csi-cluster ") && slices.Contains(strings.Fields(line), "admin:main")
	}) {
		c.t.Errorf("the CSI controller's user is not limited to its namespace:\n%s", users)
	}
	if out, _ := c.try(nil, strings.Fields("kubectl -n storage auth can-i get secret/master-key --as=system:serviceaccount:storage:fs-hub")...); out != "no" {
		c.t.Errorf("may the hub's service account read other Secrets? %s", out)
	}
}

// awaitHub waits until each of the three nodes sees three that vote and are up, and returns the namespace's leader.
func (c *cluster) awaitHub() (leader string) {
	c.t.Helper()
	c.eventually("a hub of three nodes", func() error {
		leader = ""
		for i := range 3 {
			out, err := c.try(nil, strings.Fields(fmt.Sprintf("kubectl -n storage exec fs-hub-%d -c hub -- spokefs hub nodes --json", i))...)
			if err != nil {
				return err
			}
			var nodes []admin.Member
			c.must(json.Unmarshal([]byte(out), &nodes))
			for _, n := range nodes {
				if slices.Contains(n.Leads, "ns-main") {
					leader = "fs-" + n.Name
				}
			}
			if len(nodes) != 3 || leader == "" || slices.ContainsFunc(nodes, func(n admin.Member) bool { return n.State != admin.MemberUp }) {
				return fmt.Errorf("node %d sees %s", i, out)
			}
		}
		return nil
	})
	return leader
}

// startJob returns the checksum of the file that the writer has written.
func (c *cluster) startJob() (checksum string) {
	ready := "wait --for=condition=Ready --timeout=" + patience.String()
	c.kubectl("apply -f testdata/job.yaml")
	c.kubectl(ready + " pod/writer")
	checksum = c.shell("writer", `umask 007; mkdir /data/shards; dd if=/dev/urandom of=/data/shards/0.bin bs=1M count=4 conv=fsync
		sha256sum </data/shards/0.bin`)[:64]
	if got := c.shell("writer", `stat -c '%u:%g %a' /data/shards/0.bin`); got != "1000:3000 660" {
		c.t.Errorf("the file does not belong to the writer and fsGroup: %s", got)
	}
	if mounts := c.shell("writer", "cat /proc/mounts"); !strings.Contains(mounts, " /data fuse.spokefs ") {
		c.t.Errorf("the volume is not a spokefs mount:\n%s", mounts)
	}
	c.kubectl("apply -f testdata/reader.yaml")
	c.await("the reader to start", "kubectl", "logs", "reader")
	return checksum
}

// pods returns the pods of a component of the release "fs".
func (c *cluster) pods(component string) []chart.Value {
	return c.get("-n storage pods -l app.kubernetes.io/instance=fs,app.kubernetes.io/component=" + component).Get("items").List()
}

// upgrade changes values, and waits until the pods of some components have been replaced.
func (c *cluster) upgrade(replaced []string, values string) {
	var old []string
	for _, component := range replaced {
		for _, pod := range c.pods(component) {
			old = append(old, pod.Get("metadata.uid").String())
		}
	}
	c.helm("upgrade", "fs", "storage", "--reuse-values", "--set", values)
	c.kubectl("-n storage rollout status daemonset,statefulset,deployment --timeout=" + patience.String())
	for _, component := range replaced {
		for _, pod := range c.pods(component) {
			if slices.Contains(old, pod.Get("metadata.uid").String()) {
				c.t.Fatalf("%s was not replaced", pod.ID())
			}
		}
	}
}

// kill sends SIGKILL to a pod's only container, and waits until the kubelet has started it again.
func (c *cluster) kill(pod string) {
	status := c.get("-n storage pod/" + pod).Get("status.containerStatuses").List()[0]
	id := status.Get("containerID").String()
	c.run("ctr", "tasks", "kill", "--signal=KILL", strings.TrimPrefix(id, "containerd://"))
	c.eventually("a new container in "+pod, func() error {
		if now := c.get("-n storage pod/" + pod).Get("status.containerStatuses").List()[0]; now.Get("containerID").String() == id || now.Get("ready").Raw != true {
			return fmt.Errorf("its status is %v", now)
		}
		return nil
	})
}

func (c *cluster) killLeader() {
	c.kill(c.awaitHub())
	c.awaitHub()
}

func (c *cluster) loseVolume() {
	old := c.get("-n storage pvc/data-fs-hub-0").Get("spec.volumeName").String()
	c.kubectl("-n storage delete pvc/data-fs-hub-0 --wait=false")
	c.kubectl("-n storage delete pod/fs-hub-0")
	c.awaitHub()
	if c.get("-n storage pvc/data-fs-hub-0").Get("spec.volumeName").String() == old {
		c.t.Error("the pod has its old volume")
	}
}

func (c *cluster) replaceHubPods() {
	before := c.pods("hub")
	c.kubectl("-n storage delete pods -l app.kubernetes.io/component=hub")
	c.awaitHub()
	for i, pod := range c.pods("hub") {
		if ip := pod.Get("status.podIP").String(); ip == before[i].Get("status.podIP").String() {
			c.t.Errorf("%s still has the address %s", pod.ID(), ip)
		}
	}
}

// checkRoundsLog checks that the hub has each line that the reader has synced to its open log, exactly once.
func (c *cluster) checkRoundsLog(rounds int) {
	lines := strings.Fields(c.spokefs("cat main:" + c.volumeDir() + "/shards/rounds"))
	for i := range rounds {
		if i >= len(lines) || lines[i] != fmt.Sprint(i+1) {
			c.t.Fatalf("line %d of the reader's log is wrong or missing: %v", i+1, lines)
		}
	}
}

// volumeDir returns the directory of the only volume, within its namespace.
func (c *cluster) volumeDir() string {
	for name := range strings.FieldsSeq(c.spokefs("ls main:/csi-volumes")) {
		if strings.HasPrefix(name, "csi-pvc-") {
			return "/csi-volumes/" + name
		}
	}
	return ""
}

func (c *cluster) killSpoke(checksum string) {
	c.kill(c.pods("spoke")[0].Get("metadata.name").String())
	if got := c.shell("writer", "echo after >/data/new; sync /data/new; sha256sum </data/shards/0.bin"); !strings.HasPrefix(got, checksum) {
		c.t.Errorf("the file has the checksum %s, want %s", got, checksum)
	}
	if got := c.spokefs("cat main:" + c.volumeDir() + "/new"); got != "after" {
		c.t.Errorf("the hub has %q", got)
	}
	log := c.kubectl("logs reader --tail=1")
	c.t.Logf("the reader, whose open files need not survive a crash, last printed: %s", log)
}

func (c *cluster) readStaticVolume() {
	c.spokefs("cp /etc/group main:/note")
	c.kubectl("apply -f testdata/static.yaml")
	c.kubectl("wait --for=condition=Ready pod/static --timeout=" + patience.String())
	if got := c.shell("static", "cat /data/note; (: >/data/other) 2>&1 || true"); !strings.HasPrefix(got, note) || !strings.Contains(got, "Read-only") {
		c.t.Errorf("want the file and a refused write, got: %s", got)
	}
	c.kubectl("delete pod/static pvc/static pv/static")
}

// secret returns one key of a Secret that the hub fills, once it is there.
func (c *cluster) secret(name, key string) (value string) {
	c.t.Helper()
	c.eventually("the Secret "+name, func() error {
		decoded, err := base64.StdEncoding.DecodeString(c.get("-n storage secret/" + name).Get("data").Map()[key].String())
		if value = string(decoded); err == nil && value == "" {
			err = errors.New("it lacks " + key)
		}
		return err
	})
	return value
}

// replaceToken takes the controller's token away. It needs the new one when the volume is deleted.
func (c *cluster) replaceToken() {
	old := c.secret("fs-csi-cluster", "name")
	c.spokefs("token remove --user csi-cluster " + old)
	c.eventually("a new token", func() error {
		if c.secret("fs-csi-cluster", "name") == old {
			return errors.New("the Secret has the old one")
		}
		return nil
	})
}

// addServiceSpoke follows the manual for a second cluster, with a namespace in its place, and with the names of the
// nodes' own Services in place of load balancers.
func (c *cluster) addServiceSpoke() {
	c.upgrade([]string{"hub"}, "hub.remoteSpokes[0].name=west,hub.external.type=ClusterIP,hub.external.sourceRanges={10.88.0.0/24},"+
		"hub.external.hosts={fs-hub-0.storage,fs-hub-1.storage,fs-hub-2.storage}")
	c.awaitHub()
	c.write("ca.crt", c.secret("fs-csi-west", "ca.crt"))
	c.await("the admin API under an external name", "curl", "-sSf", "--max-time", "20", "--cacert", c.dir+"/ca.crt",
		"--oauth2-bearer", c.secret("fs-csi-west", "token"), "https://fs-hub-1.storage:7443/api/v1/namespaces/main",
		"--resolve", "fs-hub-1.storage:7443:"+c.get("-n storage service/fs-hub-1").Get("spec.clusterIP").String())

	c.kubectl("create namespace west")
	c.kubectl("label namespace west pod-security.kubernetes.io/enforce=restricted")
	c.kubectl("-n west create secret generic join --from-literal=token=" + c.secret("fs-join-west", "token"))
	c.helm("install", "west", "west", "-f", "testdata/values.yaml", "--set", "hub.enabled=false,spoke.kind=StatefulSet,spoke.replicas=2,spoke.siteCache=true,spoke.joinSecret=join")

	key := strings.NewReplacer("AWS_ACCESS_KEY_ID=", "", "\nAWS_SECRET_ACCESS_KEY=", ":").Replace(c.spokefs("key create"))
	address := c.get("-n west service/west-spoke").Get("spec.clusterIP").String()
	got := c.await("S3 through the Service", "curl", "-sSf", "--max-time", "20", "--user", key, "--aws-sigv4", "aws:amz:us-east-1:s3",
		"-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "http://"+address+":9000/main/note")
	if got != note {
		c.t.Errorf("S3 returned %q", got)
	}
	if exports := c.await("portmap and NFS through the Service", "showmount", "-e", address); !strings.Contains(exports, "/main") {
		c.t.Errorf("the exports are:\n%s", exports)
	}
	c.await("a site cache", "bash", "-c", "kubectl -n west exec west-spoke-0 -c spoke -- spokefs status | grep 'site cache .* on 2 nodes'")
	c.run("helm", "uninstall", "west", "-n", "west", "--wait", "--cascade=foreground", "--timeout", patience.String())
}

func (c *cluster) refuseShrinking() {
	_, err := c.try(nil, "helm", "upgrade", "fs", chart.Dir, "-n", "storage", "--reuse-values", "--set", "hub.replicas=1", "--set-json", "hub.external.hosts=[]")
	if !strings.Contains(fmt.Sprint(err), "hub.allowShrink") {
		c.t.Errorf("got %v", err)
	}
}

// awaitNothing waits until a script on the node prints nothing.
func (c *cluster) awaitNothing(what, script string) {
	c.t.Helper()
	c.eventually("the end of "+what, func() error {
		if out := c.run("bash", "-c", script); out != "" {
			return fmt.Errorf("left: %s", out)
		}
		return nil
	})
}

func (c *cluster) uninstall() {
	c.kubectl("delete -f testdata/reader.yaml -f testdata/job.yaml")
	c.awaitNothing("the volume", "kubectl get pv -o name | sed /disk-/d")
	c.awaitNothing("the mounts", "sed -n /fuse.spokefs/p /proc/mounts")
	if dir, portals := c.volumeDir(), c.spokefs("portal list"); dir != "" || strings.Contains(portals, "csi-pvc-") {
		c.t.Errorf("the hub still has the volume's directory %q or its portal:\n%s", dir, portals)
	}
	c.spokefs("hub backup")
	c.run("helm", "uninstall", "fs", "-n", "storage", "--wait", "--timeout", patience.String())
	c.awaitNothing("the objects", `kubectl get -A -o name -l app.kubernetes.io/name=spokefs \
		"$(kubectl api-resources --verbs=list -o name | paste -sd,)"; kubectl get pods,pvc -A -o name`)
	c.awaitNothing("the driver's registration", "kubectl get csinode/node -o jsonpath={.spec.drivers[*].name}")
	c.awaitNothing("the processes", "find /proc/[0-9]*/exe -lname '*/spokefs' 2>/dev/null || true")
	// The manual lists these. The spoke's directory may hold writes that were never published.
	const kept = "/var/lib/kubelet/plugins/csi.spokefs.io/csi.sock\n/var/lib/spokefs/keeper.sock.lock\n/var/lib/spokefs/spoke"
	left := c.run("bash", "-c", "{ find /var/lib/kubelet/{plugins,plugins_registry} ! -type d; find /var/lib/spokefs -mindepth 1 -maxdepth 1; } | sort")
	if left != kept {
		c.t.Errorf("the node still has:\n%s", left)
	}
}

func (c *cluster) restore() {
	c.helm("install", "fs", "storage", "-f", "testdata/values.yaml", "--set", "hub.restore=true,hub.replicas=1")
	if got := c.spokefs("cat main:/note"); got != note {
		c.t.Errorf("the restored hub has %q", got)
	}
	c.kubectl("apply -f testdata/job.yaml")
	c.kubectl("wait --for=condition=Ready pod/writer --timeout=" + patience.String())
	c.shell("writer", "echo again >/data/new; sync /data/new")
	c.kubectl("delete -f testdata/job.yaml")
	c.awaitNothing("the mounts", "sed -n /fuse.spokefs/p /proc/mounts")
}
