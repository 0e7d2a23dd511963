package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/doctor"
	"github.com/spokefs/spokefs/cmd/spokefs/internal/support"
	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric/config"
)

// configFiles is the argument of the commands that examine the nodes of this machine.
type configFiles struct {
	Files []string `arg:"" optional:"" name:"config" help:"The nodes' config files. Default: those that 'hub init', 'hub join' and 'spoke join' write, if they exist."`
}

func (c configFiles) files() (files []string) {
	if len(c.Files) > 0 {
		return c.Files
	}
	for _, role := range []setup.Role{setup.Hub, setup.Spoke} {
		file := setup.DefaultLayout(role).Config
		if _, err := os.Lstat(file); !errors.Is(err, os.ErrNotExist) {
			files = append(files, file)
		}
	}
	return files
}

type doctorCmd struct {
	configFiles
	output
}

// Help is shown by --help.
func (doctorCmd) Help() string {
	return `Each finding says what to do. The exit status is 1 if there is an error; warnings do not change it. Without a config
file, only the machine is checked, which is useful on an NFS client.

It is safe beside a running node. It writes up to 256 MiB to temporary files in each data or cache directory, and
one temporary object in the bucket.`
}

// Run implements the command.
func (c *doctorCmd) Run(ctx context.Context) error {
	files := c.files()
	if len(files) == 0 {
		notef("found no config file; checking only the machine")
	}
	bar := startBar("checking")
	findings := doctor.Check(doctor.Gather(ctx, files, node.Host(slog.Default())))
	if bar.Stop(); ctx.Err() != nil {
		return ctx.Err()
	}
	count := map[doctor.Level]int{}
	for _, f := range findings {
		count[f.Level]++
	}
	err := c.show(object{"errors": count[doctor.Error], "warnings": count[doctor.Warning], "findings": findings}, func() {
		for _, f := range findings {
			printf("%-8s%-8s%s\n", string(f.Level), f.Check, f.What)
			if f.Fix != "" {
				printf("%16sTo fix: %s.\n", "", f.Fix)
			}
		}
	})
	if count[doctor.Error] > 0 {
		return fmt.Errorf("%d of the checks found errors", count[doctor.Error])
	}
	return err
}

type configCmd struct {
	Check configCheck `cmd:"" help:"Check config files without starting a node."`
}

type configCheck struct {
	configFiles
	output
}

// Help is shown by --help.
func (configCheck) Help() string {
	return `Checks the syntax, the keys, their values, and the permissions of the secret files that they name. It uses neither
the network nor the data directory; 'spokefs doctor' does. The exit status is 1 if a file is invalid.`
}

// Run implements the command.
func (c *configCheck) Run() error {
	files := c.files()
	if len(files) == 0 {
		return fmt.Errorf("neither %s nor %s exists: name a config file",
			setup.DefaultLayout(setup.Hub).Config, setup.DefaultLayout(setup.Spoke).Config)
	}
	var results []object
	var valid []string
	var errs []error
	for _, file := range files {
		if _, err := config.LoadNode(file); err != nil {
			results = append(results, object{"file": file, "valid": false, "error": err.Error()})
			errs = append(errs, err)
		} else {
			results = append(results, object{"file": file, "valid": true})
			valid = append(valid, file)
		}
	}
	return errors.Join(append(errs, c.show(results, func() {
		for _, file := range valid {
			printLine(file, "is valid")
		}
	}))...)
}

type supportCmd struct {
	configFiles
	output
	Data   string   `type:"path" default:"${data}" help:"The data directory of 'spokefs up'. Its nodes are included if no config file is named."`
	Log    []string `sep:"none" placeholder:"FILE" help:"Also include the end of this log file. May be repeated. The journal of the systemd services is always included."`
	Output string   `short:"o" type:"path" placeholder:"FILE" help:"Where to write the bundle; it must not exist. Default: spokefs-support-TIME.tar.gz."`
}

// Help is shown by --help.
func (supportCmd) Help() string {
	return `The bundle has the settings, the doctor's findings, each node's status and stacks, logs, and facts about the machine.
Credentials, keys, tokens and the content of files are left out. The names of machines, namespaces and some files
remain. Nothing is sent anywhere.`
}

// Run implements the command.
func (c *supportCmd) Run(ctx context.Context) error {
	if c.Output == "" {
		c.Output = "spokefs-support-" + time.Now().UTC().Format("20060102T150405Z") + ".tar.gz"
	}
	o := support.Options{Version: version(), Configs: c.files(), Logs: c.Log}
	if _, err := os.Stat(socketOf(filepath.Join(c.Data, "hub"))); err == nil && len(c.Files) == 0 {
		o.Up = c.Data
	}
	for _, role := range []setup.Role{setup.Hub, setup.Spoke} {
		if setup.DefaultLayout(role).HasService() {
			o.Units = append(o.Units, role.Unit())
		}
	}
	f, err := os.OpenFile(c.Output, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	bar := startBar("collecting")
	names, err := support.Write(ctx, f, o, node.Host(slog.Default()))
	bar.Stop()
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(c.Output))
	}
	return c.show(object{"file": c.Output, "contents": names}, func() {
		printf("wrote %s with %d files; look through them before you share it\n", c.Output, len(names))
	})
}
