package chart

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

const composeDir = "../../deploy/compose"

func readYAML(t *testing.T, file string) Value {
	text, err := os.ReadFile(filepath.Join(composeDir, file))
	must(t, err)
	documents, err := Parse(text)
	must(t, err)
	return documents[0]
}

func TestComposeFile(t *testing.T) {
	file := readYAML(t, "compose.yaml")
	for name, service := range file.Get("services").Map() {
		for _, volume := range service.Get("volumes").Strings() {
			source, _, _ := strings.Cut(volume, ":")
			_, declared := file.Get("volumes").Map()[source]
			if _, err := os.Stat(filepath.Join(composeDir, source)); strings.HasPrefix(source, ".") && err != nil ||
				!strings.HasPrefix(source, ".") && !declared {
				t.Errorf("%s mounts %s, which does not exist", name, source)
			}
		}
		for _, port := range service.Get("ports").Strings() {
			if !strings.HasPrefix(port, "127.0.0.1:") {
				t.Errorf("%s publishes %s to other machines", name, port)
			}
		}
	}
	if got := readYAML(t, "grafana/datasources.yaml").Get("datasources").List()[0].Get("url").String(); got != "http://prometheus:9090" {
		t.Errorf("Grafana asks %s", got)
	}
	path := readYAML(t, "grafana/dashboards.yaml").Get("providers").List()[0].Get("options.path").String()
	if volumes := file.Get("services.grafana.volumes").String(); !strings.Contains(volumes, "../monitoring:"+path+":") {
		t.Errorf("Grafana looks for dashboards in %s, and has %s", path, volumes)
	}
}

// composition runs the spokefs services of the Compose file as processes. A volume becomes a directory, and each port of
// a service a free address.
type composition struct {
	t         *testing.T
	dir       string
	services  map[string]Value
	addresses map[string]string // by SERVICE:PORT
}

func (c *composition) address(servicePort string) string {
	if c.addresses[servicePort] == "" {
		addr, err := harness.FreeAddr()
		must(c.t, err)
		c.addresses[servicePort] = addr
	}
	return c.addresses[servicePort]
}

var quotedAddress = regexp.MustCompile(`"[a-z]*:\d+"`)

// command returns the command of a service, or another one in its container.
func (c *composition) command(name string, args ...string) *exec.Cmd {
	service := c.services[name]
	paths := []string{"http://store:9000", "http://" + c.address("store:9000"), "--port :9000", "--port " + c.address("store:9000")}
	files := map[string]string{}
	for _, volume := range service.Get("volumes").Strings() {
		parts := strings.Split(volume, ":")
		local := filepath.Join(c.dir, parts[0])
		if paths = append(paths, parts[1], local); strings.HasPrefix(parts[0], ".") {
			files[local] = filepath.Join(composeDir, parts[0])
		}
	}
	translate := strings.NewReplacer(paths...).Replace
	if args == nil {
		args = service.Get("command").Strings()
		for local, source := range files {
			text, err := os.ReadFile(source)
			must(c.t, err)
			must(c.t, os.WriteFile(local, []byte(quotedAddress.ReplaceAllStringFunc(translate(string(text)), func(quoted string) string {
				return `"` + c.address(strings.Trim(strings.Replace(quoted, `":`, name+":", 1), `"`)) + `"`
			})), 0o600))
		}
	}
	binary, err := harness.Binary()
	must(c.t, err)
	cmd := exec.CommandContext(c.t.Context(), binary)
	if entry := service.Get("entrypoint").Strings(); len(entry) > 0 {
		cmd, args = exec.CommandContext(c.t.Context(), entry[0]), entry[1:]
	}
	for _, arg := range args {
		cmd.Args = append(cmd.Args, translate(arg))
	}
	path := filepath.Dir(os.Getenv("SPOKEFS_VERSITYGW")) + ":" + os.Getenv("PATH")
	cmd.Env = []string{"AWS_EC2_METADATA_DISABLED=true", "HOME=" + c.dir, "PATH=" + path}
	for key, value := range service.Get("environment").Map() {
		if strings.HasPrefix(value.String(), "${BUCKET_PASSWORD") {
			value = Value{"a password"}
		}
		cmd.Env = append(cmd.Env, key+"="+translate(value.String()))
	}
	return cmd
}

// start starts a service. The channel is closed when it has ended without an error.
func (c *composition) start(name string) <-chan struct{} {
	var log bytes.Buffer
	cmd := c.command(name)
	cmd.Stderr = &log
	must(c.t, cmd.Start())
	ended, succeeded := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		if cmd.Wait() == nil {
			close(succeeded)
		}
	}()
	c.t.Cleanup(func() {
		if <-ended; c.t.Failed() {
			c.t.Logf("%s:\n%s", name, &log)
		}
	})
	return succeeded
}

func TestComposeServicesAsProcesses(t *testing.T) {
	if os.Getenv("SPOKEFS_VERSITYGW") == "" {
		harness.Lacking(t, errors.New("SPOKEFS_VERSITYGW does not name versitygw; e2e/tools.sh builds it"))
	}
	dir, err := os.MkdirTemp("", "compose") // short, for the admin sockets
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	c := &composition{t, dir, readYAML(t, "compose.yaml").Get("services").Map(), map[string]string{}}
	c.start("store")
	harness.Eventually(t, "the store listens", func() error {
		conn, err := net.Dial("tcp", c.address("store:9000"))
		if err == nil {
			conn.Close()
		}
		return err
	})
	joins := map[string]<-chan struct{}{"east": c.start("join-east"), "west": c.start("join-west")} // before there is a token
	c.start("hub")
	for spoke, joined := range joins {
		harness.Eventually(t, spoke+" joins", func() error {
			select {
			case <-joined:
				return nil
			default:
				return errors.New("not yet")
			}
		})
		c.start(spoke)
	}
	for _, target := range readYAML(t, "prometheus.yml").Get("scrape_configs").List()[0].Get("static_configs").List()[0].Get(
		"targets").Strings() {
		harness.Eventually(t, target+" is ready", func() error {
			resp, err := http.Get("http://" + c.address(target) + "/readyz")
			if err == nil && resp.Body.Close() == nil && resp.StatusCode != http.StatusOK {
				err = errors.New(resp.Status)
			}
			return err
		})
	}

	out, err := c.command("hub", "key", "create").Output()
	must(t, err)
	key := regexp.MustCompile(`=(\S+)\n.*=(\S+)`).FindStringSubmatch(string(out))
	client := func(spoke string) *s3.Client { return harness.S3("http://"+c.address(spoke+":9000"), key[1], key[2]) }
	harness.Eventually(t, "east accepts the new key", func() error {
		_, err := client("east").PutObject(t.Context(),
			&s3.PutObjectInput{Bucket: new("main"), Key: new("note"), Body: strings.NewReader("hello")})
		return err
	})
	var object *s3.GetObjectOutput
	harness.Eventually(t, "west accepts the new key", func() (err error) {
		object, err = client("west").GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("main"), Key: new("note")})
		return err
	})
	defer object.Body.Close()
	if got, err := io.ReadAll(object.Body); err != nil || string(got) != "hello" {
		t.Errorf("west read %q, %v", got, err)
	}
}
