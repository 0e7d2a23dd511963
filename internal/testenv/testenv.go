// Package testenv divides the tests into quick ones and long ones. It also gives them directories for sockets,
// and waits for a process to get stuck in the kernel.
//
// A quick test needs only Go and takes a few seconds at most. Plain "go test" and "make test" run the quick tests.
// A long test takes longer, or needs root or other programs. It runs only when -run selects it, as in "make test-all".
package testenv

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// SkippedAsLong is the reason that a long test gives when it skips.
const SkippedAsLong = "long tests run only with -run or in 'make test-all'"

// Long marks a top-level test as long. It must be the test's first statement.
func Long(t *testing.T) {
	t.Helper()
	if !selected() {
		t.Skip(SkippedAsLong)
	}
}

// Suite is the part of testing.M that runs the tests.
type Suite interface{ Run() int }

// LongPackage marks all tests of a package as long. TestMain runs the result in place of m.
func LongPackage(m Suite) Suite { return longSuite{m} }

type longSuite struct{ all Suite }

// Run implements Suite.
func (s longSuite) Run() int {
	flag.Parse()
	if !selected() {
		fmt.Println(SkippedAsLong)
		return 0
	}
	return s.all.Run()
}

// selected reports whether the command line chooses tests or benchmarks by name.
func selected() bool {
	for _, name := range []string{"test.run", "test.bench", "test.list", "test.fuzz"} {
		if flag.Lookup(name).Value.String() != "" {
			return true
		}
	}
	return false
}

// SocketDir is t.TempDir with a path that is short enough for a node's sockets, whose paths may have 107 bytes.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := MakeSocketDir()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// MakeSocketDir is SocketDir for a caller that removes the directory itself.
func MakeSocketDir() (string, error) {
	parent := os.TempDir()
	if len(parent) > 32 {
		parent = "/tmp"
	}
	return os.MkdirTemp(parent, "test")
}
