package console

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/api"
)

// TestBehindNginx runs nginx with the location block that the manual shows.
func TestBehindNginx(t *testing.T) {
	need(t, installAll)
	program, err := exec.Command("./tools.sh", "nginx").Output()
	if err != nil {
		harness.Lacking(t, fmt.Errorf("tools.sh nginx: %w", err))
	}
	f, dir, addr := newFabric(t), t.TempDir(), freeAddr(t)
	manual, err := os.ReadFile("../../../docs/operate/console.md")
	must(t, err)
	location := strings.NewReplacer(
		"https://hub-1:7443", strings.Replace(f.url, "127.0.0.1", "localhost", 1), "/etc/nginx", dir,
	).Replace(regexp.MustCompile("(?s)```nginx(.*?)```").FindStringSubmatch(string(manual))[1])
	var options api.SignInOptions
	_, body := f.request(t, "GET /api/v1/sign-in")
	must(t, json.Unmarshal([]byte(body), &options))
	for name, content := range map[string]string{
		"spokefs-ca.pem": options.Authority, "proxy.pem": testKeyPair(t), "nginx.conf": fmt.Sprintf(nginxConfig, addr, location),
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	nginx := exec.CommandContext(t.Context(), strings.TrimSpace(string(program)), "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = t.Output()
	must(t, nginx.Start())
	t.Cleanup(func() { nginx.Wait() }) // the test's context ends it
	harness.Eventually(t, "nginx listens", func() error {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
	browse(t, "https://"+addr+"/spokefs", "behindNginx", actions{"request": f.requests(t)})
}

const nginxConfig = `daemon off; master_process off; user root; pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %s ssl;
		ssl_certificate proxy.pem;
		ssl_certificate_key proxy.pem;
		%s
	}
}`

// testKeyPair returns the certificate and the key of package httptest as PEM.
func testKeyPair(t *testing.T) string {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
}
