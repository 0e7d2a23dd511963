package restore

import (
	"bytes"
	"errors"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAccessChangeGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/access-v1.golden")
	must(t, err)
	b := &mem.Bucket{}
	must(t, b.Put(t.Context(), "backup/access/20260102T030405.000Z-ABC", golden))
	got, err := ChangesSince(t.Context(), b, time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))
	want := &system.Spoke{Name: "west", Grants: []system.Grant{{Namespace: "main", ReadOnly: true}}}
	if err != nil || len(got.commands) != 1 || !reflect.DeepEqual(got.commands[0].SetSpoke, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestCloseTreeGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/setting-v2.golden")
	must(t, err)
	want := settingChange{At: 1767323045000000000, Namespace: 77, Ino: 5, CloseTree: true}
	if got := want.encode(); !bytes.Equal(got, golden) {
		t.Errorf("got %s", got)
	}
}

func TestRemovedSnapshotGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/setting-v3.golden")
	must(t, err)
	want := settingChange{At: 1767323045000000000, Namespace: 77, Ino: fabric.Ino(5).In(1), SnapshotTaken: 1767000000000000000}
	if got := want.encode(); !bytes.Equal(got, golden) {
		t.Errorf("got %s", got)
	}
}

func TestSettingChangeGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/setting-v1.golden")
	must(t, err)
	want := settingChange{At: 1767323045000000000, Namespace: 77, Ino: 1, Name: settingXattrs + "policy.data", Value: []byte("text")}
	if got := want.encode(); !bytes.Equal(got, golden) {
		t.Errorf("got %s", got)
	}
	for text, problem := range map[string]error{
		string(golden): nil,
		string(bytes.Replace(golden, []byte(`"77"`), []byte(`"78"`), 1)): storage.ErrCorrupt,
		`{"version":4}`: fabric.Unsupported,
	} {
		b := &mem.Bucket{}
		must(t, b.Put(t.Context(), "backup/settings/20260102T030405.000Z-ABC", []byte(text)))
		got, err := settingChangesSince(t.Context(), b, time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC))
		if !errors.Is(err, problem) || err == nil && (len(got) != 1 || !bytes.Equal(got[0].encode(), golden)) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
}
