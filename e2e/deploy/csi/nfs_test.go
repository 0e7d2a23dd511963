package csi

import (
	_ "embed"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

//go:embed testdata/nfs_driver.sh
var nfsDriverScript string

// manifest has the fields that matter of a Service, a PersistentVolume and a StorageClass.
type manifest struct {
	Metadata     struct{ Name, Namespace string }
	Parameters   map[string]string
	MountOptions []string `yaml:"mountOptions"`
	Spec         struct {
		MountOptions []string `yaml:"mountOptions"`
		CSI          struct {
			Attributes map[string]string `yaml:"volumeAttributes"`
		}
		Ports []struct {
			Port     int
			Protocol string
		}
	}
}

// readManifest returns the first object of a file in deploy/nfs.
func readManifest(t *testing.T, name string) (m manifest) {
	t.Helper()
	text, err := os.ReadFile("../../../deploy/nfs/" + name)
	check(t, err)
	check(t, yaml.Unmarshal(text, &m))
	return m
}

func TestNFSManifests(t *testing.T) {
	service, volume, class := readManifest(t, "service.yaml"), readManifest(t, "volume.yaml"), readManifest(t, "storageclass.yaml")
	if ports := fmt.Sprint(service.Spec.Ports); ports != "[{2049 TCP} {111 TCP} {111 UDP}]" {
		t.Errorf("the Service has the ports %s", ports)
	}
	server := service.Metadata.Name + "." + service.Metadata.Namespace + ".svc.cluster.local"
	if a := volume.Spec.CSI.Attributes; len(a) != 2 || a["server"] != server || a["share"] == "" || class.Parameters["server"] != server {
		t.Errorf("the volume has %v and the class %v, want a share at %s", a, class.Parameters, server)
	}
	for _, options := range [][]string{volume.Spec.MountOptions, class.MountOptions} {
		if !slices.Equal(options, []string{"nfsvers=4.1"}) {
			t.Errorf("the mount options are %q", options)
		}
	}
}

func TestNFSDriverSteps(t *testing.T) {
	if err := harness.Available(); err != nil {
		harness.Lacking(t, err)
	}
	c, ctx := open(t), t.Context()
	volume, class := readManifest(t, "volume.yaml"), readManifest(t, "storageclass.yaml")
	staticPortal, classPortal := volume.Spec.CSI.Attributes["share"][1:], class.Parameters["share"][1:]
	hub, dir := c.Hub.Admin, "/"+unique("nfs")
	check(t, hub.MakeDir(ctx, namespace, dir+"/static"))
	check(t, hub.MakeDir(ctx, namespace, dir+"/class"))
	check(t, hub.SetAccess(ctx, admin.Access{Portal: namespace, Path: dir + "/static", UID: 1000, Mode: 0o755}))
	check(t, hub.Write(ctx, namespace, dir+"/static/existing", strings.NewReader("from the hub")))
	check(t, hub.SetPortal(ctx, system.Portal{Name: staticPortal, Namespace: namespace, Path: dir + "/static"}))
	check(t, hub.SetPortal(ctx, system.Portal{Name: classPortal, Namespace: namespace, Path: dir + "/class", NoRootSquash: true}))
	spoke, err := c.Join(ctx, unique("spoke"), harness.Spec{Config: "[spoke.nfs]\nlisten = '127.0.0.1:0'\nportmap = '" + freeAddr(t) + "'"})
	check(t, err)
	defer spoke.Stop()

	port := func(protocol string) int { return int(netip.MustParseAddrPort(spoke.Endpoint(protocol)).Port()) }
	settings := fmt.Sprintf("STATIC_SHARE=/%s STATIC_OPTIONS=%s CLASS_SHARE=/%s CLASS_OPTIONS=%s CLASS_MODE=%s\n", staticPortal,
		strings.Join(volume.Spec.MountOptions, ","), classPortal, strings.Join(class.MountOptions, ","), class.Parameters["mountPermissions"])
	out, err := harness.KernelNFS{NFS: port("nfs"), Portmap: port("portmap")}.Run(ctx, settings+nfsDriverScript)
	if err != nil || !strings.HasSuffix(out, "all is well\n") {
		t.Fatalf("%v\n%s", err, out)
	}

	var written strings.Builder
	check(t, hub.Read(ctx, namespace, dir+"/static/written", &written))
	left, err := hub.List(ctx, namespace, dir+"/class")
	if err != nil || len(left) != 1 || left[0].Name != "archived-pvc-1" || written.String() != "from a pod\n" {
		t.Errorf("the hub has %q and %+v: %v", &written, left, err)
	}
}

func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := harness.FreeAddr()
	check(t, err)
	return addr
}
