package identity

import (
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
	"math/big"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

// KeyFile is the file of an authority's directory that has its private key.
const KeyFile = "ca.pem"

const (
	// caLife is the lifetime of the certificate authority. There is no rollover yet.
	caLife = 20 * 365 * 24 * time.Hour
	// CertLife is how long the certificate of a spoke node lives.
	CertLife = 24 * time.Hour
	// hubLife is the lifetime of a hub node's certificate. A short one would protect nothing, since the node has the
	// authority's key.
	hubLife = 90 * 24 * time.Hour
	// skew allows for clocks that are behind the hub's.
	skew = 10 * time.Minute
	// maxCSR bounds a request for a certificate, in bytes.
	maxCSR = 8 << 10
)

// validFrom is when the certificates of the authority and of hub nodes begin. The time of their making would protect nothing, and
// would lock out every node whose clock is behind the one that made them.
var validFrom = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// earliestFounding keeps an authority that is made while the clock is far behind from expiring at once.
var earliestFounding = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// rootPool returns a pool that trusts an authority from validFrom on. Up to release 0.5.0 an authority began when it was made,
// even by a clock that was ahead, and its pin rules out replacing it.
func rootPool(authority *x509.Certificate) *x509.CertPool {
	root := *authority
	root.NotBefore = validFrom
	pool := x509.NewCertPool()
	pool.AddCert(&root)
	return pool
}

// CA is the hub's certificate authority. It is safe for concurrent use.
type CA struct {
	// Now is the wall clock; time.Now if nil. Set it before the first call.
	Now func() time.Time

	domain string
	key    *ecdsa.PrivateKey
	cert   *x509.Certificate
}

// OpenCA reads the authority in a directory, or creates it there. domain is the deployment's name, a lower-case DNS
// name. It returns Invalid if domain is malformed or differs from the existing authority's.
func OpenCA(dir disk.Dir, domain string) (*CA, error) {
	if !validDomain(domain) {
		return nil, failed("open ca", fabric.Invalid, fmt.Errorf("domain %q", domain))
	}
	ca, err := ReadCA(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if _, absent := dir.Stat(sealedFile); absent == nil { // a new one would lock out all nodes
			return nil, failed("open ca", fabric.Invalid, fmt.Errorf("%s is missing: restore the hub", KeyFile))
		}
		ca, err = makeCA(dir, domain, "")
	}
	if err == nil {
		err = checkDomain(ca.cert, domain)
	}
	if err != nil {
		return nil, err
	}
	if err := ca.saveSealed(dir); err != nil {
		return nil, failed("seal ca", fabric.Internal, err)
	}
	return ca, nil
}

// ReadCA reads the authority in a directory, and writes nothing.
func ReadCA(dir disk.Dir) (*CA, error) {
	p, err := read(dir, KeyFile)
	if err != nil {
		return nil, failed("open ca", fabric.Internal, err)
	}
	key, certs, err := decode(p, 1)
	if err != nil {
		return nil, failed("open ca", fabric.Corrupt, err)
	}
	return &CA{domain: domainOf(certs[0]), key: key, cert: certs[0]}, nil
}

func domainOf(authority *x509.Certificate) string {
	if len(authority.URIs) != 1 {
		return ""
	}
	return authority.URIs[0].Host
}

func checkDomain(authority *x509.Certificate, domain string) error {
	if domainOf(authority) != domain {
		return failed("open ca", fabric.Invalid, fmt.Errorf("the authority was not created for domain %s", domain))
	}
	return nil
}

// makeCA creates an authority. replaces is the lineage of the one that it replaces, or "".
func makeCA(dir disk.Dir, domain, replaces string) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, failed("make ca", fabric.Internal, err)
	}
	now := time.Now()
	if now.Before(earliestFounding) {
		now = earliestFounding
	}
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: "spokefs " + domain}, NotBefore: validFrom, NotAfter: now.Add(caLife),
		URIs: []*url.URL{{Scheme: "spiffe", Host: domain}}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign,
	}
	if replaces != "" {
		t.Subject.OrganizationalUnit = []string{replaces}
	}
	der, err := sign(t, t, key.Public(), key)
	if err != nil {
		return nil, failed("make ca", fabric.Internal, err)
	}
	p, err := encode(key, der)
	if err == nil {
		err = replace(dir, KeyFile, p)
	}
	if err != nil {
		return nil, failed("make ca", fabric.Internal, err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, failed("make ca", fabric.Internal, err)
	}
	return &CA{domain: domain, key: key, cert: cert}, nil
}

