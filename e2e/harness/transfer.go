package harness

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"time"

	"github.com/jlaffaye/ftp"
	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
)

// Transfer is a small client of SFTP, FTP, the files API or WebDAV. Paths are PORTAL/dir/file. It trusts any server, and
// ends with the test.
type Transfer interface {
	Put(path string, content []byte) error
	Get(path string) ([]byte, error)
	Stat(path string) (TransferInfo, error)
	List(dir string) ([]string, error)
	Mkdir(path string) error
	// Rename replaces a file that has the new name.
	Rename(from, to string) error
	// Remove removes a file or an empty directory.
	Remove(path string) error
}

// TransferInfo describes a file. All protocols give its time to the second.
type TransferInfo struct {
	Size     int64
	ModTime  time.Time
	IsDir    bool
	UID, GID int // -1 if the protocol has none
}

// OpenSSH signs in to an SFTP endpoint with a password.
func OpenSSH(t TB, addr, user, password string) (*ssh.Client, error) {
	c, err := ssh.Dial("tcp", addr,
		&ssh.ClientConfig{User: user, Auth: []ssh.AuthMethod{ssh.Password(password)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()})
	if err == nil {
		t.Cleanup(func() { c.Close() })
	}
	return c, err
}

// OpenSFTP returns a full SFTP client.
func OpenSFTP(t TB, addr, user, password string) *sftp.Client {
	t.Helper()
	conn, err := OpenSSH(t, addr, user, password)
	if err != nil {
		t.Fatal(err)
	}
	c, err := sftp.NewClient(conn)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// DialSFTP connects to an endpoint "sftp".
func DialSFTP(t TB, addr, user, password string) Transfer {
	t.Helper()
	return sftpTransfer{OpenSFTP(t, addr, user, password)}
}

type sftpTransfer struct{ *sftp.Client }

func (c sftpTransfer) Put(path string, content []byte) error {
	f, err := c.Create(path)
	if err != nil {
		return err
	}
	if _, err := f.Write(content); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}

func (c sftpTransfer) Get(path string) ([]byte, error) {
	f, err := c.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

func (c sftpTransfer) Stat(path string) (TransferInfo, error) {
	info, err := c.Client.Stat(path)
	if err != nil {
		return TransferInfo{}, err
	}
	owner := info.Sys().(*sftp.FileStat)
	return TransferInfo{info.Size(), info.ModTime(), info.IsDir(), int(owner.UID), int(owner.GID)}, nil
}

func (c sftpTransfer) List(dir string) (names []string, err error) {
	all, err := c.ReadDir(dir)
	for _, e := range all {
		names = append(names, e.Name())
	}
	return names, err
}

func (c sftpTransfer) Rename(from, to string) error { return c.PosixRename(from, to) }

// OpenFTP returns a full FTP client.
func OpenFTP(t TB, addr, user, password string) (*ftp.ServerConn, error) {
	host, _, _ := net.SplitHostPort(addr)
	c, err := ftp.Dial(addr, ftp.DialWithExplicitTLS(&tls.Config{ServerName: host, InsecureSkipVerify: true}))
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { c.Quit() })
	return c, c.Login(user, password)
}

// DialFTP connects to an endpoint "ftp".
func DialFTP(t TB, addr, user, password string) Transfer {
	t.Helper()
	c, err := OpenFTP(t, addr, user, password)
	if err != nil {
		t.Fatal(err)
	}
	return ftpTransfer{c}
}

type ftpTransfer struct{ *ftp.ServerConn }

func (c ftpTransfer) Put(path string, content []byte) error {
	return c.Stor(path, bytes.NewReader(content))
}
func (c ftpTransfer) Mkdir(path string) error { return c.MakeDir(path) }

func (c ftpTransfer) Get(path string) ([]byte, error) {
	r, err := c.Retr(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(r)
	if err != nil {
		r.Close()
		return nil, err
	}
	return content, r.Close()
}

func (c ftpTransfer) Stat(path string) (TransferInfo, error) {
	e, err := c.GetEntry(path)
	if err != nil {
		return TransferInfo{}, err
	}
	return TransferInfo{int64(e.Size), e.Time, e.Type == ftp.EntryTypeFolder, -1, -1}, nil
}

func (c ftpTransfer) List(dir string) (names []string, err error) {
	all, err := c.ServerConn.List(dir)
	for _, e := range all {
		names = append(names, e.Name)
	}
	return names, err
}

func (c ftpTransfer) Remove(path string) error {
	if info, err := c.Stat(path); err == nil && info.IsDir {
		return c.RemoveDir(path)
	}
	return c.Delete(path)
}
