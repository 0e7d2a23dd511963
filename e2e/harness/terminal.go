package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Terminal is a pseudo-terminal that records what is written to it.
type Terminal struct {
	// File is the side that a program writes to.
	File *os.File

	keyboard *os.File
	mu       sync.Mutex
	shown    strings.Builder
}

// NewTerminal opens a terminal of 120 columns, which is closed at the end of the test.
func NewTerminal(t *testing.T) *Terminal {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		Lacking(t, err)
	}
	fd := int(master.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	err = errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0),
		unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 120}))
	if err != nil {
		t.Fatal(err)
	}
	term := &Terminal{keyboard: master}
	if term.File, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { term.File.Close() })
	go func() { // ends when the other side is closed
		defer master.Close()
		for p := make([]byte, 4096); ; {
			n, err := master.Read(p)
			if err != nil {
				return
			}
			term.mu.Lock()
			term.shown.Write(p[:n])
			term.mu.Unlock()
		}
	}()
	return term
}

// Start starts a program with the terminal as its controlling terminal. It is killed at the end of the test.
func (term *Terminal) Start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = term.File, term.File, term.File
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

// Await waits until a text has been written to the terminal, and returns all that has been.
func (term *Terminal) Await(t *testing.T, text string) (shown string) {
	t.Helper()
	Eventually(t, "the terminal shows "+text, func() error {
		term.mu.Lock()
		defer term.mu.Unlock()
		if shown = term.shown.String(); !strings.Contains(shown, text) {
			return fmt.Errorf("it shows %q", shown)
		}
		return nil
	})
	return shown
}

// Type sends keys to the program that reads File.
func (term *Terminal) Type(t *testing.T, keys string) {
	t.Helper()
	if _, err := term.keyboard.WriteString(keys); err != nil {
		t.Fatal(err)
	}
}
