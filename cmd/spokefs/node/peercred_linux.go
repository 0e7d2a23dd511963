package node

import (
	"fmt"
	"net"
	"os/user"

	"golang.org/x/sys/unix"
)

// peerOf describes the process at the other end of a Unix socket as "USER, pid N".
func peerOf(conn *net.UnixConn) string {
	var cred *unix.Ucred
	if raw, err := conn.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { cred, _ = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	}
	if cred == nil {
		return unknownPeer
	}
	name := fmt.Sprint(cred.Uid)
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	return fmt.Sprintf("%s, pid %d", name, cred.Pid)
}
