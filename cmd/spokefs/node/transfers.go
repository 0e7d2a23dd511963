package node

import (
	"errors"

	"github.com/spokefs/spokefs/fabric/config"
)

// startTransfers serves SFTP, FTP and HTTP where they are configured.
func (p *Process) startTransfers(cfg config.Spoke) error {
	if cfg.SFTP.Listen+cfg.FTP.Listen+cfg.HTTP.Listen != "" {
		return errors.New("this version does not serve SFTP, FTP or HTTP")
	}
	return nil
}
