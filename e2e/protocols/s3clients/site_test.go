package s3clients

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

// domain is the spoke's host name. Clients that use it are made to connect to the loopback address.
const domain = "s3.test"

// site is a hub with plain S3, and a spoke with TLS.
type site struct {
	*harness.World
	spoke *harness.Node
	tools string // the directory of the clients' programs
	cert  string // the spoke's certificate file
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openSite starts the nodes. toolSet is the argument of tools.sh.
func openSite(t *testing.T, toolSet string) *site {
	if testing.Short() {
		t.Skip("installs clients and starts processes")
	}
	var tools, problems bytes.Buffer
	install := exec.CommandContext(t.Context(), "./tools.sh", toolSet)
	install.Stdout, install.Stderr = &tools, &problems
	must(t, install.Start())
	s := &site{World: harness.Open(t, harness.Spec{S3: true})}
	if err := install.Wait(); err != nil {
		harness.Lacking(t, fmt.Errorf("tools.sh: %w: %s", err, &problems))
	}
	s.tools, s.cert = strings.TrimSpace(tools.String()), filepath.Join(s.Dir, "s3.crt")
	s.writeCertificate(t, 1)
	addr, err := harness.FreeAddr()
	must(t, err)
	s.spoke, err = s.Join(t.Context(), "lab", harness.Spec{Config: fmt.Sprintf(
		"[spoke.s3]\nlisten = %q\ndomain = %q\ncert_file = %q\nkey_file = %q", addr, domain, s.cert, s.cert+".key")})
	must(t, err)
	return s
}

// writeCertificate gives the spoke a new self-signed certificate.
func (s *site) writeCertificate(t *testing.T, serial int64) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		DNSNames: []string{domain, "*." + domain}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	template.Subject.CommonName = domain
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, errors.Join(err,
		os.WriteFile(s.cert+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600),
		os.WriteFile(s.cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600)))
}

// dial connects to the spoke, trusting only the certificate that is in its file now.
func (s *site) dial() (*tls.Conn, error) {
	cert, err := os.ReadFile(s.cert)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cert)
	return tls.Dial("tcp", strings.TrimPrefix(s.spoke.Endpoint("s3"), "https://"), &tls.Config{RootCAs: roots})
}

// command runs spokefs at the hub.
func (s *site) command(t *testing.T, args ...string) []byte {
	t.Helper()
	out, err := s.Spokefs(append(args, "--socket", s.Hub.Socket())...)
	if err != nil {
		t.Fatalf("spokefs %s: %v: %s", args, err, out)
	}
	return out
}

// newKey creates a key of root with further flags, and returns ID:SECRET.
func (s *site) newKey(t *testing.T, flags ...string) string {
	var k map[string]any
	must(t, json.Unmarshal(s.command(t, append([]string{"key", "create", "--json", "--uid", "0", "--gid", "0"}, flags...)...), &k))
	return fmt.Sprint(k["access_key_id"], ":", k["secret_access_key"])
}

// run runs a client with root's key, in an environment that has nothing of the user's.
func (s *site) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(s.tools, program), args...)
	spoke := s.spoke.Endpoint("s3")
	cmd.Env = []string{
		"HOME=" + s.Dir, "AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + s.Key.Access, "AWS_SECRET_ACCESS_KEY=" + s.Key.Secret, "SSL_CERT_FILE=" + s.cert,
		"HUB=" + s.Hub.Endpoint("s3"), "SPOKE=" + spoke, "S3_ENDPOINT_URL=" + spoke,
		"RCLONE_CONFIG_LAB_TYPE=s3", "RCLONE_CONFIG_LAB_PROVIDER=Other", "RCLONE_CONFIG_LAB_ENV_AUTH=true", "RCLONE_CONFIG_LAB_ENDPOINT=" + spoke,
	}
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", program, args, err, out, &problems)
	}
	return string(out)
}

// file returns a file of the portal as the hub has it.
func (s *site) file(t *testing.T, path string) string {
	t.Helper()
	var b strings.Builder
	must(t, s.Hub.Admin.Read(t.Context(), "main", path, &b))
	return b.String()
}
