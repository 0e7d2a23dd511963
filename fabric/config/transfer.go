package config

// SFTP configures the SFTP front end.
type SFTP struct {
	// Listen is the address for SFTP. Default: SFTP is off.
	Listen string `toml:"listen" type:"address"`
}

func (c SFTP) validate() error { return checkAddress("spoke.sftp.listen", c.Listen, false) }

// FTP configures the FTP front end.
type FTP struct {
	// Listen is the address for FTP. Default: FTP is off.
	Listen string `toml:"listen" type:"address"`
}

func (c FTP) validate() error { return checkAddress("spoke.ftp.listen", c.Listen, false) }

// HTTP configures the HTTP front end.
type HTTP struct {
	// Listen is the address for HTTP. Default: HTTP is off.
	Listen string `toml:"listen" type:"address"`
}

func (c HTTP) validate() error { return checkAddress("spoke.http.listen", c.Listen, false) }
