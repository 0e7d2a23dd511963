package hubnode

import (
	"errors"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
)

// restart opens a hub again, which then has no pack in memory; the spokes come back in their order.
func (o *operated) restart() *operated {
	cfg := o.hub.cfg
	o.stop()
	next := operate(o.t, cfg)
	next.dir = o.dir
	return next
}

func (o *operated) overwrite(key string, body []byte) {
	must(o.t, errors.Join(o.hub.bucket.stored.Delete(o.t.Context(), key), o.hub.bucket.stored.Put(o.t.Context(), key, body)))
}

// One encrypted pack is gone and one is damaged. They are reported with their files, and healed once the
// spoke that has the content is back.
func TestScrubHealsFromASpoke(t *testing.T) {
	t.Setenv("MASTER", strings.Repeat("1", 64))
	o := operate(t, hubOn(t, "[hub.encryption]\nkey_env = \"MASTER\""))
	fs := o.cold()
	synced(t, fs, "gone", noise(1, 600_000))
	for key := range o.objects("main-") {
		must(t, o.hub.bucket.stored.Delete(t.Context(), key))
	}
	synced(t, fs, "damaged", noise(2, 600_000))
	for key, p := range o.objects("main-") {
		p[100] ^= 1
		o.overwrite(key, p)
	}
	synced(t, fs, "whole", noise(3, 100_000))

	o = o.restart()
	if v, err := o.admin.Verify(t.Context(), admin.ScrubStep{Namespace: "main"}); err != nil || len(v.Bad) < 2 {
		t.Fatalf("%+v: %v", v, err)
	}
	if left, err := o.admin.Heal(t.Context(), "main"); err != nil || left.Blobs == 0 || strings.Join(left.Files, " ") != "/damaged /gone" {
		t.Fatalf("without a spoke %+v is left: %v", left, err)
	}
	o.cold() // the writer, with its cache
	eventually(t, "all is healed", func() bool {
		left, err := o.admin.Heal(t.Context(), "main")
		must(t, err)
		return left.Blobs == 0
	})

	cfg := o.hub.cfg
	o.stop()
	o = operate(t, cfg)
	fs = o.cold()
	has(t, fs, "gone", noise(1, 600_000))
	has(t, fs, "damaged", noise(2, 600_000))
}
