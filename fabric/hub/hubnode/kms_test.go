package hubnode

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// kmsCall has the fields of the requests and replies of Encrypt and Decrypt.
type kmsCall struct {
	KeyId                     string
	Plaintext, CiphertextBlob []byte
	EncryptionContext         map[string]string
}

// fakeKMS serves the keys whose names end in "first" and "second", in one region.
func fakeKMS(t *testing.T) {
	var sealed sync.Map // ciphertext to its request
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in kmsCall
		json.NewDecoder(r.Body).Decode(&in)
		found, _ := sealed.Load(string(in.CiphertextBlob))
		out, known := found.(kmsCall)
		refusal := ""
		switch {
		case !strings.Contains(r.Header.Get("Authorization"), "/eu-north-1/kms/"), !strings.HasSuffix(in.KeyId, "first") && !strings.HasSuffix(in.KeyId, "second"):
			refusal = "NotFoundException"
		case r.Header.Get("X-Amz-Target") == "TrentService.Encrypt" && len(in.EncryptionContext) > 0:
			out = kmsCall{KeyId: in.KeyId, CiphertextBlob: []byte(rand.Text())}
			sealed.Store(string(out.CiphertextBlob), in)
		case !known || !maps.Equal(out.EncryptionContext, in.EncryptionContext):
			refusal = "InvalidCiphertextException"
		case out.KeyId != in.KeyId:
			refusal = "IncorrectKeyException"
		}
		if w.Header().Set("Content-Type", "application/x-amz-json-1.1"); refusal != "" {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"__type":%q}`, refusal)
			return
		}
		json.NewEncoder(w).Encode(out)
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_KMS": server.URL, "AWS_ACCESS_KEY_ID": "access", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_CONFIG_FILE": os.DevNull,
	} {
		t.Setenv(name, value)
	}
}

// A hub moves its master key from a file into KMS, and then to another key there. Only that key can restore it.
func TestMasterKeyInKMS(t *testing.T) {
	testenv.Long(t)
	fakeKMS(t)
	const first, second = "arn:aws:kms:eu-north-1:111122223333:key/first", "arn:aws:kms:eu-north-1:111122223333:key/second"
	bucket, file := filepath.Join(t.TempDir(), "bucket"), filepath.Join(t.TempDir(), "master")
	must(t, os.WriteFile(file, []byte(strings.Repeat("1", 64)), 0o600))
	cfg := hubOn(t, "path = %q\n[hub.encryption]\nkey_file = %q", bucket, file)
	o := operate(t, cfg)
	synced(t, o.cold(), "file", noise(1, 200_000))
	for _, cfg.Encryption = range []config.Encryption{{KeyFile: file, KMSKey: first}, {KMSKey: second + ", " + first}} {
		o.stop()
		o = operate(t, cfg)
		must(t, o.admin.Rewrap(t.Context()))
	}
	_, err := o.admin.Backup(t.Context())
	must(t, err)
	o.stop()

	restore := func(setting string) (config.Hub, error) {
		cfg := hubOn(t, "path = %q\n[hub.encryption]\n%s", bucket, setting)
		_, err := Restore(t.Context(), cfg, "", thisMachine)
		return cfg, err
	}
	for setting, want := range map[string]error{
		fmt.Sprintf("key_file = %q", file): storage.ErrDenied, fmt.Sprintf("kms_key = %q", first): storage.ErrDenied, `kms_key = "alias/second"`: storage.ErrInvalid,
	} {
		if _, err := restore(setting); !errors.Is(err, want) {
			t.Errorf("with %s: %v", setting, err)
		}
	}
	cfg, err = restore(fmt.Sprintf("kms_key = %q", second))
	must(t, err)
	has(t, operate(t, cfg).cold(), "file", noise(1, 200_000))
}
