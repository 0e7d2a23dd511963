package regions

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spokefs/spokefs/e2e/harness"
)

type container struct {
	Command, Args []string
	Env           []struct{ Name, Value string }
}

// TestKubernetesJob runs the commands of the example's Job, with only the files that its ConfigMap has. No image can
// be pulled here, so it does not run them on Kubernetes.
func TestKubernetesJob(t *testing.T) {
	python, example := tools(t)
	var kustomization struct {
		ConfigMaps []struct{ Files []string } `yaml:"configMapGenerator"`
	}
	var claim, job struct {
		Spec struct {
			Class    string `yaml:"storageClassName"`
			Template struct {
				Spec struct {
					Init       []container `yaml:"initContainers"`
					Containers []container
				}
			}
		}
	}
	decode(t, filepath.Join(example, "kustomization.yaml"), &kustomization)
	decode(t, filepath.Join(example, "job.yaml"), &claim, &job)
	if claim.Spec.Class != "spokefs" {
		t.Errorf("the claim has the class %q", claim.Spec.Class)
	}
	app, volume := t.TempDir(), t.TempDir()
	for _, name := range kustomization.ConfigMaps[0].Files {
		text, err := os.ReadFile(filepath.Join(example, name))
		if err != nil || os.WriteFile(filepath.Join(app, name), text, 0o644) != nil {
			t.Fatal("cannot copy", name, err)
		}
	}
	host, err := harness.NewHost("127.0.0.1")
	if err != nil {
		harness.Lacking(t, err)
	}
	defer host.Close()

	local := strings.NewReplacer("/app", app, "/volume", volume, "1200", "3", "--steps=600", "--steps=3")
	for _, c := range slices.Concat(job.Spec.Template.Spec.Init, job.Spec.Template.Spec.Containers) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(python), c.Command[0]))
		for _, arg := range slices.Concat(c.Command[1:], c.Args) {
			cmd.Args = append(cmd.Args, local.Replace(arg))
		}
		cmd.Env = []string{"TMPDIR=" + t.TempDir()}
		for _, v := range c.Env {
			cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
		}
		var out []byte
		if err := host.Do(func() (err error) { out, err = cmd.CombinedOutput(); return err }); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	if _, err := os.Stat(filepath.Join(volume, "checkpoints/step-00000003/.metadata")); err != nil {
		t.Error(err)
	}
}

func decode(t *testing.T, name string, documents ...any) {
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	d := yaml.NewDecoder(f)
	for _, document := range documents {
		if err := d.Decode(document); err != nil {
			t.Fatal(name, err)
		}
	}
}
