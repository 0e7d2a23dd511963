// Package tlsfiles serves an operator's certificate from files that may be renewed while the node runs.
package tlsfiles

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// reloadEvery is how often the files are read again.
const reloadEvery = 10 * time.Second

// Pair is a certificate chain and its key, in PEM files.
type Pair struct {
	certFile, keyFile string
	log               *slog.Logger

	mu   sync.Mutex // guards the fields below
	cert *tls.Certificate
	read time.Time
}

// Open reads the files. If they later become unreadable or stop matching, the previous certificate is kept.
func Open(certFile, keyFile string, log *slog.Logger) (*Pair, error) {
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("cert_file and key_file: %w", err)
	}
	return &Pair{certFile: certFile, keyFile: keyFile, log: log, cert: &cert, read: time.Now()}, nil
}

// Config returns a server's TLS configuration.
func (p *Pair) Config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: p.Certificate}
}

// Certificate returns the current certificate. It suits tls.Config.GetCertificate.
func (p *Pair) Certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.read) < reloadEvery {
		return p.cert, nil
	}
	if cert, err := tls.LoadX509KeyPair(p.certFile, p.keyFile); err != nil {
		p.log.Warn("cannot read a certificate; keeping the previous one", "file", p.certFile, "err", err)
	} else {
		p.cert = &cert
	}
	p.read = time.Now()
	return p.cert, nil
}
