package cluster

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/prefetch"
)

// The kernel's NFS client reads a large file and two shuffled epochs of a data set from a cold spoke that prefetches.
func TestKernelNFSReadsADataSet(t *testing.T) {
	needsFUSE(t)
	if err := harness.Available(); err != nil {
		harness.Lacking(t, err)
	}
	w := harness.Open(t, harness.Spec{})
	home := filepath.Join(w.Dir, "mnt")
	must(t, w.Hub.Mount(t.Context(), home))
	must(t, os.Mkdir(filepath.Join(home, "set"), 0o755))
	random := rand.NewChaCha8([32]byte{1})
	add := func(sums *bytes.Buffer, path string, size int) {
		p := make([]byte, size)
		random.Read(p)
		must(t, os.WriteFile(filepath.Join(home, path), p, 0o644))
		fmt.Fprintf(sums, "%x  %s\n", sha256.Sum256(p), path)
	}
	const samples = 300
	var large, set bytes.Buffer
	add(&large, "large", 32<<20+123)
	for i := range samples {
		add(&set, fmt.Sprintf("set/%04d.bin", i), 1+i*997%120_000)
	}
	spoke, err := w.Join(t.Context(), "far", harness.Spec{NFS: true, Wan: wan})
	must(t, err)

	out, err := harness.KernelNFS{NFS: port(t, spoke)}.Run(t.Context(), fmt.Sprintf(`set -euo pipefail
		echo -n '%s' >large.sums; echo -n '%s' >set.sums
		mkdir m; mount.nfs $SERVER:/main m -o vers=3,proto=tcp,nolock,port=$PORT,mountport=$PORT
		cd m; ls set >/dev/null
		for epoch in 1 2; do
			seq $epoch 9999 | gzip -n >../random$epoch
			shuf --random-source=../random$epoch ../set.sums | sha256sum -c
			sha256sum -c ../large.sums
			echo 3 >/proc/sys/vm/drop_caches
		done
		cd /; umount.nfs /tmp/m`, &large, &set))
	if good := strings.Count(out, ": OK\n"); err != nil || good != 2*(samples+1) {
		t.Errorf("%d files were read correctly: %v\n%s", good, err, out)
	}
	reports, err := spoke.Admin.Jobs(t.Context())
	must(t, err)
	if len(reports) != 1 || !slices.ContainsFunc(reports[0].Jobs, func(j prefetch.Job) bool { return j.Root != 0 && j.Opens > 0 }) {
		t.Errorf("the prefetch cache did not see the data set: %+v", reports)
	}
}
