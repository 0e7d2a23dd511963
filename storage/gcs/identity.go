package gcs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"

	"cloud.google.com/go/compute/metadata"

	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// identity is the service account of a machine or a pod. Google keeps its key, so each signature takes a request.
type identity struct {
	iam   *Client
	email atomic.Pointer[string]
}

func newIdentity(credentialsFile string, web *http.Client) *identity {
	return &identity{iam: &Client{
		endpoint: "https://iamcredentials.googleapis.com", web: web, tokens: &tokens{file: credentialsFile, scope: signingScope},
	}}
}

func (i *identity) account(ctx context.Context) (serviceAccount, error) {
	email := i.email.Load()
	if email == nil {
		found, err := i.findEmail(ctx)
		if err != nil {
			return serviceAccount{}, err
		}
		if !strings.Contains(found, "@") {
			return serviceAccount{}, fmt.Errorf("%w: the hub's identity must be, or be linked to, a Google service account",
				direct.ErrCannotSign)
		}
		email = &found
		i.email.Store(email)
	}
	return serviceAccount{*email, func(ctx context.Context, text []byte) ([]byte, error) { return i.sign(ctx, *email, text) }}, nil
}

func (i *identity) findEmail(ctx context.Context) (string, error) {
	found, err := i.iam.tokens.find()
	if err != nil {
		return "", err
	}
	if found.JSON == nil {
		return metadata.EmailWithContext(ctx, "default")
	}
	var file struct {
		URL string `json:"service_account_impersonation_url"`
	}
	err = json.Unmarshal(found.JSON, &file)
	return strings.TrimSuffix(path.Base(file.URL), ":generateAccessToken"), err
}

func (i *identity) sign(ctx context.Context, email string, text []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTime)
	defer cancel()
	body, _ := json.Marshal(map[string][]byte{"payload": text})
	target := i.iam.endpoint + "/v1/projects/-/serviceAccounts/" + url.PathEscape(email) + ":signBlob"
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := i.iam.send(r)
	if err != nil {
		i.email.Store(nil) // the credentials may have been replaced
		return nil, fmt.Errorf("sign as %s, which needs the role Service Account Token Creator on itself: %w", email, err)
	}
	defer answer.Body.Close()
	var signed struct{ SignedBlob []byte }
	err = json.NewDecoder(answer.Body).Decode(&signed)
	return signed.SignedBlob, err
}
