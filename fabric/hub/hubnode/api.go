package hubnode

import (
	"crypto/tls"
	"net"
	"slices"

	"github.com/spokefs/spokefs/fabric/identity"
)

// Authority returns the certificate of the hub's certificate authority in DER. The caller must not modify it.
func (h *Hub) Authority() []byte { return h.ca.Cert() }

// APICertificate returns the source of a certificate for the admin API, which renews itself. It is valid for every name
// and address by which this node knows itself.
func (h *Hub) APICertificate() (func(*tls.ClientHelloInfo) (*tls.Certificate, error), error) {
	hosts := append([]string{h.cfg.Name, "localhost", "127.0.0.1", "::1"}, h.cfg.API.Names...)
	for _, addr := range []string{h.cfg.API.Listen, h.cfg.Advertise, h.cfg.Listen} {
		if host, _, err := net.SplitHostPort(addr); err == nil && !isWildcard(addr) && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	for _, ip := range h.deps.Addrs() {
		hosts = append(hosts, ip.String())
	}
	conf, err := identity.ServerTLS(h.ca, true, hosts...)
	if err != nil {
		return nil, err
	}
	return conf.GetCertificate, nil
}

// APIAddress returns the address at which clients probably reach an API that listens on addr.
func (h *Hub) APIAddress(addr string) string {
	own, err := advertise(&h.cfg, h.deps.Addrs())
	if !isWildcard(addr) || err != nil {
		return addr
	}
	host, _, _ := net.SplitHostPort(own.spokes)
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(host, port)
}
