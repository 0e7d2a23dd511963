package plain

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Names of metadata that is not an attribute of the file. Azure allows no hyphen in them.
const (
	StampName = "spokefs"   // says which export wrote the object, and from which version of the file
	MD5Name   = "md5chksum" // where rclone looks if the ETag is not an MD5
)

// The names that Google's tools use.
const (
	googleMode  = "goog-reserved-posix-mode"
	googleUID   = "goog-reserved-posix-uid"
	googleGID   = "goog-reserved-posix-gid"
	googleMtime = "goog-reserved-file-mtime"
)

// The file types in st_mode.
const (
	modeDir  = 0o040000
	modeFile = 0o100000
	modeLink = 0o120000
)

var typeBits = map[fabric.Type]uint16{fabric.TypeDir: modeDir, fabric.TypeFile: modeFile, fabric.TypeSymlink: modeLink}

// Encode returns a file's attributes as metadata for a kind of storage.Location.
func Encode(kind string, a *fabric.Attr) map[string]string {
	mtime := time.Unix(0, int64(a.Mtime)).UTC()
	m := map[string]string{
		"mode":  fmt.Sprintf("%#o", typeBits[a.Type]|a.Mode),
		"uid":   fmt.Sprint(a.UID),
		"gid":   fmt.Sprint(a.GID),
		"mtime": mtime.Format(time.RFC3339Nano),
		"atime": time.Unix(0, int64(a.Atime)).UTC().Format(time.RFC3339Nano),
	}
	switch kind {
	case "s3":
		m["mtime"] = seconds(a.Mtime)
	case "gcs":
		m[googleMode] = fmt.Sprintf("%03o", a.Mode&fabric.ModePerm)
		m[googleUID] = m["uid"]
		m[googleGID] = m["gid"]
		m[googleMtime] = fmt.Sprint(mtime.Unix())
	}
	return m
}

// seconds formats a time as a decimal number, without the rounding of a float.
func seconds(t fabric.Time) string {
	sign, ns := "", uint64(t)
	if t < 0 {
		sign, ns = "-", -ns
	}
	return fmt.Sprintf("%s%d.%09d", sign, ns/1e9, ns%1e9)
}

// Decode returns the attributes that metadata gives, and whether the object stands for a symbolic link. It ignores
// malformed values, since any program may have used these names.
func Decode(m map[string]string) (a fabric.SetAttr, link bool) {
	if mode, ok := parseMode(cmp.Or(m["mode"], m[googleMode])); ok {
		a.Set |= fabric.SetMode
		a.Mode = mode & fabric.ModeAll
		link = mode&^fabric.ModeAll == modeLink
	}
	var ok bool
	if a.UID, ok = parseID(cmp.Or(m["uid"], m[googleUID])); ok {
		a.Set |= fabric.SetUID
	}
	if a.GID, ok = parseID(cmp.Or(m["gid"], m[googleGID])); ok {
		a.Set |= fabric.SetGID
	}
	if a.Mtime, ok = parseTime(cmp.Or(m["mtime"], m[googleMtime])); ok {
		a.Set |= fabric.SetMtime
	}
	if a.Atime, ok = parseTime(m["atime"]); ok {
		a.Set |= fabric.SetAtime
	}
	return a, link
}

// parseMode accepts an octal mode, and a decimal one that includes a file type.
func parseMode(s string) (uint16, bool) {
	for _, base := range []int{8, 10} {
		n, err := strconv.ParseUint(s, base, 16)
		kind := uint16(n) &^ fabric.ModeAll
		if err == nil && (kind == modeDir || kind == modeFile || kind == modeLink || kind == 0 && base == 8) {
			return uint16(n), true
		}
	}
	return 0, false
}

func parseID(s string) (uint32, bool) {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil || n == math.MaxUint32 {
		return 0, false
	}
	return uint32(n), true
}

// parseTime accepts RFC 3339, and seconds since 1970.
func parseTime(s string) (fabric.Time, bool) {
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil && time.Unix(0, t.UnixNano()).Equal(t) {
		return fabric.Time(t.UnixNano()), true
	}
	if _, err := strconv.ParseFloat(s, 64); err != nil {
		return 0, false
	}
	d, err := time.ParseDuration(s + "s")
	return fabric.Time(d), err == nil
}
