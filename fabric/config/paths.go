package config

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"
)

// ExpandHome replaces a leading "~" or "~user" by that home directory.
func ExpandHome(path string) (string, error) {
	first, rest, _ := strings.Cut(path, "/")
	name, ok := strings.CutPrefix(first, "~")
	if !ok {
		return path, nil
	}
	if name == "" {
		home, err := os.UserHomeDir()
		return filepath.Join(home, rest), err
	}
	u, err := user.Lookup(name)
	if err != nil {
		return "", err
	}
	return filepath.Join(u.HomeDir, rest), nil
}

// resolvePaths decides what each path that is not absolute means. dir is the directory of the config file, or ""
// if there is no file.
//
// Earlier releases took such a path literally, from the working directory, so it keeps that meaning wherever its
// data is found there. Otherwise "~" is the home directory, and other paths are relative to the config file. A new
// hub is never created at a relative path: its data may lie under another working directory.
func (c *Config) resolvePaths(dir string) error {
	var errs []error
	// marker is an entry that a directory has once it is in use; "" if it is enough that the path exists.
	resolve := func(key string, path *string, marker string) {
		if *path == "" || filepath.IsAbs(*path) || exists(filepath.Join(*path, marker)) {
			return
		}
		resolved, err := resolvePath(*path, dir)
		if key == "hub.data" && err == nil && dir != "" && !strings.HasPrefix(*path, "~") && !exists(filepath.Join(resolved, marker)) {
			err = fmt.Errorf("no hub has run at this relative path; to create one, write an absolute path such as %q", resolved)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s = %q: %w", key, *path, err))
		}
		*path = resolved
	}
	if h := c.Hub; h != nil {
		resolve("hub.data", &h.Data, "cluster")
		resolve("hub.bucket.path", &h.Bucket.Path, "OWNER")
		resolve("hub.bucket.credentials", &h.Bucket.Credentials, "")
		resolve("hub.standby.bucket.path", &h.Standby.Bucket.Path, "OWNER")
		resolve("hub.standby.bucket.credentials", &h.Standby.Bucket.Credentials, "")
		resolve("hub.encryption.key_file", &h.Encryption.KeyFile, "")
		resolve("hub.api.cert_file", &h.API.CertFile, "")
		resolve("hub.api.key_file", &h.API.KeyFile, "")
		resolve("hub.api.oidc.console_secret_file", &h.API.OIDC.ConsoleSecretFile, "")
		for i := range h.Sources {
			resolve("hub.source.credentials", &h.Sources[i].Credentials, "")
		}
		for i := range h.Exports {
			resolve("hub.export.credentials", &h.Exports[i].Credentials, "")
		}
		for i := range h.CacheDirs {
			resolve("hub.cache_dirs", &h.CacheDirs[i], "LOCK")
		}
	}
	if s := c.Spoke; s != nil {
		resolve("spoke.data", &s.Data, "LOCK")
		resolve("spoke.s3.cert_file", &s.S3.CertFile, "")
		resolve("spoke.s3.key_file", &s.S3.KeyFile, "")
		resolve("spoke.mount_keeper", &s.MountKeeper, "")
		resolve("spoke.sftp.host_key_file", &s.SFTP.HostKeyFile, "")
		resolve("spoke.ftp.cert_file", &s.FTP.CertFile, "")
		resolve("spoke.ftp.key_file", &s.FTP.KeyFile, "")
		resolve("spoke.http.cert_file", &s.HTTP.CertFile, "")
		resolve("spoke.http.key_file", &s.HTTP.KeyFile, "")
		for i := range s.CacheDirs {
			resolve("spoke.cache_dirs", &s.CacheDirs[i], "LOCK")
		}
		for i, m := range s.FUSE {
			// A mount point stays relative to the working directory. It is not examined: it may be a hung mount.
			var err error
			if s.FUSE[i].Dir, err = resolvePath(m.Dir, ""); err != nil {
				errs = append(errs, fmt.Errorf("spoke.fuse[%d].dir = %q: %w", i, m.Dir, err))
			}
		}
	}
	return errors.Join(errs...)
}

func resolvePath(path, dir string) (string, error) {
	switch {
	case strings.HasPrefix(path, "~"):
		return ExpandHome(path)
	case strings.HasPrefix(path, "$"):
		return "", errors.New("environment variables are not expanded: write an absolute path, or ~ for the home directory")
	case dir == "":
		return path, nil
	}
	return filepath.Abs(filepath.Join(dir, path))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, os.ErrNotExist)
}
