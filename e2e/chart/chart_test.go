package chart

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) {
	os.Setenv("SPOKEFS_MASTER_KEY", "set") // fabric/config checks that key_env names a variable
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Exit(harness.Main(testenv.LongPackage(m)))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// needHelm lets the other tests go first, and then waits for helm.
func needHelm(t *testing.T) {
	t.Helper()
	t.Parallel()
	if _, err := Helm(); err != nil {
		harness.Lacking(t, err)
	}
}

// release is the chart's output for one file of values.
type release []Value

func (r release) object(id string) Value {
	if i := slices.IndexFunc(r, func(o Value) bool { return o.ID() == id }); i >= 0 {
		return r[i]
	}
	return Value{}
}

// configs returns the files in /etc/spokefs of the hub's or the spoke's pods.
func (r release) configs(component string) map[string]Value {
	files := map[string]Value{}
	for _, kind := range []string{"DaemonSet", "StatefulSet"} {
		pod := r.pods()[kind+"/fs-"+component]
		for _, volume := range pod.Get("spec.volumes").List() {
			for _, source := range append(volume.Get("projected.sources").List(), volume) {
				for _, item := range source.Get("downwardAPI.items").List() {
					annotation := strings.Split(item.Get("fieldRef.fieldPath").String(), "'")[1]
					files[item.Get("path").String()] = pod.Get("metadata.annotations").Map()[annotation]
				}
				data := r.object("ConfigMap/" + source.Get("configMap.name").String()).Get("data").Map()
				for _, item := range source.Get("configMap.items").List() {
					files[item.Get("path").String()] = data[item.Get("key").String()]
				}
			}
		}
	}
	return files
}

// pods returns the pod template of each workload, by the workload's ID.
func (r release) pods() map[string]Value {
	pods := map[string]Value{}
	for _, o := range r {
		if template := o.Get("spec.template"); template.Raw != nil {
			pods[o.ID()] = template
		}
	}
	return pods
}

func containers(pod Value) []Value {
	return append(pod.Get("spec.initContainers").List(), pod.Get("spec.containers").List()...)
}

var renderAll = sync.OnceValues(func() (map[string]release, error) {
	all := map[string]release{}
	for _, file := range ValueFiles() {
		objects, err := Render("-f", file)
		if err != nil {
			return nil, err
		}
		all[filepath.Base(file)] = objects
	}
	return all, nil
})

// releases returns the chart's output by the name of the file of values.
func releases(t *testing.T) map[string]release {
	t.Helper()
	needHelm(t)
	all, err := renderAll()
	must(t, err)
	return all
}

func TestLint(t *testing.T) {
	needHelm(t)
	_, err := Run("lint", "--strict", Dir, "--set=registry=localhost", "-f", "testdata/everything.yaml")
	must(t, err)
}

func TestOnlyFieldsThatKubernetesHasAccepted(t *testing.T) {
	text, err := os.ReadFile(FieldsFile)
	must(t, err)
	accepted := strings.Split(string(text), "\n")
	for name, r := range releases(t) {
		for _, field := range Fields(r) {
			if !slices.Contains(accepted, field) {
				t.Errorf("%s: no API server has seen %q: correct it, or run make e2e-kube KUBE='-run /accepts -update'", name, field)
			}
		}
	}
}

func TestObjects(t *testing.T) {
	all := releases(t)
	for name, c := range map[string]struct{ has, lacks string }{
		"minimal.yaml": {
			"StatefulSet/fs-hub PodDisruptionBudget/fs-hub DaemonSet/fs-spoke DaemonSet/fs-csi-node Deployment/fs-csi-controller " +
				"CSIDriver/csi.spokefs.io StorageClass/spokefs NetworkPolicy/fs-hub NetworkPolicy/fs-spoke",
			"ServiceMonitor/fs-metrics PrometheusRule/fs-alerts VolumeSnapshotClass/spokefs Service/fs-spoke Service/fs-hub-0"},
		"everything.yaml": {
			"ServiceMonitor/fs-metrics VolumeSnapshotClass/spokefs StorageClass/scratch Service/fs-hub-4 Secret/fs-csi-west Secret/fs-join-archive",
			"StorageClass/spokefs Secret/fs-csi-archive"},
		"hub-only.yaml":       {"StatefulSet/fs-hub", "PodDisruptionBudget/fs-hub DaemonSet/fs-spoke CSIDriver/csi.spokefs.io NetworkPolicy/fs-hub"},
		"service-spoke.yaml":  {"StatefulSet/fs-spoke Service/fs-spoke", "StatefulSet/fs-hub CSIDriver/csi.spokefs.io Role/fs-hub"},
		"static-volumes.yaml": {"DaemonSet/fs-csi-node", "Deployment/fs-csi-controller ClusterRole/fs-csi-controller"},
	} {
		for id := range strings.FieldsSeq(c.has + " " + c.lacks) {
			if got, want := all[name].object(id).Raw != nil, slices.Contains(strings.Fields(c.has), id); got != want {
				t.Errorf("%s has %s: %v", name, id, got)
			}
		}
	}
	for _, c := range []struct{ file, id, path, want string }{
		{"minimal.yaml", "PodDisruptionBudget/fs-hub", "spec.maxUnavailable", "1"},
		{"everything.yaml", "PodDisruptionBudget/fs-hub", "spec.maxUnavailable", "2"},
		{"everything.yaml", "StorageClass/data", "parameters", "map[namespace:data prefetch:off warm:false]"},
		{"everything.yaml", "StorageClass/scratch", "parameters", "map[durable:spoke namespace:123]"},
		{"everything.yaml", "StorageClass/imagenet", "parameters", "map[namespace:data path:/imagenet snapshot:v3]"},
		{"minimal.yaml", "CSIDriver/csi.spokefs.io", "spec.requiresRepublish", "true"},
		{"everything.yaml", "ServiceMonitor/fs-metrics", "metadata.labels.release", "prometheus"},
	} {
		if got := all[c.file].object(c.id).Get(c.path).String(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// What a pod names must be in the release, or be given in the values.
func TestReferences(t *testing.T) {
	for name, r := range releases(t) {
		for id, pod := range r.pods() {
			var needs []string
			if account := pod.Get("spec.serviceAccountName"); account.Raw != nil {
				needs = append(needs, "ServiceAccount/"+account.String())
			}
			if service := r.object(id).Get("spec.serviceName"); service.Raw != nil {
				needs = append(needs, "Service/"+service.String())
			}
			for _, v := range pod.Get("spec.volumes").List() {
				if v.Get("configMap").Raw != nil {
					needs = append(needs, "ConfigMap/"+v.Get("configMap.name").String())
				} else if secret := v.Get("secret.secretName").String(); strings.HasPrefix(secret, "fs-") {
					needs = append(needs, "Secret/"+secret)
				}
			}
			for _, need := range needs {
				if r.object(need).Raw == nil {
					t.Errorf("%s: %s needs %s", name, id, need)
				}
			}
			for _, c := range containers(pod) {
				if image := c.Get("image").String(); !strings.HasPrefix(image, "localhost/") && !strings.HasPrefix(image, "mirror.test:5000/k8s/") {
					t.Errorf("%s: %s has the image %s, which is not from the registry in the values", name, id, image)
				}
			}
		}
	}
}

func TestConfigFiles(t *testing.T) {
	all := releases(t)
	for name, r := range all {
		for _, id := range []string{"hub", "spoke"} {
			for file, text := range r.configs(id) {
				_, err := config.Parse(file, []byte(text.String()))
				if file == "provision.toml" {
					_, err = setup.ParsePlan([]byte(text.String()))
				}
				if err != nil {
					t.Errorf("%s: %v in\n%s", name, err, text)
				}
			}
		}
	}

	r := all["everything.yaml"]
	parse := func(id, file string) config.Config {
		cfg, err := config.Parse(file, []byte(r.configs(id)[file].String()))
		must(t, err)
		return cfg
	}
	hub, spoke := parse("hub", "fs-hub-4.toml"), parse("spoke", "spoke.toml").Spoke
	plan, err := setup.ParsePlan([]byte(r.configs("hub")["provision.toml"].String()))
	must(t, err)
	for _, c := range [][2]any{
		{hub.Hub.Bucket.Prefix, "a\"\n[spoke]\nb = '\\ $(POD_NAME) {{ .Values }} <é>"},
		{hub.Spoke, (*config.Spoke)(nil)},
		{hub.Hub.Name, "hub-4"},
		{hub.Hub.Advertise, "192.0.2.5:7070"},
		{hub.Hub.ClusterAdvertise, "fs-hub-4.fs-hub-pods.storage.svc.k8s.test:7071"},
		{hub.Hub.Backup.Keep, 1000000},
		{hub.Hub.Sources, []config.Source{{Bucket: "first", Anonymous: true}, {Bucket: "second"}}},
		{hub.Tracing.SampleShare(), 0.25},
		{spoke.CacheDirs, []string{"/cache/mnt/a", "/cache/mnt/b"}},
		{spoke.DiskCache().MinFreePercent, 20},
		{spoke.Peer.Listen, "0.0.0.0:7072"},
		{*spoke.Prefetch, false},
		{plan.APITokens[2], setup.PlannedAPIToken{Secret: "fs-csi-west", User: "csi-west", Namespaces: []string{"data"}, TTL: config.Duration{Duration: 90 * 24 * time.Hour}}},
		{plan.JoinTokens[2].ReadOnly, true},
		{[]bool{plan.JoinTokens[0].Direct, plan.JoinTokens[1].Direct}, []bool{true, false}},
	} {
		if !reflect.DeepEqual(c[0], c[1]) {
			t.Errorf("got %#v, want %#v", c[0], c[1])
		}
	}
}

func TestBucketsOfOtherClouds(t *testing.T) {
	needHelm(t)
	for kind, values := range map[string]string{
		"gcs":   `hub.serviceAccountAnnotations.iam\.gke\.io/gcp-service-account=hub@project.test`,
		"azure": `hub.serviceAccountAnnotations.azure\.workload\.identity/client-id=id,hub.bucket.endpoint=https://account.test`,
	} {
		objects, err := Render("-f", "testdata/hub-only.yaml", "--set", "hub.bucket.kind="+kind+","+values)
		must(t, err)
		r := release(objects)
		cfg, err := config.Parse("hub.toml", []byte(r.configs("hub")["fs-hub-0.toml"].String()))
		must(t, err)
		_, labelled := r.pods()["StatefulSet/fs-hub"].Get("metadata.labels").Map()["azure.workload.identity/use"]
		if b := cfg.Hub.Bucket; b.Kind != kind || b.Bucket != "packs" || labelled != (kind == "azure") {
			t.Errorf("%s: the bucket is %+v; the pod has Azure's label: %v", kind, b, labelled)
		}
	}
}

func images(r release) (all []string) {
	for id, pod := range r.pods() {
		for _, c := range containers(pod) {
			if id != upgradeCheck {
				all = append(all, c.Get("image").String())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func TestSidecarsCanComeFromTheirMakers(t *testing.T) {
	needHelm(t)
	objects, err := Render("-f", "testdata/minimal.yaml", "--set", "registry=makers.test,images.spokefs.registry=own.test,csi.snapshotter=true")
	must(t, err)
	all := images(objects)
	foreign := func(image string) bool { return !strings.HasPrefix(image, "makers.test/sig-storage/csi-") }
	if len(all) != 5 || all[4] != "own.test/spokefs:dev" || slices.ContainsFunc(all[:4], foreign) {
		t.Errorf("the images are %v", all)
	}
}

func TestSidecarsDefaultToTheKubernetesRegistry(t *testing.T) {
	needHelm(t)
	objects, err := Render("-f", "testdata/minimal.yaml", "--set", "registry=,images.spokefs.registry=own.test,csi.snapshotter=true")
	must(t, err)
	all := images(objects)
	foreign := func(image string) bool { return !strings.HasPrefix(image, "registry.k8s.io/sig-storage/csi-") }
	if len(all) != 5 || all[0] != "own.test/spokefs:dev" || slices.ContainsFunc(all[1:], foreign) {
		t.Errorf("the images are %v", all)
	}
}

func TestImportedVolumesAreReadOnlyAndAllowed(t *testing.T) {
	needHelm(t)
	out, err := Run("template", Dir, "-f", "testdata/minimal.yaml", "--set=registry=localhost", "--set-json",
		`hub.imports={"groups":[2000000],"volumes":{"a":{"persistentVolumeClaim":{"claimName":"c","readOnly":false}},"b":{"hostPath":{"path":"/b"}}}}`)
	must(t, err)
	for _, want := range []string{
		`import_dirs = \W+imports/a\W+imports/b`, `mountPath: /imports/a\s+readOnly: true`, `\{"claimName":"c","readOnly":true\}`,
		`hostPath: \{"path":"/b"\}`, `supplementalGroups: \[2000000\]`,
	} {
		if !regexp.MustCompile(want).Match(out) {
			t.Errorf("no %s", want)
		}
	}
}

// Values files and stored releases of earlier charts have the key.
func TestTheInitialClusterVersionIsAcceptedAndIgnored(t *testing.T) {
	needHelm(t)
	for _, value := range []string{"7", "newest", ""} {
		out, err := Run("template", Dir, "-f", "testdata/minimal.yaml", "--set=registry=localhost,hub.initialClusterVersion="+value)
		must(t, err)
		if strings.Contains(string(out), "initial_cluster_version") {
			t.Errorf("the value %q reaches a config file", value)
		}
	}
}

func TestABalancerKeepsTheAddressesOfClients(t *testing.T) {
	needHelm(t)
	out, err := Run("template", Dir, "-f", "testdata/service-spoke.yaml", "--set=registry=localhost,spoke.service.sourceRanges={192.0.2.0/24}")
	must(t, err)
	for _, want := range []string{"externalTrafficPolicy: Local", `loadBalancerSourceRanges: ["192.0.2.0/24"]`, `{"cidr":"192.0.2.0/24"}`} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the objects lack %s", want)
		}
	}
}

func TestASpokeLeavesAShareOfItsDisksFree(t *testing.T) {
	needHelm(t)
	out, err := Run("template", Dir, "-f", "testdata/minimal.yaml", "--set=registry=localhost")
	must(t, err)
	if !strings.Contains(string(out), "cache_min_free_percent = 20") {
		t.Error("cache_min_free_percent is not set")
	}
}

func TestAPodsConfigFileIsPartOfThePod(t *testing.T) {
	for name, r := range releases(t) {
		for _, o := range r {
			for file := range o.Get("data").Map() {
				if strings.HasSuffix(file, ".toml") && file != "provision.toml" {
					t.Errorf("%s: an upgrade would change %s of %s under running pods", name, file, o.ID())
				}
			}
		}
	}
	hubPod := func(values string) Value {
		objects, err := Render("-f", "testdata/minimal.yaml", "--set", values)
		must(t, err)
		return release(objects).pods()["StatefulSet/fs-hub"]
	}
	if !reflect.DeepEqual(hubPod("hub.replicas=3"), hubPod("hub.replicas=5,namespaces={main,other}")) {
		t.Error("more replicas or namespaces restart the hub's pods")
	}
}

const upgradeCheck = "Job/fs-upgrade-check"

func TestUpgradeCheck(t *testing.T) {
	for name, r := range releases(t) {
		pod := r.pods()[upgradeCheck]
		var checked []string
		for _, c := range containers(pod) {
			checked = append(checked, c.Get("image").String())
		}
		slices.Sort(checked)
		if want := images(r); !slices.Equal(slices.Compact(checked), want) {
			t.Errorf("%s: it checks the images %v, want %v", name, checked, want)
		}
		for _, c := range containers(pod) {
			if c.Get("name").String() != "hub-config" {
				continue
			}
			if want := r.pods()["StatefulSet/fs-hub"].Get("spec.containers").List()[0].Get("env"); !reflect.DeepEqual(c.Get("env"), want) {
				t.Errorf("%s: it checks the hub's config with the variables %v, want %v", name, c.Get("env"), want)
			}
		}
		for role, file := range map[string]string{"spoke": "spoke.toml", "hub": "fs-hub-0.toml"} {
			got := pod.Get("metadata.annotations").Map()["spokefs.io/"+role+".toml"]
			if want := r.configs(role)[file]; got.Raw != want.Raw {
				t.Errorf("%s: it checks the config file %q, want %q", name, got, want)
			}
		}
	}
	for values, want := range map[string]bool{"upgradeCheckSeconds=0": false, "upgradeCheckSeconds=null": true} {
		objects, err := Render("-f", "testdata/minimal.yaml", "--set", values)
		must(t, err)
		if got := release(objects).object(upgradeCheck).Raw != nil; got != want {
			t.Errorf("%s: there is a check: %v", values, got)
		}
	}
}

func TestPodsWithASiteCacheDrain(t *testing.T) {
	for values, want := range map[string]string{
		"spoke.siteCache=false":   "90 <nil>",
		"spoke.drainSeconds=0":    "90 <nil>",
		"spoke.drainSeconds=null": "150 [spokefs spoke drain --timeout=60s]",
		"spoke.drainSeconds=600":  "690 [spokefs spoke drain --timeout=600s]",
	} {
		objects, err := Render("-f", "testdata/minimal.yaml", "--set", "spoke.kind=StatefulSet,spoke.siteCache=true,"+values)
		must(t, err)
		pod := release(objects).object("StatefulSet/fs-spoke").Get("spec.template.spec")
		hook := pod.Get("containers").List()[0].Get("lifecycle.preStop.exec.command")
		if got := fmt.Sprint(pod.Get("terminationGracePeriodSeconds").Raw, hook.Raw); got != want {
			t.Errorf("%s: the grace period and the hook are %s, want %s", values, got, want)
		}
	}
}

func TestCriticalPodsHaveAQuota(t *testing.T) {
	for name, r := range releases(t) {
		var allowed, used []string
		for _, scope := range r.object("ResourceQuota/fs-critical-pods").Get("spec.scopeSelector.matchExpressions").List() {
			allowed = scope.Get("values").Strings()
		}
		for _, pod := range r.pods() {
			if class := pod.Get("spec.priorityClassName").String(); strings.HasPrefix(class, "system-") {
				used = append(used, class)
			}
		}
		slices.Sort(allowed)
		slices.Sort(used)
		if !slices.Equal(allowed, slices.Compact(used)) {
			t.Errorf("%s: the quota is for %v, and the pods have %v", name, allowed, used)
		}
	}
}

// A line that ends in --help is parsed in full: unknown commands, flags and extra arguments are refused.
func TestCommandLines(t *testing.T) {
	binary, err := harness.Binary()
	must(t, err)
	if exec.Command(binary, "hub", "prepare", "--no-such-flag", "--help").Run() == nil {
		t.Fatal("--help hides mistakes")
	}
	seen := map[string]bool{}
	for name, r := range releases(t) {
		dir := t.TempDir() // for the files that the parser insists on
		for _, id := range []string{"hub", "spoke"} {
			for file := range r.configs(id) {
				must(t, os.WriteFile(filepath.Join(dir, file), nil, 0o600))
			}
		}
		local := strings.NewReplacer("/etc/spokefs", dir, "$(POD_NAME)", "fs-hub-0")
		for id, pod := range r.pods() {
			for _, c := range containers(pod) {
				args := c.Get("args").Strings()
				if line := strings.Join(args, " "); strings.HasPrefix(c.Get("image").String(), "localhost/spokefs:") && !seen[line] {
					seen[line] = true
					for i := range args {
						args[i] = local.Replace(args[i])
					}
					if out, err := exec.Command(binary, append(args, "--help")...).CombinedOutput(); err != nil {
						t.Errorf("%s: %s: spokefs %s: %s", name, id, line, out)
					}
				}
			}
		}
	}
	if len(seen) < 7 {
		t.Errorf("found only the command lines %v", seen)
	}
}

func TestMonitoringHasOneSource(t *testing.T) {
	r := releases(t)["everything.yaml"]
	text, err := os.ReadFile("../../deploy/monitoring/alerts.yml")
	must(t, err)
	rules, err := Parse(text)
	must(t, err)
	if !reflect.DeepEqual(r.object("PrometheusRule/fs-alerts").Get("spec"), rules[0]) {
		t.Error("the PrometheusRule differs from alerts.yml")
	}
	for _, file := range []string{"spokefs-hub.json", "spokefs-spokes.json"} {
		text, err := os.ReadFile("../../deploy/monitoring/" + file)
		must(t, err)
		if got := r.object("ConfigMap/fs-dashboards").Get("data").Map()[file].String(); strings.TrimSpace(got) != strings.TrimSpace(string(text)) {
			t.Errorf("the chart's %s differs", file)
		}
	}
}

// A key without a value, such as "nodeSelector:", makes Helm drop the chart's default.
func TestNullStandsForAnEmptyMapOrList(t *testing.T) {
	needHelm(t)
	args := []string{"template", Dir, "-f", "testdata/minimal.yaml", "--set=registry=localhost"}
	want, err := Run(args...)
	must(t, err)
	for _, key := range []string{
		"hub.config", "hub.nodeSelector", "hub.podAnnotations", "hub.serviceAccountAnnotations", "hub.external.hosts",
		"spoke.config", "spoke.nodeSelector", "spoke.podAnnotations", "csi.controller.nodeSelector", "networkPolicy.hubClients",
	} {
		args = append(args, "--set="+key+"=null")
	}
	got, err := Run(args...)
	must(t, err)
	if string(got) != string(want) {
		t.Errorf("the objects differ from those of the defaults:\n%s", got)
	}
}

func TestBadValues(t *testing.T) {
	needHelm(t)
	// The schema reports all of its findings at once, each with its path.
	refused := map[string]string{
		"hub.replicas=2": "/hub/replicas", "hub.bucket.name=s3://packs": "/hub/bucket/name", "hub.bucket.endpoint=s3.test": "/hub/bucket/endpoint",
		"hub.cache=10": "/hub/cache", "hub.tokenTTL=400d": "/hub/tokenTTL",
		"hub.replcas=3": "replcas", "namespaces={Main}": "/namespaces/0", "imagePullPolicy=never": "/imagePullPolicy",
		"spoke.kind=Deployment": "/spoke/kind", "spoke.name=hub": "/spoke/name", "spoke.hostPath=/": "/spoke/hostPath",
		"spoke.cacheDirs={/mnt/../etc}": "/spoke/cacheDirs/0", "spoke.maxUnavailable=0": "/spoke/maxUnavailable",
		"csi.kubeletDir=/var/$(NODE_NAME)": "/csi/kubeletDir", "csi.storageClasses[0].durable=disk": "/csi/storageClasses/0/durable",
		"images.resizer.tag=a b": "/images/resizer/tag", "networkPolicy.hubClients[0].pods=all": "/networkPolicy/hubClients/0",
	}
	args := []string{"-f", "testdata/minimal.yaml"}
	for value := range refused {
		args = append(args, "--set", value)
	}
	_, err := Render(args...)
	for value, name := range refused {
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s is not refused by name: %v", value, err)
		}
	}

	for values, want := range map[string]string{
		"registry=":                                                          "images.spokefs.registry is required",
		"spoke.service.sourceRanges={office}":                                `spoke.service.sourceRanges: "office" is not a network`,
		"hub.nfsClients={10.0.300.0/24}":                                     "is not a network",
		"hub.nfsClients={everybody}":                                         `hub.nfsClients: "everybody" is not a network`,
		"hub.external.sourceRanges={10.0.0.1}":                               `sourceRanges: "10.0.0.1" is not a network`,
		"spoke.ftp.enabled=true":                                             "spoke.ftp needs a spoke of kind StatefulSet",
		"spoke.kind=StatefulSet,spoke.smb.enabled=true":                      "an image that has Samba",
		"spoke.kind=StatefulSet,spoke.replicas=2,spoke.sftp.enabled=true":    "hostKeySecret is required",
		"hub.bucket.name=":                                                   "hub.bucket.name is required",
		"hub.bucket.kind=azure":                                              "hub.bucket.endpoint is required for Azure",
		"hub.bucket.kind=gcs,hub.bucket.credentialsSecret=key":               "are for S3",
		"hub.external.hosts={a.test},hub.external.sourceRanges={10.0.0.0/8}": "one entry for each of the 3 replicas",
		"hub.replicas=1,hub.external.hosts={a.test}":                         "hub.external.sourceRanges is required",
		"hub.remoteSpokes[0].name=cluster":                                   "another spoke is called cluster",
		"hub.config.hub.bucket.bucket=other":                                 "hub.config.hub.bucket.bucket is set by the chart",
		"hub.storage.className=spokefs":                                      "cannot store its metadata in itself",
		"hub.enabled=false":                                                  "spoke.joinSecret is required",
		"hub.enabled=false,spoke.joinSecret=join":                            "csi.api is required",
		"csi.storageClasses[0].name=a,csi.storageClasses[0].namespace=other": "other is not in namespaces",
	} {
		if _, err := Render("-f", "testdata/minimal.yaml", "--set", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

func TestNodesReportTheirMachinesAndNotTheirPods(t *testing.T) {
	for _, file := range []string{"templates/hub.yaml", "templates/spoke.yaml"} {
		out, err := Run("template", Dir, "-f", "testdata/minimal.yaml", "--set=registry=localhost", "--show-only", file)
		if err != nil || !strings.Contains(string(out), "SPOKEFS_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}") {
			t.Errorf("%s does not pass the machine's name: %v", file, err)
		}
	}
}

// deploy/image is a module of its own, which 'go test ./...' does not enter.
func TestImage(t *testing.T) {
	cmd := exec.Command("go", "-C", "../../deploy/image", "test", "-count=1", "-vet=off", ".")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
