package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/protocols/smb"
)

// addProtocols turns on the protocols to which users sign in. It returns why --all leaves SMB out, if it does.
func (c *upCmd) addProtocols(s *config.Spoke) (noSMB error) {
	s.SMB.Listen, s.SFTP.Listen, s.FTP.Listen, s.HTTP.Listen = c.SMB, c.SFTP, c.FTP, c.HTTP
	if !c.All {
		return nil
	}
	s.SFTP.Listen = cmp.Or(c.SFTP, "127.0.0.1:12022")
	s.FTP.Listen = cmp.Or(c.FTP, "127.0.0.1:12121")
	s.HTTP.Listen = cmp.Or(c.HTTP, "127.0.0.1:18443")
	if c.SMB == "" {
		if noSMB = smb.Available(); noSMB == nil {
			s.SMB.Listen = "127.0.0.1:14450"
		}
	}
	return noSMB
}

const (
	// upUserName is the user of an `up`, who has the uid of whoever first ran it.
	upUserName = "up"
	// upRootUID takes the place of uid 0 once SMB is on, because nobody is root to Samba.
	upRootUID = 1000
)

// upUser has that user's passwords.
type upUser struct{ password, smbPassword string }

// user creates the user if a protocol needs one, and keeps the passwords in the data directory.
func (c *upCmd) user(ctx context.Context, hub *node.Process, s *config.Spoke) (u upUser, err error) {
	if s.SMB.Listen+s.SFTP.Listen+s.FTP.Listen+s.HTTP.Listen == "" {
		return u, nil
	}
	users, err := hub.Users(ctx)
	if err != nil {
		return u, err
	}
	file := filepath.Join(c.Data, "passwords")
	saved, _ := os.ReadFile(file) // none at the first start
	account := admin.User{Name: upUserName, UID: new(uint32(os.Getuid())), GIDs: []uint32{uint32(os.Getgid())}}
	found := slices.IndexFunc(users, func(u admin.User) bool { return u.Name == upUserName })
	if found >= 0 {
		account = users[found]
	}
	isRootOverSMB := s.SMB.Listen != "" && account.UID != nil && *account.UID == 0
	if isRootOverSMB {
		account.UID = new(uint32(upRootUID))
	}
	if found < 0 || isRootOverSMB {
		if err := hub.SetUser(ctx, account); err != nil {
			return u, err
		}
	}
	if f := strings.Fields(string(saved)); found >= 0 && len(f) == 2 {
		return upUser{f[0], f[1]}, nil
	}
	u.password = rand.Text()
	if err := hub.SetPassword(ctx, admin.PasswordChange{User: upUserName, Password: u.password}); err != nil {
		return u, err
	}
	generated, err := hub.SetSMBPassword(ctx, admin.SMBPasswordRequest{User: upUserName})
	if err != nil {
		return u, err
	}
	u.smbPassword = generated.Password
	return u, os.WriteFile(file, []byte(u.password+"\n"+u.smbPassword+"\n"), 0o600)
}

// printUsage prints how the user reaches an endpoint.
func (u upUser) printUsage(e admin.Endpoint, spokeData string) {
	_, port, _ := net.SplitHostPort(strings.TrimPrefix(e.Address, "https://"))
	curl := "curl --cacert " + shellWord(filepath.Join(spokeData, "tls", "files.crt")) + " -u " + upUserName + ":" + u.password
	switch e.Protocol {
	case "smb":
		printf("  SMB    smbclient //127.0.0.1/main -p %s -U %s%%%s\n", port, upUserName, u.smbPassword)
	case "sftp":
		printf("  SFTP   sftp -P %s %s@127.0.0.1:/main\n         password %s\n", port, upUserName, u.password)
	case "ftp":
		printf("  FTP    %s --ssl-reqd ftp://127.0.0.1:%s/main/\n", curl, port)
	case "http":
		printf("  HTTP   %s https://127.0.0.1:%s/api/v1/list/main\n", curl, port)
		printf("  WebDAV https://127.0.0.1:%s/dav/main/, with the same user and password\n", port)
	}
}

// shellWord quotes text for a shell, if it needs that.
func shellWord(s string) string {
	if strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
