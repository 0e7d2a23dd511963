package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestHubNodesFindEachOther(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	sh.write("plan.toml", "directory = '%s/secrets'\n[[namespace]]\nname = 'data'\n[[api_token]]\nsecret = 'admin'\nuser = 'nodes'\nwhole_hub = true\n", sh.dir)
	names, api := []string{"hub-0", "hub-1", "hub-2"}, map[string]string{}
	for _, name := range names {
		cluster := sh.addr()
		api[name] = sh.addr()
		sh.write(name+".toml", "[hub]\nname = '%s'\ndata = '~/%[1]s'\nlisten = '%s'\ncluster = '%s'\ncluster_advertise = '%s'\nbucket.path = '~/bucket'\napi.listen = '%s'\n",
			name, sh.addr(), cluster, strings.Replace(cluster, "127.0.0.1", "localhost", 1), api[name])
	}
	prepare := func(name, peer string) *daemon {
		return sh.start(fmt.Sprintf("hub prepare %s.toml --first hub-0 --api %s --token-file secrets/admin/token --ca-file secrets/admin/ca.crt --json", name, api[peer]))
	}
	run := func(name string, preparing *daemon) *daemon {
		preparing.await("{")
		<-preparing.ended
		must(t, preparing.err)
		return sh.start("hub run " + name + ".toml --provision plan.toml")
	}
	awaitThree := func() {
		for _, name := range names {
			harness.Eventually(t, name+" sees three nodes", func() error {
				out, err := sh.try("hub nodes --socket " + name)
				if strings.Count(out, " up ") != 3 || strings.Count(out, " localhost:") != 3 {
					return errors.Join(errors.New(out), err)
				}
				return nil
			})
		}
	}

	second, third := prepare("hub-1", "hub-0"), prepare("hub-2", "hub-0")
	second.await("waiting for the first node")
	first := run("hub-0", prepare("hub-0", "hub-0"))
	run("hub-1", second)
	run("hub-2", third)
	awaitThree()
	sh.prints("portal list --socket hub-2", "data")
	sh.run("hub prepare hub-1.toml --api localhost:1 --token-file none --ca-file none") // it has joined, so it asks nobody

	// The founder must not found a second hub when it has lost its disk.
	first.stop(syscall.SIGKILL)
	must(t, os.RemoveAll(filepath.Join(sh.dir, "hub-0")))
	run("hub-0", prepare("hub-0", "hub-1"))
	awaitThree()
	sh.prints("portal list --socket hub-0", "data")
}

// failingStore cannot be written.
type failingStore struct{ setup.SecretStore }

func (failingStore) Write(context.Context, string, setup.Secret) error {
	return errors.New("read-only")
}

