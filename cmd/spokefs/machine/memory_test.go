package machine

import (
	"testing"
	"testing/fstest"
)

func TestMemoryIsTheLowestLimit(t *testing.T) {
	const groups, top = "proc/self/cgroup", "sys/fs/cgroup/"
	for want, files := range map[int64]map[string]string{
		1000: {groups: "0::/a\n", top + "a/memory.max": "max\n"},
		100:  {groups: "0::/\n", top + "memory.max": "100\n"},
		200:  {groups: "0::/a/b\n", top + "a/memory.max": "200\n", top + "a/b/memory.max": "5000\n"},
		250:  {groups: "0::/a\n", top + "a/memory.max": "500\n", top + "a/memory.high": "250\n"},
		300:  {groups: "4:memory:/docker/x\n", top + "memory/memory.limit_in_bytes": "300\n"},
	} {
		root := fstest.MapFS{}
		for name, text := range files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := withinCgroup(root, 1000); got != want {
			t.Errorf("%v: %d, want %d", files, got, want)
		}
	}
	if memory() <= 0 {
		t.Error("this machine has no memory")
	}
}

func TestMemoryFollowsAPodsRequest(t *testing.T) {
	t.Setenv("SPOKEFS_MEMORY_REQUEST", "")
	all := memory()
	for request, want := range map[string]int64{"1048576": 1 << 20, "0": all, "-1": all, "much": all, "9000000000000000000": all} {
		t.Setenv("SPOKEFS_MEMORY_REQUEST", request)
		if got := memory(); got != want {
			t.Errorf("with the request %q: %d, want %d", request, got, want)
		}
	}
}
