package machine

import (
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// memory returns the bytes of memory that this process aims to stay within, or 0 if that is not known.
func memory() int64 { return withinRequest(os.Getenv("SPOKEFS_MEMORY_REQUEST"), memoryLimit()) }

// memoryLimit returns the bytes of memory beyond which the kernel would end this process, or 0 if that is not known.
func memoryLimit() int64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return withinCgroup(os.DirFS("/"), int64(info.Totalram)*int64(info.Unit))
}

// withinRequest lowers bytes to a pod's request, which the chart passes if the pod has no limit. Kubernetes first evicts
// the pods that use more than they have requested.
func withinRequest(request string, bytes int64) int64 {
	requested, err := strconv.ParseInt(request, 10, 64)
	if err != nil || requested <= 0 {
		return bytes
	}
	return min(bytes, requested)
}

// withinCgroup lowers bytes to the limits of this process's control group and of those above it.
func withinCgroup(root fs.FS, bytes int64) int64 {
	limits := []string{"sys/fs/cgroup/memory/memory.limit_in_bytes"} // a container's, with cgroup version 1
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		group, ok := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for ; ok; group = path.Dir(group) {
			limits = append(limits, path.Join("sys/fs/cgroup", group, "memory.max"), path.Join("sys/fs/cgroup", group, "memory.high"))
			ok = group != path.Dir(group)
		}
	}
	for _, name := range limits {
		text, _ := fs.ReadFile(root, name)
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 {
			bytes = min(bytes, limit)
		}
	}
	return bytes
}
