package spokenode

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

// This file gets the key of a node's disk from the hub, and converts the disk when spoke.encrypt has changed. The key
// is only ever in memory.

const (
	// encryptionFile exists while any file may be encrypted (docs/internals/formats/spoke-encryption.md).
	encryptionFile    = "encryption.json"
	encryptionVersion = 1

	askKeyEvery, askKeyTimeout = 500 * time.Millisecond, 30 * time.Second
)

// privateNames are the entries of a data directory that may be reached through Node.Private.
var privateNames = []string{namespacesDir, copiesDir, "warm.json", "warm.json.new", "audit"}

// encryptionState is the content of encryptionFile.
type encryptionState struct {
	Version    int    `json:"version"`
	Salt       []byte `json:"salt"`
	Check      []byte `json:"check"`                // of the key
	Converting bool   `json:"converting,omitempty"` // some files may be in the clear
}

// Private returns the data directory for files with users' names or content. They are encrypted if the node's disk is.
// Only the entries in privateNames may be used, since others are not converted.
func (s *Node) Private() disk.Dir { return s.private }

// Encrypted reports whether the node encrypts its cache and journals.
func (s *Node) Encrypted() bool { return s.deps.diskKey != nil }

// withKey returns a view of dir that encrypts with key, or dir itself if that is nil.
func withKey(dir disk.Dir, key *[32]byte, disposable bool) disk.Dir {
	if key == nil {
		return dir
	}
	return disk.Encrypted(dir, disk.Encryption{Key: *key, Disposable: disposable})
}

func loadEncryption(dir disk.Dir) (state encryptionState, found bool, err error) {
	text, err := disk.ReadFile(dir, encryptionFile)
	if err != nil || len(text) == 0 {
		return state, false, err
	}
	if json.Unmarshal(text, &state) != nil || state.Version != encryptionVersion || len(state.Salt) != 32 {
		return state, true, fmt.Errorf("%s in %s is damaged, or from a later release", encryptionFile, dir.Path())
	}
	return state, true, nil
}

func (e encryptionState) save(dir disk.Dir) error {
	text, _ := json.Marshal(e)
	return disk.WriteFile(dir, encryptionFile, append(text, '\n'))
}

func keyCheck(key []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("spokefs disk key check"))
	return mac.Sum(nil)[:16]
}

// unlockDisk brings a claimed data directory into the wanted form, and returns its key or nil. It waits for the hub if
// the directory is or was encrypted.
func (r *Remote) unlockDisk(ctx context.Context, dir disk.Dir, wanted *bool, deps Deps) (*[32]byte, error) {
	state, found, err := loadEncryption(dir)
	encrypt := found // so that a start without the config file decrypts nothing
	if wanted != nil {
		encrypt = *wanted
	}
	if err != nil || !found && !encrypt {
		return nil, err
	}
	if !found {
		state = encryptionState{Version: encryptionVersion, Salt: deps.RandomBytes("disk salt", 32), Converting: true}
	}
	secret, err := r.awaitKey(ctx, wire.DiskKeyRequest{Salt: state.Salt, Decrypting: !encrypt})
	if err != nil {
		return nil, err
	}
	if len(secret) != 32 || found && !bytes.Equal(state.Check, keyCheck(secret)) {
		return nil, fmt.Errorf("the hub's key does not fit %s: it was encrypted for another node or hub", dir.Path())
	}
	key := (*[32]byte)(secret)
	if state.Check = keyCheck(secret); !encrypt || state.Converting {
		deps.Log.Info("converting the journals and emptying the cache", "encrypt", encrypt)
		if err := convert(dir, state, key, encrypt); err != nil {
			return nil, fmt.Errorf("apply the change of spoke.encrypt; nothing is lost, and the next start continues: %w", err)
		}
	}
	if !encrypt {
		return nil, nil
	}
	return key, nil
}

// awaitKey asks the hub until it answers or ctx ends.
func (r *Remote) awaitKey(ctx context.Context, request wire.DiskKeyRequest) (key []byte, err error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, askKeyTimeout)
		r.cert.renewIfDue(attempt, r.client) // it may have expired while the node was off
		key, err = r.link.ask(attempt, func(ctx context.Context) ([]byte, error) { return r.client.DiskKey(ctx, request) })
		timedOut := attempt.Err() != nil
		cancel()
		switch code := fabric.CodeOf(err); {
		case err == nil:
			return key, nil
		case code == fabric.Denied:
			return nil, fmt.Errorf(
				"the hub refuses the key of this disk, so what it holds cannot be read. "+
					"Keep the data directory, which may have unpublished writes, "+
					"and check at the hub with 'spokefs spoke nodes' whether this node is revoked or only unknown: %w", err)
		case code != fabric.Unavailable && code != fabric.Unknown && !timedOut:
			return nil, err
		}
		if err := r.cert.lockedOut(); err != nil {
			return nil, err
		}
		if !retry.Sleep(ctx, askKeyEvery) {
			return nil, fmt.Errorf("wait for the key of the encrypted disk: %w", err)
		}
	}
}

// convert encrypts or decrypts the private files. After a crash it can be run again, in either direction.
func convert(dir disk.Dir, state encryptionState, key *[32]byte, encrypt bool) error {
	if !state.Converting { // from now on, a damaged header would pass for a file in the clear
		err := eachPrivateFile(dir, func(dir disk.Dir, name string) error {
			f, err := withKey(dir, key, false).Open(name, disk.ReadOnly)
			if err != nil {
				return err
			}
			return f.Close()
		})
		if err != nil {
			return err
		}
	}
	state.Converting = true
	if err := state.save(dir); err != nil {
		return err
	}
	if err := eachPrivateFile(dir, func(dir disk.Dir, name string) error { return disk.Convert(dir, name, *key, encrypt) }); err != nil {
		return err
	}
	if state.Converting = false; encrypt {
		return state.save(dir)
	}
	return errors.Join(dir.Remove(encryptionFile), dir.Sync())
}

// eachPrivateFile visits the private files of a data directory and of its attached hubs, and syncs their directories. It
// removes caches, which makes room for the conversion. Those on other disks empty themselves when they are opened.
func eachPrivateFile(data disk.Dir, visit func(dir disk.Dir, name string) error) error {
	var walk func(dir disk.Dir, at []string) error
	walk = func(dir disk.Dir, at []string) error {
		entries, err := dir.List()
		for _, e := range entries {
			if err != nil {
				break
			}
			here := append(slices.Clip(at), e.Name)
			if len(here) > 2 && here[0] == hubsDir { // an attached hub's directory has the same layout
				here = here[2:]
			}
			switch {
			case here[0] != hubsDir && !slices.Contains(privateNames, strings.TrimSuffix(here[0], ".rewrite")):
			case len(here) == 3 && here[0] == namespacesDir && e.Name == "cache":
				err = dir.RemoveAll(e.Name)
			case e.IsDir:
				var sub disk.Dir
				if sub, err = dir.Dir(e.Name); err == nil {
					err = walk(sub, here)
				}
			case !e.Plain || here[0] == hubsDir:
			case strings.HasSuffix(e.Name, ".rewrite"): // left by a crash
				err = dir.RemoveAll(e.Name)
			default:
				err = visit(dir, e.Name)
			}
		}
		if err != nil {
			return err
		}
		return dir.Sync()
	}
	return walk(data, nil)
}
