package spokenode

import (
	"bytes"
	"errors"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

var (
	diskKey   = &[32]byte{1, 2, 3}
	diskState = encryptionState{Version: encryptionVersion, Salt: bytes.Repeat([]byte{7}, 32), Check: keyCheck(diskKey[:]), Converting: true}
	// diskFiles says which files of a data directory are private.
	diskFiles = map[string]bool{
		"identity.pem": false, "hubs/eu/identity.pem": false, "warm.json": true, "namespaces/cache/journal/OWNER": true,
		"journal-copies/ab/journal/1.journal": true, "hubs/eu/namespaces/data/prefetch": true,
	}
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func parentOf(t *testing.T, dir disk.Dir, file string) (_ disk.Dir, name string) {
	parts := strings.Split(file, "/")
	for _, part := range parts[:len(parts)-1] {
		var err error
		dir, err = dir.Dir(part)
		check(t, err)
	}
	return dir, path.Base(file)
}

func fill(t *testing.T, data disk.Dir) {
	for file := range diskFiles {
		dir, name := parentOf(t, data, file)
		check(t, disk.WriteFile(dir, name, []byte(file)))
	}
}

// Wherever the power is lost while encryption is turned on and off, the next start can do either, and finds all files.
func TestConversionSurvivesPowerLoss(t *testing.T) {
	var losses []*disk.Mem
	data := storagetest.Cuts(1, []int{40, 60}, func(left *disk.Mem) { losses = append(losses, left) })
	fill(t, data)
	losses = nil
	check(t, convert(data, diskState, diskKey, true))
	state, _, err := loadEncryption(data)
	check(t, errors.Join(err, convert(data, state, diskKey, false)))
	for i, left := range losses {
		encrypt := i%2 == 0
		state, found, err := loadEncryption(left)
		if check(t, err); !found {
			state = diskState
		}
		if encrypt && state.Converting || !encrypt && found {
			check(t, convert(left, state, diskKey, encrypt))
		}
		for file, private := range diskFiles {
			dir, name := parentOf(t, left, file)
			if private && encrypt {
				dir = withKey(dir, diskKey, false)
			}
			if got, err := disk.ReadFile(dir, name); string(got) != file {
				t.Fatalf("after loss %d of %d, %s has %.60q: %v", i, len(losses), file, got, err)
			}
		}
	}
}

func TestDamagedFileIsNotTakenForDecrypted(t *testing.T) {
	data := disk.NewMem()
	fill(t, data)
	check(t, convert(data, diskState, diskKey, true))
	check(t, disk.WriteFile(data, "warm.json", make([]byte, 5000)))
	state, _, err := loadEncryption(data)
	if check(t, err); !errors.Is(convert(data, state, diskKey, false), disk.ErrNotEncrypted) {
		t.Error("it was converted")
	}
}

func TestEncryptionStateGolden(t *testing.T) {
	data := disk.NewMem()
	check(t, diskState.save(data))
	got, err := disk.ReadFile(data, encryptionFile)
	check(t, err)
	if want, err := os.ReadFile("testdata/encryption-v1.golden"); !bytes.Equal(got, want) {
		t.Errorf("the format has changed (%v): %s", err, got)
	}
}
