package setup

import "testing"

func TestTheCacheFollowsTheDisk(t *testing.T) {
	for room, want := range map[int64]string{0: "", 10 << 30: "", 500e9: "465GiB", 30e12: "4TiB"} {
		if got := cacheSetting(room); got != want {
			t.Errorf("%q for %d bytes, want %q", got, room, want)
		}
	}
	if freeSpace(t.TempDir()+"/not/yet") <= 0 {
		t.Error("a directory that does not exist yet has no room")
	}
}
