package nfs

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// This file asks Linux about the sockets of this machine.

// unprivilegedPortStart returns the lowest port that any user may bind, or 0 if that is unknown.
func unprivilegedPortStart() uint16 {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_unprivileged_port_start")
	port, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 16)
	return uint16(port)
}

var errNoSocket = errors.New("this machine has no such socket")

// socketOwner returns the user who has opened a TCP connection between two ends on this machine.
func socketOwner(client, server netip.AddrPort) (uid uint32, err error) {
	for range 3 { // a listing can skip a socket while others are closed
		for _, table := range []string{"tcp", "tcp6"} {
			f, err := os.Open("/proc/self/net/" + table)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return 0, err
			}
			uid, err = findOwner(f, tableAddr(client, table == "tcp6"), tableAddr(server, table == "tcp6"))
			if f.Close(); err != errNoSocket {
				return uid, err
			}
		}
	}
	return 0, errNoSocket
}

// findOwner searches a table of /proc/net. Only an established socket counts, because a closed one is listed as root's.
func findOwner(table io.Reader, local, remote string) (uint32, error) {
	const established, uidColumn = "01", 7
	want := " " + local + " " + remote + " " + established + " "
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		if !strings.Contains(lines.Text(), want) {
			continue
		}
		if columns := strings.Fields(lines.Text()); len(columns) > uidColumn {
			uid, err := strconv.ParseUint(columns[uidColumn], 10, 32)
			return uint32(uid), err
		}
	}
	if lines.Err() != nil {
		return 0, lines.Err()
	}
	return 0, errNoSocket
}

// tableAddr formats an address as those tables do: words of 32 bits in the machine's byte order.
func tableAddr(a netip.AddrPort, version6 bool) string {
	ip := a.Addr().AsSlice()
	if version6 {
		ip = new(a.Addr().As16())[:]
	}
	var text []byte
	for ; len(ip) > 0; ip = ip[4:] {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(ip))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}
