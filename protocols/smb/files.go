package smb

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// Paths in the sandbox. They are fixed, so that no path of the operator's choosing gets into smb.conf.
const (
	home           = "/run/spokefs-smb"
	configFile     = home + "/smb.conf"
	passwordFile   = home + "/private/smbpasswd"
	connectionsDir = home + "/connections"
	logDir         = home + "/log"
	sharesDir      = home + "/shares"
)

func mountDir(number int) string { return fmt.Sprint(sharesDir, "/", number) }

// The accounts that Samba needs for itself. No user can have these names.
const (
	rootAccount  = "spokefs=root"
	guestAccount = "spokefs=guest"
)

// globalSettings are the same for every spoke.
const globalSettings = `[global]
server role = standalone server
netbios name = SPOKEFS
server string = spokefs
disable netbios = yes
load printers = no
printing = bsd
printcap name = /dev/null
disable spoolss = yes
host msdfs = no
usershare max shares = 0
enable core files = no
logging = file

private dir = ` + home + `/private
binddns dir = ` + home + `/private
lock directory = ` + home + `/lock
state directory = ` + home + `/state
cache directory = ` + home + `/cache
pid directory = ` + home + `/pid
ncalrpc dir = ` + home + `/ncalrpc

passdb backend = smbpasswd:` + passwordFile + `
guest account = ` + guestAccount + `
map to guest = never
restrict anonymous = 2
ntlm auth = ntlmv2-only
server min protocol = SMB2_10
server signing = mandatory
server multi channel support = no
access based share enum = yes

# Of the remote calls, clients need only the list of shares. This is for Samba before 4.16; see hideHelpers for later ones.
rpc_server:default = disabled
rpc_server:epmapper = disabled
rpc_server:srvsvc = embedded
rpc_server:winreg = embedded

# A reply to a listing must come before the client gives up, however large the directory is.
smb2 max trans = 65536

# With asynchronous I/O Samba first answers "pending" without a signature, for which some clients drop the connection.
aio read size = 0
aio write size = 0

# Samba does not learn of other sites' changes, so nobody may cache.
oplocks = no
level2 oplocks = no
smb2 leases = no
kernel oplocks = no
durable handles = no
stat cache = no
kernel change notify = no

# Byte-range locks go to the hub. Checking them at each read and write would cost a round trip.
posix locking = yes
strict locking = no
kernel share modes = no
strict sync = yes

# Without the execute bit, Samba refuses even a file's owner an open for full access.
map archive = yes
create mask = 0744
directory mask = 0755
wide links = no

vfs objects = shadow_copy2
shadow:snapdir = .snapshot
shadow:snapdirseverywhere = yes
shadow:format = ` + versionFormat + `
shadow:sort = desc
`

// sambaConfig returns smb.conf. generation counts the plans.
func sambaConfig(cfg Config, programs programs, p plan, generation int) string {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	say("%s\nsmb ports = %d\nmax smbd processes = %d", globalSettings, cfg.Listen.Port(), cfg.MaxConnections)
	if host := cfg.Listen.Addr().Unmap(); !host.IsUnspecified() {
		say("interfaces = %s\nbind interfaces only = yes", host.WithZone(""))
	}
	if cfg.RequireEncryption {
		say("server smb encrypt = required")
	}
	if programs.helpers == "" { // there may be some that hideHelpers has not seen
		say("rpc start on demand helpers = no")
	}
	for _, s := range p.shares {
		say("\n[%s]\npath = %s\nread only = %t", s.name, mountDir(s.mount), s.readOnly)
		say("valid users = S-1-0-0%s", groupList(s.tickets)) // the first is nobody, since an empty list would admit everybody
		if len(s.readers) > 0 {
			say("read list =%s", groupList(s.readers))
		}
		say("preexec = %s\npreexec close = yes", markCommand(generation, s.mount))
	}
	return b.String()
}

// groupList returns Samba's IDs of Unix groups, each after a space.
func groupList(gids []uint32) string {
	var b strings.Builder
	for _, gid := range gids {
		fmt.Fprintf(&b, " S-1-22-2-%d", gid)
	}
	return b.String()
}

// passwords returns Samba's password file.
func (p plan) passwords() string {
	noLanManHash := strings.Repeat("X", 32)
	var b strings.Builder
	for _, a := range p.accounts {
		fmt.Fprintf(&b, "%s:%d:%s:%s:[UX         ]:LCT-00000001:\n", a.name, a.uid, noLanManHash, a.ntHash)
	}
	return b.String()
}

// passwd returns the sandbox's /etc/passwd.
func (p plan) passwd() string {
	var b strings.Builder
	own := []account{{name: rootAccount, gids: []uint32{0}}, {name: guestAccount, uid: 65534, gids: []uint32{65534}}}
	for _, a := range slices.Concat(p.accounts, own) { // a lookup by uid finds the first
		fmt.Fprintf(&b, "%s:x:%d:%d::/nonexistent:/bin/false\n", a.name, a.uid, a.gids[0])
	}
	return b.String()
}

// group returns the sandbox's /etc/group.
func (p plan) group() string {
	members := map[uint32][]string{0: nil, 65534: nil}
	for _, a := range p.accounts {
		for _, gid := range a.gids {
			members[gid] = append(members[gid], a.name)
		}
	}
	var b strings.Builder
	for _, gid := range slices.Sorted(maps.Keys(members)) {
		fmt.Fprintf(&b, "group=%d:x:%d:%s\n", gid, gid, strings.Join(members[gid], ","))
	}
	return b.String()
}

// dialAddress returns where this machine reaches a listener.
func dialAddress(listen netip.AddrPort) string {
	if listen.Addr().Unmap().IsUnspecified() {
		listen = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), listen.Port())
	}
	return listen.String()
}
