package kube

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/chart"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// TestNFSThroughAService mounts what deploy/nfs describes. The machine's kernel may have no NFS client, so each of two
// pods gets a kernel in user mode, whose packets leave with the pod's address.
func TestNFSThroughAService(t *testing.T) {
	harness.OnlyByTarget(t, "e2e-kube", "it runs Kubernetes")
	a, b := bootGuest(t), bootGuest(t) // before the cluster takes the CPU
	c := startCluster(t, false)
	c.kubectl("create namespace spokefs")
	c.addDisks()
	c.addSecrets("spokefs")
	c.helm("install", "fs", "spokefs", "-f", "testdata/values.yaml",
		"--set", "hub.replicas=1,spoke.kind=StatefulSet,spoke.replicas=2,spoke.siteCache=true")
	c.kubectl("-n spokefs exec fs-hub-0 -c hub -- spokefs portal create volumes --namespace main --clients 10.0.0.0/8 --no-root-squash")
	c.kubectl("apply -f ../../deploy/nfs/service.yaml")
	c.kubectl(`-n spokefs patch service spokefs-nfs -p {"spec":{"sessionAffinity":"None"}}`) // as if it had expired

	c.putIntoPod(a, "a", "node1")
	c.putIntoPod(b, "b", "node2")
	class := c.nfsClass()
	mount := fmt.Sprintf("mount -t nfs -o nconnect=4,%s %s:%s /mnt", strings.Join(class.options, ","), class.server, class.share)
	for _, m := range []guest{a, b} {
		c.eventually("the mount", func() error { _, err := m.Try(mount); return err })
		t.Log(m.Run("grep 'vers=4.1.*local_lock=none' /proc/mounts"))
	}
	const refused = "flock -n -E 42 7; test $? = 42"
	a.Run("exec 7>>/mnt/log && flock -n 7 && echo first >&7")
	b.Run("exec 7>>/mnt/log; " + refused)

	c.kubectl("-n spokefs delete pod fs-spoke-0")
	c.await("the spoke's next pod", strings.Fields("kubectl -n spokefs wait --for=condition=Ready pod/fs-spoke-0")...)
	a.Run("echo second | dd conv=fsync >&7")
	b.Run(refused)
	c.scaleInKeepsTheCache(a, b)
	b.Run(refused)

	b.Run("{ flock 7 && echo fourth >&7; } & waiter=$!")
	a.Run("echo third >&7 && flock -u 7")
	b.Run("wait $waiter")
	a.Run(refused)
	if got := b.Run("exec 7>&-; cat /mnt/log"); got != "first\nsecond\nthird\nfourth" {
		t.Errorf("the pods have written %q", got)
	}
	t.Run("csi-driver-nfs", func(t *testing.T) { runNFSDriver(t, b, class) })
}

// scaleInKeepsTheCache removes the second pod. The first must then have all that the site had fetched.
func (c *cluster) scaleInKeepsTheCache(before, after guest) {
	const read = "cat /mnt/program | sha256sum"
	c.kubectl("-n spokefs exec fs-hub-0 -c hub -- spokefs cp /usr/bin/spokefs main:/program")
	sum := before.Run(read)
	c.kubectl("-n spokefs scale statefulset/fs-spoke --replicas=1")
	c.await("the end of a pod", strings.Fields("kubectl -n spokefs wait --for=delete pod/fs-spoke-1")...)
	fetched := func() int64 {
		var status admin.Status
		c.must(json.Unmarshal([]byte(c.kubectl("-n spokefs exec fs-spoke-0 -c spoke -- spokefs status --json")), &status))
		return status.Link.EgressToday
	}
	earlier := fetched()
	if after.Run(read) != sum {
		c.t.Error("the pods read different content")
	}
	if more := fetched() - earlier; more > 1<<20 {
		c.t.Errorf("%d bytes have come from the hub again", more)
	}
}

// nfsClass is the example's StorageClass, with the address of its server.
type nfsClass struct {
	server, share, mode string
	options             []string
}

func (c *cluster) nfsClass() nfsClass {
	text, err := os.ReadFile("../../deploy/nfs/storageclass.yaml")
	c.must(err)
	documents, err := chart.Parse(text)
	c.must(err)
	parameters := documents[0].Get("parameters")
	name := strings.Split(parameters.Get("server").String(), ".")
	class := nfsClass{
		server: c.get("-n " + name[1] + " service/" + name[0]).Get("spec.clusterIP").String(),
		share:  parameters.Get("share").String(),
		mode:   parameters.Get("mountPermissions").String(),
	}
	for _, option := range documents[0].Get("mountOptions").List() {
		class.options = append(class.options, option.String())
	}
	return class
}

// guest is a machine that is alone on its network.
type guest struct {
	*harness.Machine
	lan *harness.Net
}

func bootGuest(t *testing.T) guest {
	lan := harness.OpenNet(t)
	g := guest{lan.Machine(t), lan}
	if err := g.Boot(); err != nil {
		t.Fatal(err)
	}
	return g
}

// putIntoPod starts a pod, and makes it the guest's gateway.
func (c *cluster) putIntoPod(g guest, name, node string) {
	const gateway = "10.81.0.254"
	c.apply(fmt.Sprintf(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": %q}, "spec": {"nodeName": %q,
		"containers": [{"name": "main", "image": "localhost/tools:test"}]}}`, name, node))
	c.awaitPods(name)
	id := strings.TrimPrefix(container(c.get("pod/"+name), "main").Get("containerID").String(), "containerd://")
	task := strings.Fields(c.run(c.on(node, "sh", "-c", "ctr tasks list | grep "+id)...))
	network := fmt.Sprintf("/proc/%s/root/proc/%s/root/proc/%s/ns/net", c.pid, c.nodePID(node), task[1])

	c.must(g.lan.Switch.IP("link add name pod master lan up type veth peer name guest netns " + network))
	script := `ip address add ` + gateway + `/24 dev guest
		ip link set guest up
		echo 1 >/proc/sys/net/ipv4/ip_forward
		iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE`
	if out, err := exec.Command("nsenter", "--net="+network, "sh", "-ec", script).CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
	g.Run("hostname " + name + " && ip route add default via " + gateway)
}
