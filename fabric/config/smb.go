package config

import (
	"errors"
	"fmt"
	"slices"
)

// SMB configures the SMB front end, which runs Samba and needs root.
type SMB struct {
	// Listen is the address for SMB. Windows connects only to port 445. Default: SMB is off.
	Listen string `toml:"listen" type:"address"`
	// Encryption is "optional" or "required". Clients that do not encrypt must sign. Default: "optional".
	Encryption string `toml:"encryption"`
	// MaxConnections limits the clients, each of which takes a process. Default: 1024.
	MaxConnections int `toml:"max_connections"`
}

func (c SMB) validate() error {
	errs := []error{checkAddress("spoke.smb.listen", c.Listen, false)}
	if !slices.Contains([]string{"", "optional", "required"}, c.Encryption) {
		errs = append(errs, fmt.Errorf(`spoke.smb.encryption must be "optional" or "required", not %q`, c.Encryption))
	}
	if c.MaxConnections < 0 || c.MaxConnections > 1<<20 {
		errs = append(errs, fmt.Errorf("spoke.smb.max_connections must be between 1 and 1048576, not %d", c.MaxConnections))
	}
	return errors.Join(errs...)
}
