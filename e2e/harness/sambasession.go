package harness

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// SMBSession is an smbclient that stays connected. It never signs in again.
type SMBSession struct {
	t     TB
	dir   string
	in    io.Writer
	ended chan struct{}
}

// Connect signs in and connects to a share. The session ends with the test. It needs a Dir of its own.
func (c SMBClient) Connect(t TB, share string) *SMBSession {
	t.Helper()
	cmd := c.Command(t.Context(), "smbclient", c.Share(share))
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &SMBSession{t, c.Dir, in, make(chan struct{})}
	go func() {
		cmd.Wait()
		close(s.ended)
	}()
	t.Cleanup(func() { <-s.ended })
	if err := s.Do("pwd"); err != nil {
		t.Fatal(fmt.Sprintf("%s on %s: %v", c.User, share, err))
	}
	return s
}

// Do runs a command. It fails only if smbclient has ended.
func (s *SMBSession) Do(command string) (err error) {
	for _, line := range []string{command, "!touch done"} {
		fmt.Fprintln(s.in, line) // if that fails, smbclient has ended
	}
	Eventually(s.t, "smbclient runs "+command, func() error {
		select {
		case <-s.ended:
			err = errors.New("smbclient has ended")
			return nil
		default:
			fmt.Fprintln(s.in) // smbclient looks at the lines that it has buffered only when more arrive
			return os.Remove(filepath.Join(s.dir, "done"))
		}
	})
	return err
}

// Get returns nil if a file that is not empty can be read.
func (s *SMBSession) Get(name string) error {
	local := filepath.Join(s.dir, "received")
	defer os.Remove(local)
	if err := s.Do("get " + name + " received"); err != nil {
		return err
	}
	if info, err := os.Stat(local); err != nil || info.Size() == 0 {
		return fmt.Errorf("smbclient did not get %s", name)
	}
	return nil
}
