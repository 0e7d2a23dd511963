package node

import (
	"errors"

	"github.com/spokefs/spokefs/fabric/config"
)

// startSMB runs Samba if it is configured.
func (p *Process) startSMB(cfg config.Spoke) error {
	if cfg.SMB.Listen != "" {
		return errors.New("this version does not serve SMB")
	}
	return nil
}
