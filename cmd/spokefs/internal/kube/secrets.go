// Package kube reads and updates Kubernetes Secrets from inside a pod, with the pod's service account.
package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	accountDir     = "/var/run/secrets/kubernetes.io/serviceaccount"
	requestTimeout = 30 * time.Second
	maxResponse    = 4 << 20 // bytes; a Secret holds at most 1 MiB
)

// Secrets accesses the Secrets of one Kubernetes namespace. It never creates one, so its role needs only the verbs get
// and patch, and can be limited to the Secrets' names.
type Secrets struct {
	url       string // of the collection
	tokenFile string
	client    *http.Client
}

// InCluster returns the Secrets of the namespace in which this process's pod runs.
func InCluster() (*Secrets, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("not in a Kubernetes pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	return open("https://"+net.JoinHostPort(host, port), accountDir)
}

func open(server, account string) (*Secrets, error) {
	namespace, err := os.ReadFile(filepath.Join(account, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("the pod's service account is not mounted: %w", err)
	}
	caFile := filepath.Join(account, "ca.crt")
	authority, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s has no certificate", caFile)
	}
	return &Secrets{
		url:       server + "/api/v1/namespaces/" + url.PathEscape(strings.TrimSpace(string(namespace))) + "/secrets/",
		tokenFile: filepath.Join(account, "token"),
		client:    &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
	}, nil
}

// secret is the part of a Secret that is used here. Kubernetes and encoding/json both encode the values in base64.
type secret struct {
	Data map[string][]byte `json:"data"`
}

// Read returns the keys of a Secret.
func (s *Secrets) Read(ctx context.Context, name string) (map[string][]byte, error) {
	answer, err := s.call(ctx, http.MethodGet, name, nil)
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", name, err)
	}
	return answer.Data, nil
}

// Write sets keys of a Secret in one step, and keeps its other keys.
func (s *Secrets) Write(ctx context.Context, name string, data map[string][]byte) error {
	patch, err := json.Marshal(secret{data})
	if err == nil {
		_, err = s.call(ctx, http.MethodPatch, name, patch)
	}
	if err != nil {
		return fmt.Errorf("update Secret %s: %w", name, err)
	}
	return nil
}

func (s *Secrets) call(ctx context.Context, method, name string, patch []byte) (answer secret, err error) {
	token, err := os.ReadFile(s.tokenFile) // for each request, because the kubelet rotates it
	if err != nil {
		return answer, err
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+url.PathEscape(name), bytes.NewReader(patch))
	if err != nil {
		return answer, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Accept", "application/json")
	if patch != nil {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return answer, err
	}
	defer resp.Body.Close()
	body := json.NewDecoder(io.LimitReader(resp.Body, maxResponse))
	if resp.StatusCode != http.StatusOK {
		var status struct{ Message string }
		if body.Decode(&status) != nil {
			return answer, errors.New(resp.Status)
		}
		return answer, fmt.Errorf("%s: %s", resp.Status, status.Message)
	}
	err = body.Decode(&answer)
	return answer, err
}
