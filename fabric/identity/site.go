package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// SiteTLS returns the TLS 1.3 configuration for both ends of a connection between two nodes of one spoke. current
// returns this node's identity, which may be renewed.
func SiteTLS(current func() *Identity) *tls.Config {
	own := func() (*tls.Certificate, error) {
		id := current()
		return &tls.Certificate{Certificate: [][]byte{id.Cert.Raw}, PrivateKey: id.Key, Leaf: id.Cert}, nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own() },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own() },
		// A spoke's certificate names no host and is not a server's, so VerifyConnection does the verification.
		InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(s tls.ConnectionState) error { return current().verifySibling(s.PeerCertificates) },
	}
}

// verifySibling accepts a valid certificate of another node of the same spoke.
func (id *Identity) verifySibling(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("the node shows no certificate")
	}
	roots := rootPool(id.CA)
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		return err
	}
	other, err := peerOf(chain[0])
	if err == nil && other.Spoke != id.Peer().Spoke {
		err = fmt.Errorf("%s belongs to another spoke", other)
	}
	return err
}

// SiblingOf returns the name of the node at the other end of a connection that SiteTLS has verified.
func SiblingOf(s tls.ConnectionState) string {
	if len(s.PeerCertificates) == 0 {
		return ""
	}
	p, _ := peerOf(s.PeerCertificates[0])
	return p.Node
}
