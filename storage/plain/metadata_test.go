package plain

import (
	"math"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestAttributesComeBack(t *testing.T) {
	const all = fabric.SetMode | fabric.SetUID | fabric.SetGID | fabric.SetMtime | fabric.SetAtime
	for _, kind := range []string{"s3", "gcs", "azure"} {
		for _, at := range []fabric.Time{0, -1, -1500000000, 1767323045999999999, math.MaxInt64, math.MinInt64} {
			got, link := Decode(Encode(kind, &fabric.Attr{Type: fabric.TypeDir, Mode: 0o3770, UID: 1, GID: 1 << 31, Mtime: at, Atime: at}))
			if link || got != (fabric.SetAttr{Set: all, Mode: 0o3770, UID: 1, GID: 1 << 31, Mtime: at, Atime: at}) {
				t.Errorf("%s at %d: %+v", kind, at, got)
			}
		}
	}
}

func TestMetadataOfOtherPrograms(t *testing.T) {
	for _, m := range []map[string]string{{"mode": "100600"}, {"mode": "33152"}, {"mode": "0600"}, {googleMode: "600"}} {
		if got, _ := Decode(m); got != (fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600}) {
			t.Errorf("%v: %+v", m, got)
		}
	}
	junk := map[string]string{"mode": "fast", "uid": "-1", "gid": "4294967295", "mtime": "5m", "atime": "9999-01-01T00:00:00Z"}
	if got, _ := Decode(junk); got != (fabric.SetAttr{}) {
		t.Errorf("%+v", got)
	}
}
