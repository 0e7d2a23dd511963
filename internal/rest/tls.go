package rest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hubnode"
)

// reloadEvery is how often the operator's certificate is read again.
const reloadEvery = 10 * time.Second

// TLS returns the API's TLS configuration, and the fingerprint by which clients can pin it.
func TLS(cfg config.API, hub *hubnode.Hub, log *slog.Logger) (conf *tls.Config, fingerprint string, err error) {
	conf = &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.CertFile != "" {
		conf.GetCertificate = (&certFiles{cfg: cfg, log: log}).get
	} else if conf.GetCertificate, err = hub.APICertificate(); err != nil {
		return nil, "", err
	}
	cert, err := conf.GetCertificate(nil)
	if err != nil {
		return nil, "", err
	}
	chain := make([]*x509.Certificate, len(cert.Certificate))
	for i, der := range cert.Certificate {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return nil, "", err
		}
	}
	return conf, api.FingerprintOf(chain), nil
}

// certFiles is the operator's certificate, which may be renewed while the node runs.
type certFiles struct {
	cfg config.API
	log *slog.Logger

	mu   sync.Mutex // guards the fields below
	cert *tls.Certificate
	read time.Time
}

func (f *certFiles) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.read) < reloadEvery {
		return f.cert, nil
	}
	switch cert, err := tls.LoadX509KeyPair(f.cfg.CertFile, f.cfg.KeyFile); {
	case err == nil:
		f.cert = &cert
	case f.cert == nil:
		return nil, fmt.Errorf("cert_file and key_file: %w", err)
	default:
		f.log.Warn("cannot read the API's certificate; keeping the previous one", "err", err)
	}
	f.read = time.Now()
	return f.cert, nil
}
