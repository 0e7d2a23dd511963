//go:build !linux

package smb

import (
	"errors"
	"syscall"
)

var errNotLinux = errors.New("SMB is served only on Linux")

func inSandbox(func() error) error   { return errNotLinux }
func confined() *syscall.SysProcAttr { return nil }
func detach(string) error            { return errNotLinux }

func hideHelpers(string) error { return nil }
