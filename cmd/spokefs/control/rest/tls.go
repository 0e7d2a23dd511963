package rest

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"

	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/tlsfiles"
)

// TLS returns the API's TLS configuration, and the fingerprint by which clients can pin it.
func TLS(cfg config.API, hub *hubnode.Hub, log *slog.Logger) (conf *tls.Config, fingerprint string, err error) {
	conf = &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.CertFile != "" {
		pair, err := tlsfiles.Open(cfg.CertFile, cfg.KeyFile, log)
		if err != nil {
			return nil, "", err
		}
		conf = pair.Config()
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
