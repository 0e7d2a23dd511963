package clouds

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage/azure"
	"github.com/spokefs/spokefs/storage/gcs"
	"github.com/spokefs/spokefs/storage/objectstore"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cloud is a running emulator.
type cloud struct {
	kind, scheme, endpoint, credentials string
	create                              func(t *testing.T, bucket string)
	client                              func(bucket string) objectstore.Client
}

func eachCloud(t *testing.T, test func(*testing.T, cloud)) {
	t.Run("gcs", func(t *testing.T) { test(t, startGCS(t)) })
	t.Run("azure", func(t *testing.T) { test(t, startAzure(t)) })
}

// start runs the program that a variable names, with a free port as its last argument, and returns its address.
func start(t *testing.T, variable string, env []string, args ...string) string {
	program := os.Getenv(variable)
	if program == "" {
		harness.Lacking(t, errors.New(variable+" is not set; e2e/deploy/clouds/tools.sh installs the emulators"))
	}
	addr, err := harness.FreeAddr()
	must(t, err)
	_, port, _ := net.SplitHostPort(addr)
	cmd := exec.CommandContext(t.Context(), program, append(args, port)...)
	cmd.Env, cmd.Dir = append(os.Environ(), env...), t.TempDir()
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	harness.Eventually(t, program+" listens", func() error {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return addr
}

func startGCS(t *testing.T) cloud {
	endpoint := "http://" + start(t, "SPOKEFS_FAKE_GCS", nil,
		"-scheme", "http", "-backend", "memory", "-host", "127.0.0.1", "-public-host", "127.0.0.1", "-port")
	return cloud{
		kind: "gcs", scheme: "gs", endpoint: endpoint,
		create: func(t *testing.T, bucket string) {
			answer, err := http.Post(endpoint+"/storage/v1/b?project=test", "application/json", strings.NewReader(fmt.Sprintf(`{"name":%q}`, bucket)))
			must(t, err)
			if answer.Body.Close(); answer.StatusCode != http.StatusOK {
				t.Fatal(answer.Status)
			}
		},
		client: func(bucket string) objectstore.Client { return gcs.New(gcs.Config{Bucket: bucket, Endpoint: endpoint}) },
	}
}

var accountKey = base64.StdEncoding.EncodeToString([]byte(strings.Repeat("test key", 8)))

func startAzure(t *testing.T) cloud {
	endpoint := "http://" + start(t, "SPOKEFS_AZURITE", []string{"AZURITE_ACCOUNTS=tester:" + accountKey},
		"--inMemoryPersistence", "--skipApiVersionCheck", "--disableTelemetry", "--silent", "--blobHost", "127.0.0.1", "--blobPort") + "/tester"
	credentials := filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(credentials, []byte(accountKey+"\n"), 0o600))
	return cloud{
		kind: "azure", scheme: "az", endpoint: endpoint, credentials: credentials,
		create: func(t *testing.T, bucket string) {
			_, err := azureContainer(t, endpoint, bucket).Create(t.Context(), nil)
			must(t, err)
		},
		client: func(bucket string) objectstore.Client {
			return azure.New(azure.Config{Container: bucket, Endpoint: endpoint, CredentialsFile: credentials})
		},
	}
}

func azureContainer(t *testing.T, endpoint, name string) *container.Client {
	key, err := container.NewSharedKeyCredential("tester", accountKey)
	must(t, err)
	c, err := container.NewClientWithSharedKeyCredential(endpoint+"/"+name, key, nil)
	must(t, err)
	return c
}
