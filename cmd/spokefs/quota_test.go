package main

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestQuotaSetKeepsTheLimitsOfARenamedDirectory(t *testing.T) {
	sh := newShellAtHub(t)
	sh.run("mkdir data:/q")
	sh.run("quota set data:/q --bytes 1GiB")
	hub := admin.Dial(sh.dir + "/hub/admin.sock")
	must(t, hub.Rename(t.Context(), admin.Renaming{Portal: "data", Path: "/q", To: "/q2"}))
	sh.run("quota set data:/q2 --files 7")
	all, err := hub.Quotas(t.Context(), "data")
	if err != nil || len(all) != 1 || all[0].Path != "/q2" || all[0].Bytes != 1<<30 || all[0].Inodes != 7 {
		t.Errorf("got %+v, %v", all, err)
	}
}
