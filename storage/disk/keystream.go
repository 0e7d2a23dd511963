package disk

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// The header of an encrypted file is the magic with the version, a salt, and a check of the key and the salt.
const (
	encryptedMagic = "SKFSENC\x01"
	saltLen        = 32
	checkLen       = 16
	headerLen      = len(encryptedMagic) + saltLen + checkLen
	// dataStart keeps the content aligned with the disk's blocks, so that holes can be punched.
	dataStart = 4096
)

var errNoHeader = fmt.Errorf("%w: it has no header", ErrNotEncrypted)

// keyStream is the AES-256-CTR stream of one version of a file. The nil stream stands for a file in the clear.
type keyStream struct {
	header [headerLen]byte
	block  cipher.Block
}

func newKeyStream(key [32]byte) *keyStream {
	salt := make([]byte, saltLen)
	rand.Read(salt)
	return deriveKeyStream(key, salt)
}

func deriveKeyStream(key [32]byte, salt []byte) *keyStream {
	derived, _ := hkdf.Key(sha256.New, key[:], salt, "spokefs file 1", 32+checkLen) // only other lengths can fail
	k := &keyStream{}
	k.block, _ = aes.NewCipher(derived[:32])
	copy(k.header[:], encryptedMagic+string(salt)+string(derived[32:]))
	return k
}

// readHeader returns a file's key stream, or nil if the file is empty or a crash has interrupted the write of its header.
func readHeader(f File, key [32]byte) (*keyStream, error) {
	var p [headerLen + 1]byte
	n, err := f.ReadAt(p[:], 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	magic := string(p[:min(n, len(encryptedMagic))])
	switch {
	case n <= headerLen && (magic == encryptedMagic[:len(magic)] || allZero(p[:n])):
		return nil, nil
	case magic != encryptedMagic:
		return nil, errNoHeader
	}
	k := deriveKeyStream(key, p[len(magic):][:saltLen])
	if !bytes.Equal(k.header[:], p[:headerLen]) {
		return nil, ErrNotEncrypted
	}
	return k, nil
}

func allZero(p []byte) bool {
	for _, b := range p {
		if b != 0 {
			return false
		}
	}
	return true
}

// at returns the stream from an offset of the content on.
func (k *keyStream) at(off int64) cipher.Stream {
	var counter [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(off/aes.BlockSize))
	s := cipher.NewCTR(k.block, counter[:])
	if skip := counter[:off%aes.BlockSize]; len(skip) > 0 {
		s.XORKeyStream(skip, skip)
	}
	return s
}

// minHole is the least number of zeros that are taken for a hole, and not for ciphertext.
const minHole = 16

// decrypt decrypts bytes that were read from an offset of the content. It leaves sectors of zeros as they are.
func (k *keyStream) decrypt(p []byte, off int64) {
	start := 0 // of what is not decrypted yet
	for i := 0; i < len(p); {
		n := min(sector-int((off+int64(i))%sector), len(p)-i)
		if n >= minHole && allZero(p[i:i+n]) {
			k.xor(p[start:i], off+int64(start))
			start = i + n
		}
		i += n
	}
	k.xor(p[start:], off+int64(start))
}

func (k *keyStream) xor(p []byte, off int64) {
	if len(p) > 0 {
		k.at(off).XORKeyStream(p, p)
	}
}

func (k *keyStream) readAt(f File, p []byte, off int64) (int, error) {
	if k == nil {
		return f.ReadAt(p, off)
	}
	n, err := f.ReadAt(p, dataStart+off)
	k.decrypt(p[:n], off)
	return n, err
}

// cipherBuffers hold ciphertext on its way to the kernel. They fit into a core's cache.
var cipherBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

func (k *keyStream) writeAt(f File, p []byte, off int64) (done int, err error) {
	if k == nil {
		return f.WriteAt(p, off)
	}
	buf := cipherBuffers.Get().(*[256 << 10]byte)
	defer cipherBuffers.Put(buf)
	for s := k.at(off); done < len(p) && err == nil; {
		n := min(len(p)-done, len(buf))
		s.XORKeyStream(buf[:n], p[done:done+n])
		n, err = f.WriteAt(buf[:n], dataStart+off+int64(done))
		done += n
	}
	return done, err
}

// writeHeader begins an empty file. If durable, no content can reach the disk without the header, so that content
// without one is known to be damage.
func (k *keyStream) writeHeader(f File, durable bool) error {
	_, err := f.WriteAt(k.header[:], 0)
	if err == nil && durable {
		err = f.Sync()
	}
	return err
}

// copyFile writes size bytes of content to a new file under another key stream, and returns that file open.
func copyFile(dir Dir, name string, src File, from, to *keyStream, size int64, durable bool) (File, error) {
	if err := dir.RemoveAll(name); err != nil {
		return nil, err
	}
	dst, err := dir.Open(name, CreateNew)
	if err != nil {
		return nil, err
	}
	if to != nil {
		err = to.writeHeader(dst, false)
	}
	buf := make([]byte, min(size, 1<<20))
	for off := int64(0); off < size && err == nil; off += int64(len(buf)) {
		piece := buf[:min(int64(len(buf)), size-off)]
		if _, err = from.readAt(src, piece, off); err == nil {
			_, err = to.writeAt(dst, piece, off)
		}
	}
	if err == nil && durable {
		err = dst.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, dst.Close(), dir.Remove(name))
	}
	return dst, nil
}
