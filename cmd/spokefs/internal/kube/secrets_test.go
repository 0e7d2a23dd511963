package kube

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The real API server is used in e2e/kube.
func TestSecrets(t *testing.T) {
	requests := make(chan string, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- strings.Join(strings.Fields(fmt.Sprintln(r.Method, r.URL, r.Header.Get("Authorization"), r.Header.Get("Content-Type"), string(body))), " ")
		if strings.HasSuffix(r.URL.Path, "/other") {
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, `{"kind": "Status", "message": "the role does not allow it"}`)
			return
		}
		io.WriteString(w, `{"kind": "Secret", "data": {"token": "b2xk"}}`)
	}))
	defer server.Close()
	account := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(account, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := open(server.URL, account); err == nil || !strings.Contains(err.Error(), "service account is not mounted") {
		t.Errorf("without a service account: %v", err)
	}
	write("namespace", "storage\n")
	write("token", "first")
	write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	s, err := open(server.URL, account)
	if err != nil {
		t.Fatal(err)
	}

	data, err := s.Read(t.Context(), "join")
	if err != nil || string(data["token"]) != "old" {
		t.Fatalf("Read: %q, %v", data, err)
	}
	if got, want := <-requests, "GET /api/v1/namespaces/storage/secrets/join Bearer first"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	write("token", "rotated")
	if err := s.Write(t.Context(), "join", map[string][]byte{"token": []byte("new")}); err != nil {
		t.Fatal(err)
	}
	if got, want := <-requests, `PATCH /api/v1/namespaces/storage/secrets/join Bearer rotated application/merge-patch+json {"data":{"token":"bmV3"}}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	if _, err := s.Read(t.Context(), "other"); err == nil || err.Error() != "read Secret other: 403 Forbidden: the role does not allow it" {
		t.Errorf("a refused request: %v", err)
	}
}
