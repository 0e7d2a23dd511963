package identity

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Renewal asks for a node's next certificate. It proves by itself who asks, since a certificate that has
// expired opens no connection.
type Renewal struct {
	Cert  []byte // the node's last one, DER
	CSR   []byte // for a new key, DER
	Proof []byte // the signature of CSR by the key of Cert
}

// digest is what Proof signs. The prefix keeps it apart from what the key signs in TLS.
func (r *Renewal) digest() []byte {
	sum := sha256.Sum256(append([]byte("spokefs-renewal-v1\x00"), r.CSR...))
	return sum[:]
}

// Due says whether less than half of a certificate's life is left.
func (id *Identity) Due(now time.Time) bool { return id.Cert.NotAfter.Sub(now) <= CertLife/2 }

// Renew gives the node's next identity, with a new key. ask takes the request to the hub, and returns the
// certificate. Invalid: that is not one for this node.
func (id *Identity) Renew(ask func(Renewal) ([]byte, error)) (*Identity, error) {
	key, csr, err := NewKeyAndCSR()
	if err != nil {
		return nil, err
	}
	r := Renewal{Cert: id.Cert.Raw, CSR: csr}
	if r.Proof, err = ecdsa.SignASN1(rand.Reader, id.Key, r.digest()); err != nil {
		return nil, failed("renew", fabric.Internal, err)
	}
	cert, err := ask(r)
	if err != nil {
		return nil, err
	}
	next, err := New(key, cert, id.CA.Raw)
	if err == nil && next.Peer() != id.Peer() {
		return nil, failed("renew", fabric.Invalid, fmt.Errorf("the certificate is for %s", next.Peer()))
	}
	return next, err
}

// Pin is that of the node's authority, as in a join token.
func (id *Identity) Pin() [32]byte { return sha256.Sum256(id.CA.Raw) }

// Applicant is the node that asks for a renewal. Denied: it has no certificate of ca or not its key, or the
// certificate expired more than absence ago. Whether its spoke is revoked is for the caller to know.
func (ca *CA) Applicant(r Renewal, absence time.Duration) (Peer, error) {
	denied := func(err error) (Peer, error) { return Peer{}, failed("renew", fabric.Denied, err) }
	cert, err := x509.ParseCertificate(r.Cert)
	if err == nil {
		err = cert.CheckSignatureFrom(ca.cert)
	}
	if err != nil {
		return denied(err)
	}
	p, err := peerOf(cert)
	if err != nil {
		return denied(err)
	}
	if key, ok := cert.PublicKey.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, r.digest(), r.Proof) {
		return denied(errors.New("the request is not signed by the certificate's key"))
	}
	if ca.now().Sub(cert.NotAfter) > absence {
		return denied(fmt.Errorf("the certificate expired more than %v ago", absence))
	}
	return p, nil
}

// RenewingTLS is ClientTLS for a node whose identity is replaced while it runs: each new connection shows
// what current gives then.
func RenewingTLS(current func() *Identity) *tls.Config {
	c := ClientTLS(current())
	c.Certificates = nil
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &ClientTLS(current()).Certificates[0], nil
	}
	return c
}
