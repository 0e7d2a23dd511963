package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

const identityFile = "identity.pem"

// Identity is a spoke node's key and certificates. It is immutable.
type Identity struct {
	Key  *ecdsa.PrivateKey
	Cert *x509.Certificate
	CA   *x509.Certificate
}

// NewKeyAndCSR makes a key and a request for its certificate, DER.
func NewKeyAndCSR() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, failed("new key", fabric.Internal, err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: "spokefs"}}, key)
	if err != nil {
		return nil, nil, failed("new key", fabric.Internal, err)
	}
	return key, csr, nil
}

// New builds an identity from a hub's reply. It returns Invalid unless the certificate is for key, is a spoke node's,
// and is signed by ca.
func New(key *ecdsa.PrivateKey, certDER, caDER []byte) (*Identity, error) {
	cert, err := x509.ParseCertificate(certDER)
	if err != nil {
		return nil, failed("identity", fabric.Invalid, err)
	}
	ca, err := x509.ParseCertificate(caDER)
	if err != nil {
		return nil, failed("identity", fabric.Invalid, err)
	}
	id := &Identity{Key: key, Cert: cert, CA: ca}
	if err := id.check(); err != nil {
		return nil, failed("identity", fabric.Invalid, err)
	}
	return id, nil
}

func (id *Identity) check() error {
	if !id.Key.PublicKey.Equal(id.Cert.PublicKey) {
		return errors.New("the certificate is for another key")
	}
	if err := id.Cert.CheckSignatureFrom(id.CA); err != nil {
		return err
	}
	_, err := peerOf(id.Cert)
	return err
}

// Load reads a node's identity. It returns NotExist if the node has not joined, and Corrupt if the file is malformed.
func Load(dir disk.Dir) (*Identity, error) {
	p, err := read(dir, identityFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, failed("load identity", fabric.NotExist, nil)
	case err != nil:
		return nil, failed("load identity", fabric.Internal, err)
	}
	key, certs, err := decode(p, 2)
	if err != nil {
		return nil, failed("load identity", fabric.Corrupt, err)
	}
	id := &Identity{Key: key, Cert: certs[0], CA: certs[1]}
	if err := id.check(); err != nil {
		return nil, failed("load identity", fabric.Corrupt, err)
	}
	return id, nil
}

// Save durably writes the identity, replacing any existing one.
func (id *Identity) Save(dir disk.Dir) error {
	p, err := encode(id.Key, id.Cert.Raw, id.CA.Raw)
	if err == nil {
		err = replace(dir, identityFile, p)
	}
	if err != nil {
		return failed("save identity", fabric.Internal, err)
	}
	return nil
}

// Peer returns the node that the identity names.
func (id *Identity) Peer() Peer {
	p, _ := peerOf(id.Cert) // checked when the identity was made
	return p
}

// Peer is a spoke node as its certificate names it.
type Peer struct {
	Domain string
	Spoke  string
	Node   string
}

// String returns the node's unique name, under which its sessions are recorded.
func (p Peer) String() string { return "spiffe://" + p.Domain + "/spoke/" + p.Spoke + "/" + p.Node }

// PeerOf returns the spoke node at the other end of a connection. It returns Denied unless that showed a verified spoke
// certificate.
func PeerOf(s tls.ConnectionState) (Peer, error) {
	if len(s.VerifiedChains) == 0 || len(s.VerifiedChains[0]) == 0 {
		return Peer{}, failed("peer", fabric.Denied, errors.New("no certificate"))
	}
	p, err := peerOf(s.VerifiedChains[0][0])
	if err != nil {
		return Peer{}, failed("peer", fabric.Denied, err)
	}
	return p, nil
}

func peerOf(c *x509.Certificate) (Peer, error) {
	domain, path, err := uriOf(c)
	if err != nil {
		return Peer{}, err
	}
	if len(path) != 3 || path[0] != "spoke" || !validName(path[1]) || !validName(path[2]) {
		return Peer{}, fmt.Errorf("%s is not a spoke node", c.URIs[0])
	}
	return Peer{Domain: domain, Spoke: path[1], Node: path[2]}, nil
}

// uriOf returns the single URI that each of our certificates has.
func uriOf(c *x509.Certificate) (domain string, path []string, err error) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != "spiffe" {
		return "", nil, errors.New("not a spokefs certificate")
	}
	u := c.URIs[0]
	return u.Host, strings.Split(strings.TrimPrefix(u.Path, "/"), "/"), nil
}

// hubRole reports whether a certificate is a hub's.
func hubRole(c *x509.Certificate) error {
	_, path, err := uriOf(c)
	if err != nil {
		return err
	}
	if len(path) != 2 || path[0] != "hub" {
		return fmt.Errorf("%s is not a hub", c.URIs[0])
	}
	return nil
}

