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

// Renewal is a request for a node's next certificate. It carries its own proof of identity, because an expired
// certificate cannot open a connection.
type Renewal struct {
	Cert  []byte // the node's last one, DER
	CSR   []byte // for a new key, DER
	Proof []byte // the signature of CSR by the key of Cert
}

// digest returns what Proof signs. Its prefix separates it from what the key signs in TLS.
func (r *Renewal) digest() []byte {
	sum := sha256.Sum256(append([]byte("spokefs-renewal-v1\x00"), r.CSR...))
	return sum[:]
}

// Due reports whether less than half of a certificate's life is left.
func (id *Identity) Due(now time.Time) bool { return id.Cert.NotAfter.Sub(now) <= CertLife/2 }

// Renew returns the node's next identity, with a new key. ask sends the request to the hub and returns the certificate.
// It returns Invalid if that is not for this node.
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

// Pin returns the pin of the node's authority, as in a join token.
func (id *Identity) Pin() [32]byte { return sha256.Sum256(id.CA.Raw) }

// Applicant returns the node that asks for a renewal. It returns Denied if the certificate is not from ca, the proof is
// not by its key, or it expired more than absence ago. The caller must check whether the spoke is revoked.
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

// RenewingTLS is ClientTLS for a node whose identity is replaced while it runs. Each new connection calls current.
func RenewingTLS(current func() *Identity) *tls.Config {
	c := ClientTLS(current())
	c.Certificates = nil
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &ClientTLS(current()).Certificates[0], nil
	}
	return c
}
