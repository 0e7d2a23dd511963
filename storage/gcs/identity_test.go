package gcs

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// One test server stands for the metadata server and for IAM.
func TestAWorkloadIdentitySigns(t *testing.T) {
	for email, want := range map[string]string{
		"hub@project.iam.gserviceaccount.com":   "X-Goog-Signature=" + hex.EncodeToString([]byte("GOOG4-RSA-SHA256\n")),
		"other@project.iam.gserviceaccount.com": "Service Account Token Creator",
		"project.svc.id.goog":                   "linked to, a Google service account",
	} {
		google := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.HasSuffix(r.URL.Path, "/default/email"):
				io.WriteString(w, email)
			case strings.HasSuffix(r.URL.Path, "/default/token"):
				fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600,"token_type":"Bearer"}`, r.FormValue("scopes"))
			case r.URL.Path == "/v1/projects/-/serviceAccounts/hub@project.iam.gserviceaccount.com:signBlob" &&
				r.Header.Get("Authorization") == "Bearer "+signingScope:
				var request map[string]string
				json.NewDecoder(r.Body).Decode(&request)
				fmt.Fprintf(w, `{"keyId":"1","signedBlob":%q}`, request["payload"])
			default:
				w.WriteHeader(http.StatusForbidden)
			}
		}))
		defer google.Close()
		t.Setenv("GCE_METADATA_HOST", google.Listener.Addr().String())
		t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
		t.Setenv("HOME", t.TempDir())
		c := New(Config{Bucket: "data"})
		c.identity.iam.endpoint = google.URL
		if got := fmt.Sprint(c.SignGet(t.Context(), "pack", 0, 10, time.Minute)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", email, got, want)
		}
	}
}
