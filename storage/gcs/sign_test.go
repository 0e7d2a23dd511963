package gcs

import (
	"errors"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// The emulator checks no signature. The input and the digest are those of "Simple GET" in Google's conformance tests.
func TestTheSignedTextIsGoogles(t *testing.T) {
	_, text := signedRequest{
		method: "GET", path: "/test-bucket/test-object", email: "test-iam-credentials@dummy-project-id.iam.gserviceaccount.com",
		headers: map[string]string{"host": "storage.googleapis.com"},
		at:      time.Date(2019, 2, 1, 9, 0, 0, 0, time.UTC), lifetime: 10 * time.Second,
	}.canonical()
	const want = "GOOG4-RSA-SHA256\n20190201T090000Z\n20190201/auto/storage/goog4_request\n" +
		"00e2fb794ea93d7adb703edaebdd509821fcc7d4f1a79ac5c8d2b394df109320"
	if text != want {
		t.Errorf("got %q", text)
	}
}

func TestOnlyAServiceAccountsKeySigns(t *testing.T) {
	for _, text := range []string{"", `{"type":"authorized_user"}`, `{"client_email":"a@example.org","private_key":"x"}`} {
		if _, err := parseAccount(text); !errors.Is(err, direct.ErrCannotSign) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
