package config

import "errors"

// NFS configures the NFS front end.
type NFS struct {
	// Listen is the address for NFS and MOUNT. Default: NFS is off.
	Listen string `toml:"listen" type:"address"`
	// Portmap is the address of the port mapper, TCP and UDP. Clients that mount without port options need it on
	// port 111. Default: off.
	Portmap string `toml:"portmap" type:"address"`
}

func (c NFS) validate() error {
	return errors.Join(checkAddress("spoke.nfs.listen", c.Listen, false), checkAddress("spoke.nfs.portmap", c.Portmap, false))
}
