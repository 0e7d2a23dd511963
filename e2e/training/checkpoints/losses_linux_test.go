package checkpoints

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/testenv"
)

var (
	python = flag.String("python", "", "a Python with PyTorch, transformers and Lightning")
	losses = flag.Int("losses", 6, "lost nodes for each of the 25 combinations of client, portal and job")
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func needsFrameworks(t *testing.T) {
	harness.OnlyByTarget(t, "e2e-checkpoints", "it needs PyTorch, transformers and Lightning")
}

// The node of rank 1 has the slower link, and is the one that is lost. Rank 0 publishes all that it has done.
func TestAJobOnTwoNodesNeedsNoSync(t *testing.T) {
	needsFrameworks(t)
	c := openCluster(t, "fuse")
	c.weights = map[int]string{}
	for round := range *losses + 1 {
		first, firstMount := c.join("60ms,800mbit")
		second, secondMount := c.join("60ms,100mbit")
		safe := c.saved - 1 // the newest marker may be lost
		if resumed := c.start("ranks", firstMount+"/run,"+secondMount+"/run"); round > 0 && resumed < max(safe, 1) {
			t.Fatalf("step %d was safe, but the job resumes at %d", safe, resumed)
		}
		c.await("saved")
		time.Sleep(rand.N(8 * time.Second))
		c.tell("check")
		second.Kill()
		c.tell("stop")
		must(t, os.RemoveAll(second.Data()))
		must(t, first.Stop())
	}
	c.atHub("fsck main")
}

func TestJobsResumeAfterLosses(t *testing.T) {
	needsFrameworks(t)
	for _, client := range []string{"fuse", "vers=3,proto=tcp,port=2049,mountport=2049,nolock", "vers=4.2"} {
		name, _, _ := strings.Cut(client, ",")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := openCluster(t, client)
			for _, durable := range []string{"hub", "spoke"} {
				c.atHub("portal update main --durable " + durable)
				for _, kind := range []string{"rename", "trainer", "distributed", "lightning"} {
					c.loseNodes(kind, durable)
				}
			}
			c.atHub("fsck main")
		})
	}
}

// cluster is a hub, and the machine on which the jobs run. Each run of a job gets a new site.
type cluster struct {
	t       *testing.T
	client  string // "fuse", or the options of an NFS mount
	lan     *harness.Net
	world   *harness.World
	machine *harness.Machine // nil for FUSE
	sites   int

	jobs    net.Conn // to testdata/jobs.py
	events  *bufio.Reader
	weights map[int]string // by step
	saved   int            // the newest step whose save has returned
}

// hung is when the test gives up on a job.
const hung = 10 * time.Minute

func openCluster(t *testing.T, client string) *cluster {
	c := &cluster{t: t, client: client, lan: harness.OpenNet(t)}
	c.world = harness.Open(t, harness.Spec{Net: c.lan, Lease: 5 * time.Second})
	c.atHub("portal update main --clients 10.81.0.0/24")
	var l *net.TCPListener
	must(t, c.lan.Switch.Do(func() (err error) {
		l, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: net.ParseIP(c.lan.Switch.Addr)})
		return err
	}))
	defer l.Close()
	scripts, err := filepath.Abs("testdata")
	must(t, err)
	start := fmt.Sprintf("HF_HUB_OFFLINE=1 exec %q -B jobs.py %s %d", *python, c.lan.Switch.Addr, l.Addr().(*net.TCPAddr).Port)
	if client == "fuse" {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", start)
		cmd.Dir = scripts
		must(t, c.lan.Switch.Do(cmd.Start))
		t.Cleanup(func() { _ = cmd.Wait() }) // it has been killed
	} else {
		c.machine = c.lan.Machine(t)
		c.machine.Memory = "4G"
		must(t, c.machine.Boot())
		c.machine.Run(fmt.Sprintf("mkdir /tmp/jobs && busybox mount -t hostfs -o ro,%q none /tmp/jobs && cd /tmp/jobs", scripts))
		c.machine.Run(start + " >/dev/null 2>&1 &")
	}
	must(t, l.SetDeadline(time.Now().Add(hung)))
	c.jobs, err = l.Accept()
	must(t, err)
	t.Cleanup(func() { c.jobs.Close() })
	c.events = bufio.NewReader(c.jobs)
	return c
}

