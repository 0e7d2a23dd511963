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
	c := startCluster(t, true)
	r := &reader{cluster: c}
	c.step("the API server accepts every set of values", c.dryRun)
	c.step("install", c.install)
	c.step("one pod writes and another reads", func() { r.checksum = c.startJob(); r.goesOn() })
	c.step("expand the volume", c.expandVolume)
	c.step("claims of a VolumeSnapshot", func() { c.claimVolumeSnapshot(r.checksum) })
	c.step("a storage class shows a snapshot", c.claimClassSnapshot)
	c.step("a ReadWriteOncePod claim has one pod", c.claimForOnePod)
	c.step("a dead mount is repaired", func() { c.repairDeadMount(r.checksum); r.goesOn() })
	c.step("an upgrade to a missing image changes nothing", func() {
		c.refuseUpgrade("spoke.imageTag=missing,upgradeCheckSeconds=40")
		c.awaitText("-n storage get events", `Failed to pull image "localhost/spokefs:missing"`)
		r.goesOn()
	})
	c.step("an upgrade to a wrong config file changes nothing", func() {
		c.refuseUpgrade("spoke.config.spoke.memroy=1GiB")
		c.awaitText("-n storage logs job/fs-upgrade-check -c spoke-config", "memroy")
		c.refuseUpgrade("hub.config.hub.leese=5s")
		c.awaitText("-n storage logs job/fs-upgrade-check -c hub-config", "leese")
		r.goesOn()
	})
	c.step("replace the plugin", func() { c.upgrade([]string{"csi-node"}, "csi.imageTag=second"); r.goesOn() })
	c.step("upgrade the spoke", func() { c.upgrade([]string{"spoke"}, "spoke.imageTag=second"); r.goesOn() })
	c.step("upgrade everything at once", func() {
		c.upgrade([]string{"csi-node", "spoke", "hub"}, "csi.imageTag=third,spoke.imageTag=third,hub.imageTag=third")
		r.goesOn()
	})
	c.step("kill the hub's leader", func() { c.killLeader(); r.goesOn() })
	c.step("the first hub pod loses its volume", func() { c.loseVolume(); r.goesOn() })
	c.step("all hub pods get new addresses", func() { c.replaceHubPods(); r.goesOn(); c.checkRoundsLog(r.checked) })
	c.step("kill the spoke", func() { c.killSpoke(r.checksum); r.goesOn() })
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

