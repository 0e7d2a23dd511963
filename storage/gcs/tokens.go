package gcs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/spokefs/spokefs/internal/textfile"
	"github.com/spokefs/spokefs/storage/objectstore"
)

const (
	signingScope = "https://www.googleapis.com/auth/cloud-platform"
	storageScope = "https://www.googleapis.com/auth/devstorage.read_write"
	tokenTime    = 20 * time.Second // for one request of a token
)

// tokens provides access tokens. After a failure it looks for credentials again, so they can be replaced at any time.
type tokens struct {
	file  string // empty: Application Default Credentials
	scope string

	mu     sync.Mutex // guards source
	source oauth2.TokenSource
}

func (t *tokens) get() (token *oauth2.Token, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.source == nil {
		found, err := t.find()
		if err != nil {
			return nil, err
		}
		t.source = found.TokenSource
	}
	if token, err = t.source.Token(); err != nil {
		t.source = nil
	}
	return token, err
}

func (t *tokens) find() (*google.Credentials, error) {
	// The source keeps this context for every renewal.
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: tokenTime})
	if t.file == "" {
		found, err := google.FindDefaultCredentials(ctx, t.scope)
		if err != nil && strings.Contains(err.Error(), "could not find default credentials") { // the error has no type
			return nil, objectstore.ErrNoneFound
		}
		return found, err
	}
	text, err := textfile.Read(t.file)
	if err != nil {
		return nil, err
	}
	var file struct{ Type google.CredentialsType }
	if json.Unmarshal([]byte(text), &file) != nil || file.Type == "" {
		return nil, fmt.Errorf("%s: want the JSON key of a service account, or another credentials file of Google's", t.file)
	}
	return google.CredentialsFromJSONWithType(ctx, []byte(text), file.Type, t.scope)
}

func (t *tokens) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.source = nil
}
