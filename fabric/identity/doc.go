// Package identity authenticates nodes to each other. It has the hub's certificate authority, the identity that a spoke
// node stores, the TLS settings of both ends, and join tokens.
//
// # Names
//
// A spoke node's certificate has one URI, spiffe://DOMAIN/spoke/SPOKE/NODE, and is valid only for clients. A hub's has
// spiffe://DOMAIN/hub/HOST and the DNS name hub.DOMAIN, which spokes check whatever address they dialled. Of a
// certificate request only the public key is used.
//
// # Files
//
// The authority is stored in ca.pem, and for backups also in sealed.pem. An identity is stored in identity.pem, with its key,
// its certificate and the authority's certificate. All have mode 0600 and are replaced atomically.
package identity
