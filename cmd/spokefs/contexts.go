package main

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/internal/atomicfile"
)

// contextsFile is what 'spokefs login' stores (docs/internals/formats/contexts.md).
type contextsFile struct {
	Version  int                    `json:"version"`
	Current  string                 `json:"current,omitempty"`
	Contexts map[string]*hubContext `json:"contexts"`
}

// hubContext is a hub, and who we are there.
type hubContext struct {
	URLs        []string  `json:"urls"`
	Fingerprint string    `json:"fingerprint,omitempty"`
	CA          string    `json:"ca,omitempty"` // PEM; without it and a fingerprint, the system's authorities apply
	User        string    `json:"user"`
	Token       string    `json:"token"`
	Session     bool      `json:"session,omitempty"`
	Expires     time.Time `json:"expires"`
}

func (c *hubContext) client() (*api.Client, error) {
	cfg := api.Config{URLs: c.URLs, Token: c.Token, Fingerprint: c.Fingerprint}
	if c.CA != "" {
		if cfg.RootCAs = x509.NewCertPool(); !cfg.RootCAs.AppendCertsFromPEM([]byte(c.CA)) {
			return nil, errors.New("the certificate authority is not in PEM format")
		}
	}
	return api.New(cfg)
}

func contextsPath() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "spokefs", "contexts.json"), err
}

// loadContexts returns an empty file if this user has none.
func loadContexts() (*contextsFile, error) {
	f := &contextsFile{Version: 1, Contexts: map[string]*hubContext{}}
	path, err := contextsPath()
	if err != nil {
		return f, nil // there is no home directory, as under systemd
	}
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the latter after su, with another user's HOME
		return f, nil
	}
	if err == nil && st.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("%s holds tokens and is readable by others (mode %o): run chmod 600 on it", path, st.Mode().Perm())
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(text, f) != nil || f.Version != 1 || f.Contexts == nil ||
		slices.Contains(slices.Collect(maps.Values(f.Contexts)), nil) {
		return nil, fmt.Errorf("%s is damaged or from a later release: remove it and log in again", path)
	}
	return f, nil
}

func (f *contextsFile) save() error {
	path, err := contextsPath()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	text, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(text, '\n'), 0o600)
}

func (f *contextsFile) named(name string) (*hubContext, error) {
	if c := f.Contexts[name]; c != nil {
		return c, nil
	}
	return nil, fmt.Errorf("no context is called %q; see 'spokefs context list'", name)
}

type contextCmd struct {
	List contextList `cmd:"" help:"List the hubs that you have logged in to."`
	Use  contextUse  `cmd:"" help:"Choose the hub that commands talk to."`
}

type contextList struct{ output }

// Run implements the command.
func (c *contextList) Run() error {
	f, err := loadContexts()
	if err != nil {
		return err
	}
	rows, list := [][]string{{"CURRENT", "CONTEXT", "USER", "EXPIRES", "URL"}}, []object{}
	for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
		h, mark := f.Contexts[name], ""
		if name == f.Current {
			mark = "*"
		}
		rows = append(rows, []string{mark, name, h.User, localTime(h.Expires), strings.Join(h.URLs, ",")})
		list = append(list, object{"name": name, "current": name == f.Current, "user": h.User, "expires": h.Expires, "urls": h.URLs})
	}
	return c.show(list, func() { table(rows) })
}

type contextUse struct {
	output
	Name  string `arg:"" optional:"" help:"The context's name."`
	Local bool   `help:"Use no context, so that commands talk to the node on this machine."`
}

// Run implements the command.
func (c *contextUse) Run() error {
	if (c.Name == "") != c.Local {
		return errors.New("give either a context's name or --local")
	}
	f, err := loadContexts()
	if err == nil && !c.Local {
		_, err = f.named(c.Name)
	}
	if err != nil {
		return err
	}
	f.Current = c.Name
	return c.done(f.save())
}

func localTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}
