package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// SFTP configures the SFTP front end.
type SFTP struct {
	// Listen is the address for SFTP. Default: SFTP is off.
	Listen string `toml:"listen" type:"address"`
	// HostKeyFile is the server's private key without a passphrase, as ssh-keygen writes it. Nodes behind one name need
	// the same key. Default: an Ed25519 key that is made once, in the data directory.
	HostKeyFile string `toml:"host_key_file" type:"path"`
	// MaxConnections limits the clients' connections. Default: 1024.
	MaxConnections int `toml:"max_connections"`
	// IdleTimeout is how long a connection may go without an SFTP request. Default: 5m.
	IdleTimeout Duration `toml:"idle_timeout"`
}

func (c SFTP) validate() error {
	return errors.Join(checkServer("spoke.sftp", c.Listen, c.MaxConnections, c.IdleTimeout),
		checkSecret("spoke.sftp.host_key_file", c.HostKeyFile))
}

// FTP configures the FTP front end.
type FTP struct {
	// Listen is the address for FTP with explicit TLS. Default: FTP is off.
	Listen string `toml:"listen" type:"address"`
	// PassivePorts is the range of ports for data connections, such as "50000-50099". Default: any free port.
	PassivePorts string `toml:"passive_ports"`
	// PublicAddress is the IPv4 address that PASV announces, for a node behind NAT. Default: the one that the client has
	// connected to.
	PublicAddress string `toml:"public_address"`
	// CertFile is the server's certificate chain in PEM, which is read again when it changes. Default: a self-signed
	// certificate that is made once, tls/files.crt in the data directory.
	CertFile string `toml:"cert_file" type:"path"`
	// KeyFile is the private key of `cert_file`.
	KeyFile string `toml:"key_file" type:"path"`
	// MaxConnections limits the clients' control connections. Default: 1024.
	MaxConnections int `toml:"max_connections"`
	// IdleTimeout is how long a connection may go without a command or data. Default: 5m.
	IdleTimeout Duration `toml:"idle_timeout"`
}

// Ports returns the range in PassivePorts, or zeros if that is not set.
func (c FTP) Ports() (first, last int, err error) {
	if c.PassivePorts == "" {
		return 0, 0, nil
	}
	from, to, isRange := strings.Cut(c.PassivePorts, "-")
	if !isRange {
		to = from
	}
	first, _ = strconv.Atoi(strings.TrimSpace(from))
	last, _ = strconv.Atoi(strings.TrimSpace(to))
	if first < 1 || last < first || last > 65535 {
		return 0, 0, fmt.Errorf(`spoke.ftp.passive_ports must be a range of ports, such as "50000-50099", got %q`, c.PassivePorts)
	}
	return first, last, nil
}

func (c FTP) validate() error {
	_, _, err := c.Ports()
	errs := []error{
		err, checkServer("spoke.ftp", c.Listen, c.MaxConnections, c.IdleTimeout), checkKeyPair("spoke.ftp", c.CertFile, c.KeyFile),
	}
	if ip, _ := netip.ParseAddr(c.PublicAddress); c.PublicAddress != "" && (!ip.Is4() || ip.IsUnspecified()) {
		errs = append(errs, fmt.Errorf("spoke.ftp.public_address must be an IPv4 address, got %q", c.PublicAddress))
	}
	return errors.Join(errs...)
}

// HTTP configures the HTTP front end.
type HTTP struct {
	// Listen is the address for the files API and WebDAV. Default: both are off.
	Listen string `toml:"listen" type:"address"`
	// CertFile is the server's certificate chain in PEM, which is read again when it changes. Default: a self-signed
	// certificate that is made once, tls/files.crt in the data directory.
	CertFile string `toml:"cert_file" type:"path"`
	// KeyFile is the private key of `cert_file`.
	KeyFile string `toml:"key_file" type:"path"`
	// Plaintext turns TLS off, for a node behind a proxy that provides it. Passwords then arrive in clear. Default: false.
	Plaintext bool `toml:"plaintext"`
	// MaxConnections limits the clients' connections. Default: 1024.
	MaxConnections int `toml:"max_connections"`
	// IdleTimeout is how long a connection may go without a request or data. Default: 5m.
	IdleTimeout Duration `toml:"idle_timeout"`
	// MaxUpload limits the size of a file in one PUT. Default: 1TiB.
	MaxUpload Size `toml:"max_upload"`
}

func (c HTTP) validate() error {
	errs := []error{checkServer("spoke.http", c.Listen, c.MaxConnections, c.IdleTimeout), checkKeyPair("spoke.http", c.CertFile, c.KeyFile)}
	if c.Plaintext && c.CertFile != "" {
		errs = append(errs, errors.New("spoke.http: set plaintext or cert_file, not both"))
	}
	return errors.Join(errs...)
}

// checkServer checks the keys that SFTP, FTP and HTTP have in common.
func checkServer(table, listen string, maxConnections int, idle Duration) error {
	errs := []error{checkAddress(table+".listen", listen, false)}
	if maxConnections < 0 {
		errs = append(errs, fmt.Errorf("%s.max_connections must be positive, got %d", table, maxConnections))
	}
	if idle.Duration != 0 && idle.Duration < time.Second {
		errs = append(errs, fmt.Errorf("%s.idle_timeout must be at least 1s, got %v", table, idle))
	}
	return errors.Join(errs...)
}

func checkKeyPair(table, certFile, keyFile string) error {
	if (certFile == "") != (keyFile == "") {
		return fmt.Errorf("%s: set both cert_file and key_file, or neither", table)
	}
	return checkSecret(table+".key_file", keyFile)
}
