package node

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

// The suite e2e/protocols/transfer tests the protocols. This test lets the race detector see them.
func TestTransfersAtOnce(t *testing.T) {
	f := newFabric(t, 1, "[spoke]\ndata = '"+t.TempDir()+"'\nsftp.listen = '127.0.0.1:0'\nftp.listen = '127.0.0.1:0'\nhttp = {listen = '127.0.0.1:0', plaintext = true}\n")
	f.namespace("data")
	f.fileUser(admin.User{Name: "alice", UID: new(uint32(1001))})
	hub, at := f.hubs[0], map[string]string{}
	noError(t, hub.socket.SetAccess(t.Context(), admin.Access{Portal: "data", Path: "/", UID: 1001, Mode: 0o755}))
	for _, e := range hub.frontEnds.list() {
		at[e.Protocol] = e.Address
	}
	sftp := harness.DialSFTP(t, at["sftp"], "alice", filePassword)
	var all sync.WaitGroup
	for i, c := range []harness.Transfer{
		sftp, sftp, harness.DialFTP(t, at["ftp"], "alice", filePassword),
		harness.DialHTTP(t, at["http"], "alice", filePassword), harness.DialDAV(t, at["http"], "alice", filePassword),
	} {
		all.Go(func() {
			dir, content := fmt.Sprint("data/", i), make([]byte, 600_000)
			rand.Read(content)
			errs := []error{c.Mkdir(dir), c.Put(dir+"/old", content), c.Rename(dir+"/old", dir+"/new")}
			got, err := c.Get(dir + "/new")
			info, _ := c.Stat(dir + "/new")
			names, _ := c.List(dir)
			errs = append(errs, err, c.Remove(dir+"/new"), c.Remove(dir))
			if slices.ContainsFunc(errs, func(err error) bool { return err != nil }) || !bytes.Equal(got, content) || info.Size != 600_000 || !slices.Equal(names, []string{"new"}) {
				t.Errorf("%T: %v, %d bytes, %+v, %q", c, errs, len(got), info, names)
			}
		})
	}
	all.Wait()
	written := map[string]int64{}
	for _, c := range hub.monitor.meter.Counts() {
		if c.Writes() {
			written[c.Protocol] += c.Bytes
		}
	}
	if written["sftp"] != 1_200_000 || written["ftp"] != 600_000 || written["http"] != 1_200_000 {
		t.Errorf("counted: %v", written)
	}
	hub.stop() // it must not wait for the clients
	if _, err := sftp.List("/"); err == nil {
		t.Error("a session outlives the node")
	}
}

func TestBadTransferSettingsAreNamed(t *testing.T) {
	for setting, want := range map[string]string{
		"ftp.passive_ports = '60-50'":         "spoke.ftp.passive_ports",
		"ftp.passive_ports = '1-70000'":       "spoke.ftp.passive_ports",
		"ftp.public_address = 'ftp.example'":  "spoke.ftp.public_address",
		"ftp.cert_file = '/cert'":             "set both",
		"sftp.host_key_file = '/no/such/key'": "spoke.sftp.host_key_file",
		"sftp.max_connections = -1":           "spoke.sftp.max_connections",
		"http.idle_timeout = '1ms'":           "spoke.http.idle_timeout",
	} {
		if _, err := config.Parse("test", []byte("[spoke]\ndata = '/data'\n"+setting)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
