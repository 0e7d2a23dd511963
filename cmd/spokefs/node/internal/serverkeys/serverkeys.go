// Package serverkeys makes the keys by which clients recognize a node whose operator has given it none. They are kept in
// the data directory, so that what clients have accepted stays valid.
package serverkeys

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/storage/disk"
)

const (
	hostKeyName               = "ssh_host_key"
	tlsDir, certName, keyName = "tls", "files.crt", "files.key"
	certificateYears          = 10
)

// HostKey returns the SSH host key in a file or, if that is "", the node's own.
func HostKey(data disk.Dir, file string) (ssh.Signer, error) {
	var text []byte
	var err error
	if file != "" {
		text, err = os.ReadFile(file)
	} else {
		file = hostKeyName + " in the data directory"
		if text, err = disk.ReadFile(data, hostKeyName); err == nil && len(text) == 0 {
			text, err = newHostKey(data)
		}
	}
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s must be a private SSH key without a passphrase: %w", file, err)
	}
	return key, nil
}

func newHostKey(data disk.Dir) ([]byte, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	block, err := ssh.MarshalPrivateKey(key, "spokefs")
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(block)
	return text, disk.WriteFile(data, hostKeyName, text)
}

// SelfSigned returns the files of the node's own certificate, and makes them if the certificate is missing. It is valid for
// the machine's name and addresses, and for hosts, which may be empty or have ports. path is that of data.
func SelfSigned(data disk.Dir, path string, hosts ...string) (certFile, keyFile string, err error) {
	certFile, keyFile = filepath.Join(path, tlsDir, certName), filepath.Join(path, tlsDir, keyName)
	dir, err := data.Dir(tlsDir)
	if err != nil {
		return "", "", err
	}
	if cert, err := disk.ReadFile(dir, certName); err != nil || len(cert) > 0 {
		return certFile, keyFile, err
	}
	cert, key, err := newCertificate(append(ownNames(), hosts...))
	if err == nil {
		err = disk.WriteFile(dir, keyName, key)
	}
	if err == nil { // last, because it marks the pair as complete
		err = disk.WriteFile(dir, certName, cert)
	}
	return certFile, keyFile, err
}

func ownNames() []string {
	name, _ := os.Hostname()
	names := []string{name, "localhost", "127.0.0.1", "::1"}
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			names = append(names, n.IP.String())
		}
	}
	return names
}

// newCertificate returns a certificate and its key in PEM. It is no authority, so a client that trusts it trusts nothing else.
func newCertificate(hosts []string) (cert, key []byte, err error) {
	now := time.Now()
	template := &x509.Certificate{
		// Each has its own subject, because clients find a trusted certificate by that.
		Subject:   pkix.Name{CommonName: "spokefs node " + rand.Text()[:8]},
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.AddDate(certificateYears, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	for _, host := range hosts {
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		switch ip := net.ParseIP(host); {
		case ip != nil && !ip.IsUnspecified() && !slices.ContainsFunc(template.IPAddresses, ip.Equal):
			template.IPAddresses = append(template.IPAddresses, ip)
		case ip == nil && host != "" && !slices.Contains(template.DNSNames, host) &&
			!strings.ContainsFunc(host, func(r rune) bool { return r > unicode.MaxASCII }):
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if cert, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private); err != nil {
		return nil, nil, err
	}
	key, err = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{
		Type: "PRIVATE KEY", Bytes: key,
	}), err
}
