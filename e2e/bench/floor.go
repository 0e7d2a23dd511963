package bench

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/s3"
)

// floor saves a checkpoint with only the work that no spoke and hub could leave out: it cuts, hashes at both ends, encrypts
// and decrypts, and puts packs into MinIO. It has no mount, journal, cache, link or index. Its CPU time counts as the spoke's.
// With staged, each byte is also written to a file once and sent through a socket, as in any design with a local copy and a hub.
func (t *transfers) floor(ctx context.Context, files []payload, staged bool) (m metered, err error) {
	bucket, err := s3.New(ctx, s3.Config{Endpoint: t.store.Endpoint, Bucket: "plain", AccessKey: peerCred, Secret: peerCred})
	if err != nil {
		return m, err
	}
	var packs [][]byte
	for _, f := range files {
		packs = slices.AppendSeq(packs, slices.Chunk(f.bytes, 16<<20))
	}
	dir, err := os.MkdirTemp(t.dir, "floor")
	if err != nil {
		return m, err
	}
	defer os.RemoveAll(dir)
	syscall.Sync()
	if err := t.touchMemory(); err != nil {
		return m, err
	}
	began, cpu := time.Now(), ownCPU()
	err = each(ctx, 4*len(files), len(packs), func(ctx context.Context, _, i int) error {
		if staged {
			if err := errors.Join(os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), packs[i], 0o600), sendToSelf(packs[i])); err != nil {
				return err
			}
		}
		if err := computeOnPack(packs[i]); err != nil {
			return err
		}
		return bucket.Put(ctx, fmt.Sprint(files[0].path, "-", i), packs[i])
	})
	m.pass = pass{files: len(files), bytes: bytesOf(filesOf(files)), seconds: time.Since(began).Seconds()}
	m.spoke = (ownCPU() - cpu).Seconds() / (float64(m.bytes) / 1e9)
	return m, err
}

// sendToSelf sends data over the loopback, and drops it.
func sendToSelf(data []byte) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer listener.Close()
	out, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return err
	}
	go func() {
		defer out.Close()
		out.Write(data) // a failure shows at the other end
	}()
	in, err := listener.Accept()
	if err != nil {
		return err
	}
	defer in.Close()
	buf := make([]byte, 256<<10)
	for part := range slices.Chunk(data, len(buf)) {
		if _, err := io.ReadFull(in, buf[:len(part)]); err != nil {
			return err
		}
	}
	return nil
}

var floorHasher = chunk.New([32]byte{})

func computeOnPack(rest []byte) error {
	block, err := aes.NewCipher(make([]byte, 16))
	if err != nil {
		return err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return err
	}
	nonce := make([]byte, gcm.NonceSize())
	buf := make([]byte, 0, int(chunk.Default().Max)+gcm.Overhead())
	for cutter := floorHasher.Cutter(chunk.Default()); len(rest) > 0; {
		n, _ := cutter.Next(rest)
		ref := floorHasher.Chunk(rest[:n])
		received, err := gcm.Open(buf, nonce, gcm.Seal(buf, nonce, rest[:n], nil), nil)
		if err != nil || floorHasher.Chunk(received) != ref {
			return fmt.Errorf("a chunk has changed: %v", err)
		}
		rest = rest[n:]
	}
	return nil
}

func ownCPU() time.Duration {
	var used syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &used) // fails only for a wrong argument
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
