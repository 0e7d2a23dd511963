package csi

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// login connects to the hub's admin API. It follows changes of its files, as Kubernetes makes them when a Secret is
// rotated.
type login struct {
	urls              []string
	tokenFile, caFile string

	mu        sync.Mutex // guards the fields below
	token, ca string
	client    *api.Client
}

func (l *login) hub() (*admin.Client, error) {
	token, err := os.ReadFile(l.tokenFile)
	if err != nil {
		return nil, fmt.Errorf("token file: %v", err) // not wrapped: it must not read as a missing volume
	}
	var ca []byte
	if l.caFile != "" {
		if ca, err = os.ReadFile(l.caFile); err != nil {
			return nil, fmt.Errorf("CA file: %v", err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.client == nil || l.token != string(token) || l.ca != string(ca) {
		client, err := l.connect(strings.TrimSpace(string(token)), ca)
		if err != nil {
			return nil, err
		}
		if l.client != nil {
			l.client.Close()
		}
		l.client, l.token, l.ca = client, string(token), string(ca)
	}
	return l.client.Admin(), nil
}

func (l *login) connect(token string, ca []byte) (*api.Client, error) {
	if token == "" {
		return nil, fmt.Errorf("token file %s is empty", l.tokenFile)
	}
	cfg := api.Config{URLs: l.urls, Token: token}
	if l.caFile != "" {
		if cfg.RootCAs = x509.NewCertPool(); !cfg.RootCAs.AppendCertsFromPEM(ca) {
			return nil, fmt.Errorf("CA file %s has no certificate in PEM format", l.caFile)
		}
	}
	return api.New(cfg)
}