// addDisks adds the storage class "local", for the hub's and the spokes' own volumes.
func (c *cluster) addDisks() {
	manifests := []string{`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: local},
		provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}`}
	for _, node := range nodes {
		for i := range 6 {
			dir := fmt.Sprint("/var/lib/disks/", i)
			c.run(c.on(node, "mkdir", "-p", dir)...)
			manifests = append(manifests, fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk-%s-%d}, spec: {
				storageClassName: local, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, local: {path: %s},
				nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [
					{key: kubernetes.io/hostname, operator: In, values: [%[1]s]}]}]}}}}`, node, i, dir))
		}
	}
	c.apply("---\n" + strings.Join(manifests, "\n---\n"))
}

// addSecrets adds those that testdata/values.yaml names.
func (c *cluster) addSecrets(namespace string) {
	create := "-n " + namespace + " create secret generic "
	c.kubectl(create + "bucket --from-literal=AWS_ACCESS_KEY_ID=" + accessKey + " --from-literal=AWS_SECRET_ACCESS_KEY=" + secretKey)
	c.kubectl(create + "master-key --from-literal=key=" + strings.Repeat("5a", 32))
}

func (c *cluster) install() {
	c.addDisks()
	c.addSecrets("storage")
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
			var members []admin.Member
			c.must(json.Unmarshal([]byte(out), &members))
			for _, n := range members {
				if slices.Contains(n.Leads, "ns-main") {
					leader = "fs-" + n.Name
				}
			}
			down := slices.ContainsFunc(members, func(n admin.Member) bool { return n.State != admin.MemberUp })
			if len(members) != 3 || leader == "" || down {
				return fmt.Errorf("node %d sees %s", i, out)
			}
		}
		return nil
	})
	return leader
}

func (c *cluster) awaitPods(names ...string) {
	c.t.Helper()
	c.kubectl("wait --for=condition=Ready --timeout=" + patience.String() + " pod " + strings.Join(names, " "))
}

// startJob returns the checksum of the file that the writer has written.
func (c *cluster) startJob() (checksum string) {
	c.kubectl("apply -f testdata/job.yaml")
	c.awaitPods("writer")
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

// podOn returns the pod of a DaemonSet on a node.
func (c *cluster) podOn(node, component string) chart.Value {
	c.t.Helper()
	all := c.pods(component)
	i := slices.IndexFunc(all, func(pod chart.Value) bool { return pod.Get("spec.nodeName").String() == node })
	if i < 0 {
		c.t.Fatalf("%s has no %s pod", node, component)
	}
	return all[i]
}

// container returns the status of a pod's container.
func container(pod chart.Value, name string) chart.Value {
	for _, status := range pod.Get("status.containerStatuses").List() {
		if status.Get("name").String() == name {
			return status
		}
	}
	return chart.Value{}
}

// signal sends a signal to a container.
func (c *cluster) signal(pod chart.Value, name, signal string) {
	c.t.Helper()
	id := strings.TrimPrefix(container(pod, name).Get("containerID").String(), "containerd://")
	c.run(c.on(pod.Get("spec.nodeName").String(), "ctr", "tasks", "kill", "--signal="+signal, id)...)
}

// awaitRestart waits until the kubelet has started a container again.
func (c *cluster) awaitRestart(pod chart.Value, name string) {
	c.t.Helper()
	c.eventually("a new container in "+pod.ID(), func() error {
		now := container(c.get("-n "+pod.Get("metadata.namespace").String()+" "+pod.ID()), name)
		if now.Get("containerID").String() == container(pod, name).Get("containerID").String() || now.Get("ready").Raw != true {
			return fmt.Errorf("its status is %v", now)
		}
		return nil
	})
}

func (c *cluster) kill(pod chart.Value, name string) {
	c.t.Helper()
	c.signal(pod, name, "KILL")
	c.awaitRestart(pod, name)
}

// refuseUpgrade expects an upgrade to fail before it has changed a workload.
func (c *cluster) refuseUpgrade(values string) {
	const generations = "-n storage get daemonset,statefulset,deployment -o jsonpath={.items[*].metadata.generation}"
	before := c.kubectl(generations)
	_, err := c.try(nil, "helm", "upgrade", "fs", chart.Dir, "-n", "storage", "--reuse-values", "--set", values)
	if !strings.Contains(fmt.Sprint(err), "fs-upgrade-check") {
		c.t.Errorf("the upgrade's error is %v", err)
	}
	if after := c.kubectl(generations); after != before {
		c.t.Errorf("the workloads had the generations %s, and now have %s", before, after)
	}
}

// repairDeadMount ends a node's mounts by killing both processes that hold them.
func (c *cluster) repairDeadMount(checksum string) {
	c.kubectl("apply -f testdata/survivor.yaml")
	c.awaitPods("survivor")
	job, spoke, plugin := c.get("pod/survivor"), c.podOn("node3", "spoke"), c.podOn("node3", "csi-node")
	c.signal(spoke, "spoke", "STOP") // so that it cannot give the mounts to the next keeper
	c.signal(plugin, "keeper", "KILL")
	c.kill(spoke, "spoke")
	c.awaitRestart(job, "main")
	got := c.await("the volume in the same pod", "kubectl", "exec", "survivor", "--", "sha256sum", "/data/shards/0.bin")
	if !strings.HasPrefix(got, checksum) {
		c.t.Errorf("the file has the checksum %s, want %s", got, checksum)
	}
	c.awaitRestart(plugin, "keeper")
	c.kubectl("delete -f testdata/survivor.yaml")
}

func (c *cluster) killLeader() {
	c.kill(c.get("-n storage pod/"+c.awaitHub()), "hub")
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
	c.kill(c.podOn("node1", "spoke"), "spoke")
	if got := c.shell("writer", "echo after >/data/new; sync /data/new; sha256sum </data/shards/0.bin"); !strings.HasPrefix(got, checksum) {
		c.t.Errorf("the file has the checksum %s, want %s", got, checksum)
	}
	if got := c.spokefs("cat main:" + c.volumeDir() + "/new"); got != "after" {
		c.t.Errorf("the hub has %q", got)
	}
}

func (c *cluster) readStaticVolume() {
	c.spokefs("cp /etc/group main:/note")
	c.kubectl("apply -f testdata/static.yaml")
	c.awaitPods("static")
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
	c.upgrade([]string{"hub"}, "hub.remoteSpokes[0].name=west,hub.external.type=ClusterIP,hub.external.sourceRanges={10.88.0.0/15},"+
		"hub.external.hosts={fs-hub-0.storage,fs-hub-1.storage,fs-hub-2.storage}")
	c.awaitHub()
	c.write("ca.crt", c.secret("fs-csi-west", "ca.crt"))
	c.await("the admin API under an external name", c.on("node1", "curl", "-sSf", "--max-time", "20", "--cacert", c.dir+"/ca.crt",
		"--oauth2-bearer", c.secret("fs-csi-west", "token"), "https://fs-hub-1.storage:7443/api/v1/namespaces/main",
		"--resolve", "fs-hub-1.storage:7443:"+c.get("-n storage service/fs-hub-1").Get("spec.clusterIP").String())...)

	c.kubectl("create namespace west")
	c.kubectl("label namespace west pod-security.kubernetes.io/enforce=restricted")
	c.kubectl("-n west create secret generic join --from-literal=token=" + c.secret("fs-join-west", "token"))
	c.helm("install", "west", "west", "-f", "testdata/values.yaml", "--set", "hub.enabled=false,spoke.kind=StatefulSet,spoke.replicas=2,spoke.siteCache=true,spoke.joinSecret=join")

	key := strings.NewReplacer("AWS_ACCESS_KEY_ID=", "", "\nAWS_SECRET_ACCESS_KEY=", ":").Replace(c.spokefs("key create"))
	address := c.get("-n west service/west-spoke").Get("spec.clusterIP").String()
	got := c.await("S3 through the Service", c.on("node1", "curl", "-sSf", "--max-time", "20", "--user", key,
		"--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "http://"+address+":9000/main/note")...)
	if got != note {
		c.t.Errorf("S3 returned %q", got)
	}
	exports := c.await("portmap and NFS through the Service", c.on("node1", "showmount", "-e", address)...)
	if !strings.Contains(exports, "/main") {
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

// awaitNothing waits until a script prints nothing.
func (c *cluster) awaitNothing(what, script string) {
	c.t.Helper()
	c.eventually("the end of "+what, func() error {
		if out := c.run("bash", "-c", script); out != "" {
			return fmt.Errorf("left: %s", out)
		}
		return nil
	})
}

// awaitNoMounts looks only below the kubelet's directory, since a node also has copies of the machine's mounts.
func (c *cluster) awaitNoMounts() {
	c.t.Helper()
	c.awaitNothing("the mounts", "for pid in $(cat ~/node?/pid); do sed -n '/kubelet.* fuse.spokefs /p' /proc/$pid/mounts; done")
}

func (c *cluster) uninstall() {
	c.kubectl("delete -f testdata/reader.yaml -f testdata/job.yaml")
	c.awaitNothing("the volume", "kubectl get pv -o name | sed /disk-/d")
	c.awaitNoMounts()
	if dir, portals := c.volumeDir(), c.spokefs("portal list"); dir != "" || strings.Contains(portals, "csi-pvc-") {
		c.t.Errorf("the hub still has the volume's directory %q or its portal:\n%s", dir, portals)
	}
	c.addLateClaim()
	c.spokefs("hub backup")
	c.run("helm", "uninstall", "fs", "-n", "storage", "--wait", "--timeout", patience.String())
	c.awaitNothing("the objects", `kubectl get -A -o name -l app.kubernetes.io/name=spokefs \
		"$(kubectl api-resources --verbs=list -o name | paste -sd,)"; kubectl get pods,pvc -A -o name | sed /late$/d`)
	c.awaitNothing("the driver's registration", "kubectl get csinodes -o jsonpath={.items[*].spec.drivers[*].name}")
	c.awaitNothing("the processes", "find /proc/[0-9]*/exe -lname '*/spokefs' 2>/dev/null || true")
	// The manual lists these. The spoke's directory may hold writes that were never published.
	const kept = "/var/lib/kubelet/plugins/csi.spokefs.io/csi.sock\n/var/lib/spokefs/keeper.sock.lock\n/var/lib/spokefs/spoke"
	const list = "{ find /var/lib/kubelet/{plugins,plugins_registry} ! -type d; find /var/lib/spokefs -mindepth 1 -maxdepth 1; } | sort"
	for _, node := range nodes {
		if left := c.run(c.on(node, "bash", "-c", list)...); left != kept {
			c.t.Errorf("%s still has:\n%s", node, left)
		}
	}
}

func (c *cluster) restore() {
	c.helm("install", "fs", "storage", "-f", "testdata/values.yaml", "--set", "hub.restore=true,hub.replicas=1")
	if got := c.spokefs("cat main:/note"); got != note {
		c.t.Errorf("the restored hub has %q", got)
	}
	c.kubectl("apply -f testdata/job.yaml")
	c.awaitPods("writer")
	c.shell("writer", "echo again >/data/new; sync /data/new")
	c.kubectl("delete -f testdata/job.yaml")
	c.dropLateClaim()
	c.awaitNoMounts()
}
