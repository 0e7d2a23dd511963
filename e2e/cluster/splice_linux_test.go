package cluster

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
)

// bytesCopied returns how much a process has read by system calls that copy.
func bytesCopied(t *testing.T, pid int) (n int) {
	counts, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	must(t, err)
	_, err = fmt.Sscanf(string(counts), "rchar: %d", &n)
	must(t, err)
	return n
}

func TestSplice(t *testing.T) {
	w := harness.Open(t, harness.Spec{NFS: true, S3: true})
	n, err := w.Join(t.Context(), "west", harness.Spec{NFS: true, S3: true, Config: "splice = true\ncache = \"64MiB\""})
	must(t, err)
	hub, west := dialS3(t, w, w.Hub), dialS3(t, w, n)
	put := func(name string, size int) []byte {
		data := make([]byte, size)
		rand.Read(data)
		must(t, hub.do(harness.FileOp{Kind: harness.Overwrite, Path: name, Data: data}).Err())
		return data
	}
	expect := func(t *testing.T, p protocol, name string, want []byte) {
		t.Helper()
		if r := p.do(harness.FileOp{Kind: harness.ReadFile, Path: name}); r.Err() != nil || !bytes.Equal(r.Data, want) {
			t.Fatalf("%T read %d bytes of %s, which are not the right ones: %v", p, len(r.Data), name, r.Err())
		}
	}
	large := put("large", 16<<20+1)
	expect(t, west, "large", large)

	t.Run("cached bytes are not copied", func(t *testing.T) {
		for _, p := range []protocol{west, dialNFS(t, n)} {
			before := bytesCopied(t, n.PID())
			expect(t, p, "large", large)
			if copied := bytesCopied(t, n.PID()) - before; copied > len(large)/4 {
				t.Errorf("%T: the spoke copied %d of %d bytes", p, copied, len(large))
			}
		}
	})

	t.Run("a paused client gets the bytes that were evicted meanwhile", func(t *testing.T) {
		paused, err := west.c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: new("large")})
		must(t, err)
		defer paused.Body.Close()
		for i := range 3 {
			name := fmt.Sprint("other", i)
			data := put(name, 32<<20)
			expect(t, west, name, data)
			expect(t, west, name, data)
		}
		if got, err := io.ReadAll(paused.Body); err != nil || !bytes.Equal(got, large) {
			t.Errorf("read %d bytes, which are not the right ones: %v", len(got), err)
		}
	})

	t.Run("reads show writes at another site", func(t *testing.T) { splicedReadsAreCoherent(t, dialNFS(t, w.Hub), west, dialNFS(t, n)) })
}

// splicedReadsAreCoherent overwrites a file of which every word names its version, while readers keep it cached.
func splicedReadsAreCoherent(t *testing.T, writer protocol, clients ...protocol) {
	var written atomic.Uint64
	write := func() error {
		data := bytes.Repeat(binary.LittleEndian.AppendUint64(nil, written.Load()+1), 40_000)
		defer written.Add(1)
		return writer.do(harness.FileOp{Kind: harness.Overwrite, Path: "versions", Data: data}).Err()
	}
	must(t, write())
	var readers []func() error
	for _, p := range clients {
		readers = append(readers, func() error {
			least := written.Load()
			r := p.do(harness.FileOp{Kind: harness.ReadFile, Path: "versions"})
			for word := r.Data; len(word) >= 8; word = word[8:] {
				if got := binary.LittleEndian.Uint64(word); got < least {
					return fmt.Errorf("%T read version %d after version %d was written", p, got, least)
				}
			}
			return r.Err()
		})
	}
	runRound(t, 30, []func() error{write}, readers)
}