func (c *cluster) atHub(command string) {
	c.t.Helper()
	if out, err := c.world.Spokefs(append(strings.Fields(command), "--socket", c.world.Hub.Socket())...); err != nil {
		c.t.Fatalf("%s: %v: %s", command, err, out)
	}
}

// loseNodes gets one checkpoint to the hub, and then destroys the job's node again and again.
func (c *cluster) loseNodes(kind, durable string) {
	t := c.t
	c.weights = map[int]string{}
	node, _ := c.resume(kind, durable)
	c.await("saved")
	c.tell("stop")
	must(t, node.Stop())
	node, safe := c.resume(kind, durable)
	var story []string
	for range *losses {
		time.Sleep(rand.N(8 * time.Second))
		c.tell("check") // the job must not have failed before the loss
		node.Kill()
		c.tell("stop")
		must(t, os.RemoveAll(node.Data()))
		saved := c.saved
		switch {
		case durable == "spoke":
			c.acceptLoss()
		case c.machine == nil:
			safe = max(safe, saved-1) // on a mount, a save may return while its last bytes are in flight
		default:
			safe = saved
		}
		var resumed int
		if node, resumed = c.resume(kind, durable); resumed < max(safe, 1) {
			t.Fatalf("%s, durable=%s: step %d was saved and step %d was safe, but the job resumes at %d", kind, durable, saved, safe, resumed)
		}
		safe = resumed
		story = append(story, fmt.Sprintf("%d/%d", resumed, saved))
	}
	c.tell("stop")
	must(t, node.Stop())
	t.Logf("%s, durable=%s: resumed/saved steps %v", kind, durable, story)
}

func (c *cluster) acceptLoss() {
	c.atHub(fmt.Sprint("snapshot create main loss-", c.sites)) // it waits for the lost node, until the hub ends its session
	if _, err := c.world.Hub.Admin.AcceptLoss(c.t.Context(), admin.Loss{Namespace: "main", Path: "/"}); !errors.Is(err, fabric.NotExist) {
		must(c.t, err)
	}
}

// resume starts a job at a new site.
func (c *cluster) resume(kind, durable string) (node *harness.Node, step int) {
	node, mount := c.join("60ms,20mbit")
	return node, c.start(kind, fmt.Sprintf("%s/%s-%s", mount, kind, durable))
}

// join adds a site, and mounts it.
func (c *cluster) join(wan string) (node *harness.Node, mount string) {
	t := c.t
	c.sites++
	name := fmt.Sprint("site-", c.sites)
	spec := harness.Spec{Net: c.lan, Wan: wan, Config: "[spoke.nfs]\nlisten = \":2049\"\nrpcbind = \"off\"\n"}
	node, err := c.world.Join(t.Context(), name, spec)
	must(t, err)
	mount = filepath.Join(c.world.Dir, name+".mnt")
	if c.machine == nil {
		must(t, os.Mkdir(mount, 0o755))
		must(t, node.Mount(t.Context(), mount))
	} else {
		mount = "/tmp/" + name
		c.machine.Run(fmt.Sprintf("mkdir %s && mount -t nfs -o %s %s:/main %[1]s", mount, c.client, node.Host().Addr))
	}
	return node, mount
}

// start starts a job, checks the weights that it has loaded, and returns their step.
func (c *cluster) start(kind, dir string) (step int) {
	_, err := fmt.Fprintln(c.jobs, kind, dir)
	must(c.t, err)
	step, weights := c.await("resumed")
	if step > 0 && weights != c.weights[step] {
		c.t.Fatalf("%s: step %d had the weights %s, and resumes with %s", dir, step, c.weights[step], weights)
	}
	c.saved = step
	return step
}

// tell sends a word to the jobs' machine, and waits for its echo.
func (c *cluster) tell(word string) {
	_, err := fmt.Fprintln(c.jobs, word)
	must(c.t, err)
	c.await(word)
}

// await records the jobs' events up to one of a kind.
func (c *cluster) await(want string) (step int, weights string) {
	c.t.Helper()
	must(c.t, c.jobs.SetReadDeadline(time.Now().Add(hung)))
	for event := ""; event != want; {
		line, err := c.events.ReadString('\n')
		must(c.t, err)
		_, err = fmt.Sscan(line, &event, &step, &weights)
		must(c.t, err)
		switch {
		case event == "saving":
			c.weights[step] = weights
		case event == "saved":
			c.saved = step
		case event == "failed" && want != "stop":
			c.t.Fatal(strings.ReplaceAll(line, `\n`, "\n"))
		}
	}
	return step, weights
}