// Export returns the authority with its private key as PEM, for another hub node. It is a secret.
func (ca *CA) Export() ([]byte, error) { return encode(ca.key, ca.cert.Raw) }

// ImportCA stores another node's Export in a directory, for OpenCA. It returns Corrupt if the data is malformed.
func ImportCA(dir disk.Dir, p []byte) error {
	if _, _, err := decode(p, 1); err != nil {
		return failed("import ca", fabric.Corrupt, err)
	}
	if err := replace(dir, KeyFile, p); err != nil {
		return failed("import ca", fabric.Internal, err)
	}
	return nil
}

// sign gives t a serial number and signs it.
func sign(t, parent *x509.Certificate, public any, key *ecdsa.PrivateKey) ([]byte, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, err
	}
	t.SerialNumber = serial
	return x509.CreateCertificate(rand.Reader, t, parent, public, key)
}

func (ca *CA) now() time.Time {
	if ca.Now != nil {
		return ca.Now()
	}
	return time.Now()
}

// Domain returns the name of the deployment.
func (ca *CA) Domain() string { return ca.domain }

// Cert returns the authority's own certificate in DER. The caller must not modify it.
func (ca *CA) Cert() []byte { return ca.cert.Raw }

// Expires returns when the authority, and with it every certificate that it signed, expires.
func (ca *CA) Expires() time.Time { return ca.cert.NotAfter }

// Pin returns the hash by which join tokens identify the authority.
func (ca *CA) Pin() [32]byte { return sha256.Sum256(ca.cert.Raw) }

// Server creates a key and certificate for a hub node, for use as a server and, between hub nodes, as a client. hosts
// are its other names and addresses; the first is its own name, which defaults to "hub". The chain includes the
// authority, for peers that have only its pin.
func (ca *CA) Server(hosts ...string) (tls.Certificate, error) {
	name := "hub"
	if len(hosts) > 0 {
		name = hosts[0]
	}
	t := ca.template(hubLife, "hub", name)
	t.NotBefore = validFrom
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	t.DNSNames = []string{serverName(ca.domain)}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, failed("sign hub", fabric.Internal, err)
	}
	der, err := sign(t, ca.cert, key.Public(), ca.key)
	if err != nil {
		return tls.Certificate{}, failed("sign hub", fabric.Invalid, err)
	}
	return tls.Certificate{Certificate: [][]byte{der, ca.cert.Raw}, PrivateKey: key}, nil
}

// Sign issues a spoke node's certificate from a DER request, of which it uses only the public key. It returns Invalid
// if the request is not signed by its key, the key is not ECDSA P-256, or a name has characters other than a-z, A-Z,
// 0-9, '.', '_' and '-'.
func (ca *CA) Sign(csrDER []byte, spoke, node string) ([]byte, error) {
	if len(csrDER) > maxCSR {
		return nil, failed("sign", fabric.TooBig, nil)
	}
	if !validName(spoke) || !validName(node) {
		return nil, failed("sign", fabric.Invalid, fmt.Errorf("spoke %q, node %q", spoke, node))
	}
	csr, err := x509.ParseCertificateRequest(csrDER)
	if err == nil {
		err = csr.CheckSignature()
	}
	if err != nil {
		return nil, failed("sign", fabric.Invalid, err)
	}
	public, ok := csr.PublicKey.(*ecdsa.PublicKey)
	if !ok || public.Curve != elliptic.P256() {
		return nil, failed("sign", fabric.Invalid, errors.New("the key is not ECDSA P-256"))
	}
	t := ca.template(CertLife, "spoke", spoke, node)
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	der, err := sign(t, ca.cert, public, ca.key)
	if err != nil {
		return nil, failed("sign", fabric.Internal, err)
	}
	return der, nil
}

// template is a certificate for spiffe://domain/path.
func (ca *CA) template(life time.Duration, path ...string) *x509.Certificate {
	now := ca.now()
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: strings.Join(path, "/")},
		NotBefore: now.Add(-skew), NotAfter: now.Add(life),
		URIs:     []*url.URL{{Scheme: "spiffe", Host: ca.domain, Path: "/" + strings.Join(path, "/")}},
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
}

func serverName(domain string) string { return "hub." + domain }

// validName allows what needs no escaping in a URI, a path or a shell.
func validName(s string) bool {
	if s == "" || len(s) > 63 || s == "." || s == ".." {
		return false
	}
	for _, c := range []byte(s) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}

func validDomain(s string) bool {
	if len(s) > 200 {
		return false
	}
	for label := range strings.SplitSeq(s, ".") {
		if !validName(label) || label != strings.ToLower(label) || strings.Contains(label, "_") ||
			label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
	}
	return true
}