// ServerTLS returns a hub's TLS 1.3 configuration, which requires client certificates from ca. With allowNoClientCert a
// client may show none, as a joining node must, and the listener decides what it may do. hosts are as in Server. The
// hub's certificate is renewed at half of its lifetime.
func ServerTLS(ca *CA, allowNoClientCert bool, hosts ...string) (*tls.Config, error) {
	own := &hubCert{ca: ca, hosts: hosts}
	if _, err := own.get(nil); err != nil {
		return nil, err
	}
	auth := tls.RequireAndVerifyClientCert
	if allowNoClientCert {
		auth = tls.VerifyClientCertIfGiven
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, GetCertificate: own.get, ClientAuth: auth, ClientCAs: rootPool(ca.cert),
		Time: ca.Now, SessionTicketsDisabled: true, // a resumed connection would skip the check of times
	}, nil
}

// HubTLS returns the TLS 1.3 configurations for both ends of a connection between hub nodes, each of which shows a hub
// certificate from ca. hosts are as in Server.
func HubTLS(ca *CA, hosts ...string) (*tls.Config, error) {
	c, err := ServerTLS(ca, false, hosts...)
	if err != nil {
		return nil, err
	}
	c.RootCAs, c.ServerName = c.ClientCAs, serverName(ca.domain)
	own := c.GetCertificate
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own(nil) }
	c.VerifyConnection = func(s tls.ConnectionState) error { return hubRole(s.PeerCertificates[0]) }
	return c, nil
}

// hubCert is a hub's certificate, renewed at half of its life.
type hubCert struct {
	ca    *CA
	hosts []string

	mu   sync.Mutex // guards the fields below
	cert *tls.Certificate
	made time.Time
}

func (h *hubCert) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.ca.now()
	if age := now.Sub(h.made); h.cert != nil && age >= 0 && age < hubLife/2 {
		return h.cert, nil
	}
	cert, err := h.ca.Server(h.hosts...)
	if err != nil {
		return nil, err
	}
	h.cert, h.made = &cert, now
	return h.cert, nil
}

// ClientTLS returns a spoke node's TLS 1.3 configuration, which accepts only a hub of the same authority.
func ClientTLS(id *Identity) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: rootPool(id.CA), ServerName: serverName(id.Peer().Domain),
		Certificates:     []tls.Certificate{{Certificate: [][]byte{id.Cert.Raw}, PrivateKey: id.Key, Leaf: id.Cert}},
		VerifyConnection: func(s tls.ConnectionState) error { return hubRole(s.PeerCertificates[0]) },
	}
}

// JoinTLS returns the configuration of a node without an identity. It shows no certificate, and accepts a hub whose
// chain has the pinned authority.
func JoinTLS(pin [32]byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// We know only the authority's pin, so VerifyConnection does the verification.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return verifyPinned(s.PeerCertificates, pin) },
	}
}

func verifyPinned(chain []*x509.Certificate, pin [32]byte) error {
	if len(chain) == 0 {
		return errors.New("the hub shows no certificate")
	}
	for _, c := range chain[1:] {
		sum := sha256.Sum256(c.Raw)
		if !bytes.Equal(sum[:], pin[:]) {
			continue
		}
		opts := x509.VerifyOptions{Roots: rootPool(c), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
		if _, err := chain[0].Verify(opts); err != nil {
			return err
		}
		return hubRole(chain[0])
	}
	return errors.New("the hub is not the one the token is for")
}

// RejoinTLS is JoinTLS for a node that has this identity. It also refuses another hub, but not one whose authority was replaced.
func (id *Identity) RejoinTLS(pin [32]byte) *tls.Config {
	cfg := JoinTLS(pin)
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		isOwn := func(c *x509.Certificate) bool { return sha256.Sum256(c.Raw) == pin && lineage(c) == lineage(id.CA) }
		if err := verifyPinned(s.PeerCertificates, pin); err != nil || slices.ContainsFunc(s.PeerCertificates, isOwn) {
			return err
		}
		return fmt.Errorf("the node has already joined as %s: the token is for another spoke or hub", id.Peer())
	}
	return cfg
}

// Fits returns Invalid unless this is the identity that token should give node: signed by the pinned authority, with
// those names.
func (id *Identity) Fits(token Token, node string) error {
	if id.Pin() != token.Pin {
		return failed("identity", fabric.Invalid, errors.New("the authority does not match the token"))
	}
	if p := id.Peer(); p.Spoke != token.Spoke || p.Node != node {
		return failed("identity", fabric.Invalid, fmt.Errorf("the certificate is for %s", p))
	}
	return nil
}
