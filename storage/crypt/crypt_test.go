package crypt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/storagetest"
)

// masters has a key for each digit.
func masters(digits string) MasterKeys {
	return func() (text string, _ error) {
		for _, d := range digits {
			text += strings.Repeat(string(d), 64) + "\n"
		}
		return text, nil
	}
}

func text(n int) []byte { return bytes.Repeat([]byte("top secret!"), n/11+1)[:n] }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func whole(t testing.TB, b storage.Bucket, key string) []byte {
	t.Helper()
	size, err := b.Size(t.Context(), key)
	check(t, err)
	p := make([]byte, size)
	check(t, b.Get(t.Context(), key, 0, p))
	return p
}

func replace(t testing.TB, b storage.Bucket, key string, body []byte) {
	check(t, errors.Join(b.Delete(t.Context(), key), b.Put(t.Context(), key, body)))
}

// plainSizes lists the sizes that the suite expects.
type plainSizes struct{ *Bucket }

func (b plainSizes) List(ctx context.Context, start, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		for o := range b.Bucket.List(ctx, start, after) {
			if size, err := b.Size(ctx, o.Key); !yield(storage.Object{Key: o.Key, Size: size}, err) {
				return
			}
		}
	}
}

func TestBucket(t *testing.T) {
	storagetest.Bucket(t, func(*testing.T) storage.Bucket { return plainSizes{New(&mem.Bucket{}, masters("1"))} })
}

// watched notes the lengths of GETs, and fails the nth change from now.
type watched struct {
	mem.Bucket
	gets []int
	fail int
}

func (w *watched) Get(ctx context.Context, key string, off int64, p []byte) error {
	w.gets = append(w.gets, len(p))
	return w.Bucket.Get(ctx, key, off, p)
}

func (w *watched) Put(ctx context.Context, key string, body []byte) error {
	if w.fail--; w.fail == 0 {
		return storage.ErrUnavailable
	}
	return w.Bucket.Put(ctx, key, body)
}

func (w *watched) Delete(ctx context.Context, key string) error {
	if w.fail--; w.fail == 0 {
		return storage.ErrUnavailable
	}
	return w.Bucket.Delete(ctx, key)
}

func TestARangeIsOneRangedGet(t *testing.T) {
	edges := []int{0, 1, payloadLen - 1, payloadLen, payloadLen + 1, 5 * payloadLen, 9*payloadLen + 7}
	for i, size := range edges {
		stored, body := &watched{}, text(size)
		b := New(stored, masters("1"))
		check(t, b.Put(t.Context(), "a/x", body))
		if !bytes.Equal(whole(t, b, "a/x"), body) || bytes.Contains(whole(t, stored, "a/x"), text(11)) {
			t.Fatalf("%d bytes are lost, or stored in clear", size)
		}
		for j, from := range edges[:i] {
			for _, to := range edges[j+1 : i+1] {
				p := make([]byte, to-from)
				stored.gets = nil
				check(t, b.Get(t.Context(), "a/x", int64(from), p))
				if !bytes.Equal(p, body[from:to]) || len(stored.gets) != 1 || stored.gets[0] > (len(p)/payloadLen+2)*segmentLen {
					t.Errorf("%d to %d of %d: wrong bytes, or GETs of %v", from, to, size, stored.gets)
				}
			}
		}
	}
}

func TestTamperingIsSeen(t *testing.T) {
	stored, body := &mem.Bucket{}, text(3*payloadLen)
	b := New(stored, masters("1"))
	for _, key := range []string{"a/x", "a/y", "b/x"} {
		check(t, b.Put(t.Context(), key, body))
	}
	good := whole(t, stored, "a/x")
	read := func(what string, object []byte) []byte {
		replace(t, stored, "a/x", object)
		p := make([]byte, len(body))
		if err := b.Get(t.Context(), "a/x", 0, p); !errors.Is(err, storage.ErrCorrupt) {
			t.Errorf("%s: %v", what, err)
		}
		return p
	}
	read("another object", whole(t, stored, "a/y"))
	read("another scope's", whole(t, stored, "b/x"))
	read("in another order", slices.Concat(good[segmentLen:], good[:segmentLen]))
	read("cut", good[:2*segmentLen])
	read("plain text", text(len(good)))
	for _, at := range []int{0, 3, 4, 11, 12, 19, 20, 32, segmentLen - 1} {
		bad := bytes.Clone(good)
		bad[at] ^= 1
		if p := read("a bit", bad); !bytes.Equal(p[payloadLen:], body[payloadLen:]) {
			t.Errorf("a bit at %d costs more than its segment", at)
		}
	}
}

func TestRotationReachesOtherProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &mem.Bucket{}
		here, there := New(stored, masters("1")), New(stored, masters("1"))
		check(t, there.Put(t.Context(), "a/old", text(9)))
		check(t, here.Rotate(t.Context(), "a"))
		check(t, here.Put(t.Context(), "a/here", text(9)))
		check(t, here.Put(t.Context(), "b/other", text(9)))
		time.Sleep(Refresh)
		check(t, there.Put(t.Context(), "a/there", text(9)))
		for key, want := range map[string]uint64{"a/old": 1, "a/here": 2, "a/there": 2, "b/other": 1} {
			if got := segment(whole(t, stored, key)).keyID() >> 32; got != want || !bytes.Equal(whole(t, there, key), text(9)) {
				t.Errorf("%s is under version %d, want %d; or unreadable", key, got, want)
			}
		}
	})
}

func TestRewrapMayStopAnywhere(t *testing.T) {
	for fail := 1; fail <= 4; fail++ {
		stored := &watched{}
		old := New(stored, masters("1"))
		check(t, errors.Join(old.Put(t.Context(), "a/x", text(9)), old.Put(t.Context(), "b/x", text(9))))
		stored.fail = fail
		if err := New(stored, masters("21")).Rewrap(t.Context()); !errors.Is(err, storage.ErrUnavailable) {
			t.Fatalf("change %d failed: %v", fail, err)
		}
		check(t, New(stored, masters("21")).Rewrap(t.Context()))
		for _, key := range []string{"a/x", "b/x"} {
			whole(t, New(stored, masters("2")), key)
			for _, wrong := range []string{"1", "", "x"} {
				if _, err := New(stored, masters(wrong)).Size(t.Context(), key); !errors.Is(err, storage.ErrDenied) {
					t.Errorf("%s with master key %q: %v", key, wrong, err)
				}
			}
		}
	}
}

// Nonces are random, so the golden bucket is read and not compared.
func TestGolden(t *testing.T) {
	const name = "testdata/bucket-v1.json"
	objects, stored := map[string][]byte{}, &mem.Bucket{}
	if os.Getenv("REWRITE") != "" {
		check(t, New(stored, masters("1")).Put(t.Context(), "a/x", text(payloadLen+1)))
		for o := range stored.List(t.Context(), "", "") {
			objects[o.Key] = whole(t, stored, o.Key)
		}
		check(t, os.WriteFile(name, must(json.MarshalIndent(objects, "", " ")), 0o644))
	}
	p, err := os.ReadFile(name)
	check(t, errors.Join(err, json.Unmarshal(p, &objects)))
	for key, body := range objects {
		replace(t, stored, key, body)
	}
	if !bytes.Equal(whole(t, New(stored, masters("1")), "a/x"), text(payloadLen+1)) {
		t.Error("other bytes; a changed format needs a new version")
	}
}

// Whatever is laid over an object, a read gives its bytes or ErrCorrupt.
func FuzzGet(f *testing.F) {
	stored, body := &mem.Bucket{}, text(payloadLen+100)
	b := New(stored, masters("1"))
	check(f, b.Put(f.Context(), "a/x", body))
	good := whole(f, stored, "a/x")
	f.Add(uint16(0), []byte(magic))
	f.Add(uint16(segmentLen+12), []byte{255})
	f.Fuzz(func(t *testing.T, at uint16, patch []byte) {
		bad, p := bytes.Clone(good), make([]byte, len(body))
		copy(bad[int(at)%len(bad):], patch)
		replace(t, stored, "a/x", bad)
		if err := b.Get(t.Context(), "a/x", 0, p); !errors.Is(err, storage.ErrCorrupt) && !bytes.Equal(p, body) {
			t.Fatal(err)
		}
	})
}
