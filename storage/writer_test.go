package storage

import "testing"

func TestAPacksKeyNamesItsSpoke(t *testing.T) {
	const start = "by_x-by_y/0a/01ARZ3NDEKTSV4RRFFQ69G5FAV-"
	for key, want := range map[string]string{start + SpokeAsWriter("eu-west-1"): "eu-west-1", start + "00ff00ff00ff00ff": "", "": ""} {
		if got := SpokeOfPack(key); got != want {
			t.Errorf("%q names %q, want %q", key, got, want)
		}
	}
}