func TestProvisioning(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	sh.startHub()
	plan := func(namespaces string) {
		sh.write("plan.toml", `directory = '/unused'
			recovery_key_secret = 'recovery'
			namespace = [{name = 'data'}, {name = 'more', nfs_clients = ['10.0.0.0/8']}]
			join_token = [{secret = 'join', spoke = 'west', namespaces = [%s], ttl = '10d', direct = true}] # which a directory cannot offer
			api_token = [{secret = 'csi', user = 'csi', namespaces = [%[1]s], ttl = '10d'}]`, namespaces)
	}
	store, hub, ahead := setup.SecretDir(filepath.Join(sh.dir, "secrets")), admin.Dial(filepath.Join(sh.dir, "hub/admin.sock")), time.Duration(0)
	p := setup.Provisioner{File: filepath.Join(sh.dir, "plan.toml"), Hub: hub, Store: failingStore{store}, Log: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return time.Now().Add(ahead) }}
	var last [2]string
	round := func(when string, want [2]bool) {
		t.Helper()
		must(t, p.Round(t.Context()))
		for i, name := range []string{"join", "csi"} {
			s, err := store.Read(t.Context(), name)
			must(t, err)
			if renewed := string(s["token"]) != last[i]; renewed != want[i] {
				t.Errorf("%s: secret %s was renewed: %v", when, name, renewed)
			}
			last[i] = string(s["token"])
		}
	}
	apiTokens := func(want int) []admin.APIToken {
		t.Helper()
		all, err := hub.APITokens(t.Context(), "csi")
		if err != nil || len(all) != want {
			t.Fatalf("want %d API tokens, got %v, %v", want, all, err)
		}
		return all
	}

	plan("'data'")
	sh.run("portal create data --namespace data --read-only --socket hub")
	for range 3 {
		if err := p.Round(t.Context()); !strings.Contains(fmt.Sprint(err), "secret csi: read-only") {
			t.Fatalf("with a store that cannot be written: %v", err)
		}
	}
	p.Store = store
	must(t, store.Write(t.Context(), "recovery", setup.Secret{"recovery-key": []byte("earlier")}))
	p.RecoveryKey = "present"
	round("at first", [2]bool{true, true})
	must(t, p.Round(t.Context()))
	if s, err := store.Read(t.Context(), "recovery"); string(s["recovery-key"]) != "earlier\npresent\n" {
		t.Errorf("the recovery keys: %q, %v", s, err)
	}
	portals, err := hub.Portals(t.Context())
	if err != nil || len(portals) != 2 || !portals[0].ReadOnly || fmt.Sprint(portals[1].Clients) != "[10.0.0.0/8]" {
		t.Errorf("want the old portal unchanged, and a new one: %+v, %v", portals, err)
	}
	sh.run("token remove " + apiTokens(1)[0].Name + " --user csi --socket hub")
	round("after the removal of a token", [2]bool{false, true})
	ahead = 4 * 24 * time.Hour
	round("before half of the lifetime", [2]bool{false, false})
	ahead = 6 * 24 * time.Hour
	round("after half of the lifetime", [2]bool{true, true})
	if roles := fmt.Sprint(apiTokens(2)[0].Roles); roles != "[admin:data]" {
		t.Errorf("the token has the roles %s", roles)
	}
	plan("'data', 'more'")
	round("with another namespace", [2]bool{true, true})
	sh.prints("spoke list --socket hub", "data,more")

	// Many nodes use one token. One that has joined needs neither the hub nor the token again.
	for _, dir := range []string{"a", "b"} {
		sh.run("spoke join --token-file secrets/join/token --data " + dir)
	}
	token, err := identity.ParseToken(last[0])
	must(t, err)
	token.Hub = sh.addr()
	sh.write("unreachable", "%s", token.Text())
	sh.run("spoke join --token-file unreachable --data a")
	sh.run("spoke join --token-file missing --data a")
	sh.write("a/hub", "%s", token.Hub) // as if the hub had moved while the node was stopped
	sh.run("spoke join --token-file secrets/join/token --data a")
	sh.write("a.toml", "[spoke]\ndata = '~/a'\n")
	sh.start("spoke run a.toml").await("ready\n")
	checkExpiredNodeRejoins(t, filepath.Join(sh.dir, "b"), filepath.Join(sh.dir, "secrets/join/token"))
	token.Pin[0]++
	sh.write("foreign", "%s", token.Text())
	sh.fails("spoke join --token-file foreign --data a", "the token is for another spoke or hub")
	sh.fails("spoke join --token-file foreign", "--token-file needs --data")
	sh.fails("spoke join --data a", "either a token or --token-file")

	// What an operator has taken away stays so.
	sh.run("spoke revoke west --socket hub")
	sh.run("user update csi --disabled --socket hub")
	plan("'more'")
	if err := p.Round(t.Context()); !strings.Contains(fmt.Sprint(err), "spoke west is revoked") {
		t.Errorf("with a revoked spoke: %v", err)
	}
	sh.prints("spoke list --socket hub", "revoked")
	if users, err := hub.Users(t.Context()); err != nil || !users[0].Disabled || fmt.Sprint(users[0].Roles) != "[admin:more]" {
		t.Errorf("want a disabled user with fewer roles: %+v, %v", users, err)
	}
}

func checkExpiredNodeRejoins(t *testing.T, data, tokenFile string) {
	h := node.Host(slog.New(slog.DiscardHandler))
	dir, err := h.OpenDir(data)
	must(t, err)
	before, err := identity.Load(dir)
	must(t, err)
	for _, ahead := range []time.Duration{0, 48 * time.Hour} {
		h.Now = func() time.Time { return time.Now().Add(ahead) }
		must(t, setup.PrepareSpoke(t.Context(), data, tokenFile, h))
		after, err := identity.Load(dir)
		must(t, err)
		if replaced := !after.Cert.Equal(before.Cert); replaced != (ahead > 0) || after.Peer() != before.Peer() {
			t.Errorf("after %v: the certificate was replaced: %v; it is for %v, and was for %v", ahead, replaced, after.Peer(), before.Peer())
		}
	}
}

func TestAHubStartsWithAMistakeInItsProvisioningFile(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\n", sh.addr())
	sh.write("plan.toml", "directroy = '/unused'")
	sh.fails("hub run hub.toml --provision plan.toml", "directroy")
	sh.write("plan.toml", "directory = '/unused'\n[[namespace]]\nname = 'data'\nnfs_clients = ['10.0.300.0/24']")
	sh.start("hub run hub.toml --provision plan.toml").await("ready\n")
}
