package setup

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestJoinWritesEncrypt(t *testing.T) {
	o := SpokeOptions{Data: "/data", NFS: "127.0.0.1:2049", Encrypt: true}
	cfg, err := config.Parse("test", []byte(o.text(nil)))
	if err != nil || cfg.Spoke.Encrypt == nil || !*cfg.Spoke.Encrypt {
		t.Errorf("%v in\n%s", err, o.text(nil))
	}
}
