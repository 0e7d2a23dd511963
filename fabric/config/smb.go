package config

// SMB configures the SMB front end.
type SMB struct {
	// Listen is the address for SMB. Default: SMB is off.
	Listen string `toml:"listen" type:"address"`
}

func (c SMB) validate() error { return checkAddress("spoke.smb.listen", c.Listen, false) }
