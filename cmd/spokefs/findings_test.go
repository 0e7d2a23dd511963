package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

func TestStatusReportsFullQuotas(t *testing.T) {
	sh := newShellAtHub(t)
	sh.startSpoke("")
	sh.prints("status --socket spoke", "no problems")
	sh.prints("status", "no problems")

	sh.run("mkdir data:/team")
	sh.run("quota set data:/team --bytes 14B")
	sh.run("cp file data:/team/a")
	sh.says("status", "no problems")
	sh.run("cp file data:/team/b")
	sh.fails("status --check", `"/team" has 14 of 14 bytes`)
	if findings, _ := sh.doctor("hub.toml"); !strings.Contains(findings, "warning node running, and it reports SpokefsQuotaFull") {
		t.Error(findings)
	}
	sh.run("quota remove data:/team")
	sh.run("quota set data --files 5")
	sh.fails("status --check", `"/" has 5 of 5 files`)
	sh.run("quota remove data")
	sh.run("spoke grant west data --bytes 7B")
	sh.prints("status", "has used 0 B of its grant")
	sh.run("cp file data:/third --socket spoke")
	sh.prints("status", "spoke west has added 7 of the 7 bytes")
}

// relayByALPN passes connections on to addr, but those that do not offer HTTP/2 only once all is set. It returns its address.
func relayByALPN(t *testing.T, addr string, all *atomic.Bool) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	serve := func(near net.Conn) {
		defer near.Close()
		hello := make([]byte, 64<<10)
		n, _ := near.Read(hello)
		if !all.Load() && !bytes.Contains(hello[:n], []byte("\x00\x03\x02h2")) {
			return
		}
		far, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		go func() {
			defer far.Close()
			io.Copy(far, io.MultiReader(bytes.NewReader(hello[:n]), near))
		}()
		io.Copy(near, far)
	}
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			go serve(near)
		}
	}()
	return l.Addr().String()
}

func TestStatusAndDoctorNameRefusedContentConnections(t *testing.T) {
	testenv.Long(t)
	sh := newShellAtHub(t)
	sh.write("large", "%0100000d", 1)
	sh.run("cp large data:/large")
	config, err := os.ReadFile(sh.dir + "/hub.toml")
	must(t, err)
	var all atomic.Bool
	relay := relayByALPN(t, regexp.MustCompile(`127[0-9.:]+`).FindString(string(config)), &all)
	sh.startSpoke(fmt.Sprintf("hub = '%s'\ncache = '64MiB'\njournal = '16MiB'\n", relay))
	read := sh.start("cat data:/large --socket spoke")
	sh.prints("status --socket spoke", "SpokefsContentRefused")
	sh.prints("status", "the hub node at "+relay+" answers calls, but connections for content")
	if found, _ := sh.doctor("spoke.toml"); !strings.Contains(found, "error hub the hub node at "+relay+" takes no connection for content") {
		t.Error(found)
	}

	all.Store(true)
	sh.prints("status --socket spoke", "no problems")
	read.await("00001")
	if found, _ := sh.doctor("spoke.toml"); !strings.Contains(found, "ok hub joined") {
		t.Error(found)
	}
}
