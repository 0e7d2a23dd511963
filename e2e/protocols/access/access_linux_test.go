package access

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func TestNoSecondWayGivesMore(t *testing.T) {
	fstest.Seeds(t, 2, func(t *testing.T, seed uint64) { start(t, seed, false).play(2) })
}

func TestNoSecondWayGivesMoreWithMounts(t *testing.T) {
	testenv.Long(t)
	harness.NeedSamba(t)
	fstest.Seeds(t, 3, func(t *testing.T, seed uint64) { start(t, 1000+seed, true).play(4) })
}

const (
	password     = "correct horse battery"
	stepsInRound = 25
	// attemptsInRound bounds what one way tries in a round, of all routes of its portal.
	attemptsInRound = 40
	smbAttempts     = 3 // each is a process
	// catchUp is how long a snapshot's portal may take to follow the live tree, and Samba to follow the portals.
	catchUp = 20 * time.Second
)

// run is one seed's hub, where the changes are made, and its site, where they are tried.
type run struct {
	model
	*harness.World
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	asRoot bool // with mounts and SMB

	hub   *admin.Client
	files *nfsclient.Client // root's, at the hub
	site  *harness.Node

	users        []user // the first is the namespace's admin, and the others are viewers
	transfers    map[user]map[string]harness.Transfer
	apis         map[user]*api.Client
	smbPasswords map[user]string
	objects      map[*key]*s3.Client
	ways         map[*portal][]*way
	disconnect   map[*portal][]func()

	names    int
	history  []string
	outcomes map[string]map[bool]int // reads, by the way's name and their success
}

func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *run) objectsAtHub() *s3.Client {
	return harness.S3(r.Hub.Endpoint("s3"), r.Key.Access, r.Key.Secret)
}

// awaitPortals returns once a node has the present portals and keys. It has them when it knows a later key.
func (r *run) awaitPortals(n *harness.Node) {
	later := system.Key{Access: r.newName("LATER"), Secret: r.Key.Secret}
	r.must(r.hub.SetKey(r.ctx, later))
	c := harness.S3(n.Endpoint("s3"), later.Access, later.Secret)
	harness.Eventually(r.t, "a node knows "+later.Access, func() error { _, err := c.ListBuckets(r.ctx, nil); return err })
}

func start(t *testing.T, seed uint64, asRoot bool) *run {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	r := &run{
		t: t, ctx: ctx, random: rand.New(rand.NewPCG(seed, 0)), asRoot: asRoot,
		live: tree{root: {mode: 0o777}}, portals: []*portal{{name: "main", root: root}},
		transfers: map[user]map[string]harness.Transfer{}, apis: map[user]*api.Client{}, smbPasswords: map[user]string{},
		objects: map[*key]*s3.Client{}, ways: map[*portal][]*way{}, disconnect: map[*portal][]func(){},
		outcomes: map[string]map[bool]int{},
	}
	r.World = harness.Open(t, harness.Spec{NFS: true, S3: true, Config: fmt.Sprintf("[hub.api]\nlisten = %q\n", r.freeAddress())})
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the changes:\n" + strings.Join(r.history, "\n"))
		}
	})
	r.hub = r.Hub.Admin
	r.must(r.hub.SetAccess(ctx, admin.Access{Portal: "main", Path: "/", Mode: 0o777}))
	for i := range uint32(3) {
		r.addUser(user{fmt.Sprint("user", i), 1001 + i, 100 + max(i/2, uint32(r.random.IntN(2))*i)})
	}
	r.startSite()
	var err error
	r.files, err = nfsclient.DialAs(r.Hub.Endpoint("nfs"), "/main", 0, 0)
	r.must(err)
	t.Cleanup(func() { r.files.Close() })
	return r
}

func (r *run) freeAddress() string {
	address, err := harness.FreeAddr()
	r.must(err)
	return address
}

func (r *run) addUser(u user) {
	role := system.Viewer
	if len(r.users) == 0 {
		role = system.Admin
	}
	r.users = append(r.users, u)
	r.must(r.hub.SetUser(r.ctx, admin.User{Name: u.name, UID: &u.uid, GIDs: []uint32{u.gid}, Roles: system.Roles{{Role: role, Namespace: "main"}}}))
	r.must(r.hub.SetPassword(r.ctx, admin.PasswordChange{User: u.name, Password: password}))
	token, err := r.hub.CreateAPIToken(r.ctx, admin.TokenRequest{User: u.name, Name: "test", TTL: time.Hour})
	r.must(err)
	fingerprint, _, err := api.Probe(r.ctx, r.Hub.Endpoint("api"))
	r.must(err)
	r.apis[u], err = api.New(api.Config{URLs: []string{r.Hub.Endpoint("api")}, Fingerprint: fingerprint, Token: token.Secret})
	r.must(err)
	r.t.Cleanup(r.apis[u].Close)
	r.setKey(&key{user: u, access: r.newName("WHOLE")})
	if r.asRoot {
		r.smbPasswords[u] = r.SMBPassword(r.t, u.name)
	}
}

func (r *run) startSite() {
	config := fmt.Sprintf("[spoke.nfs]\nlisten = %q\nlease = '10m'\n", r.freeAddress()) // the NFS 4 client does not renew its lease
	tables := []string{"sftp", "ftp", "http"}
	if r.asRoot {
		tables = append(tables, "smb")
	}
	for _, table := range tables {
		config += fmt.Sprintf("[spoke.%s]\nlisten = %q\n", table, r.freeAddress())
	}
	var err error
	r.site, err = r.Join(r.ctx, "east", harness.Spec{S3: true, Config: config})
	r.must(err)
	for _, u := range r.users {
		r.transfers[u] = map[string]harness.Transfer{
			"SFTP":      harness.DialSFTP(r.t, r.site.Endpoint("sftp"), u.name, password),
			"FTP":       harness.DialFTP(r.t, r.site.Endpoint("ftp"), u.name, password),
			"files API": harness.DialHTTP(r.t, r.site.Endpoint("http"), u.name, password),
			"WebDAV":    harness.DialDAV(r.t, r.site.Endpoint("http"), u.name, password),
		}
	}
}

func (r *run) play(rounds int) {
	for range 4 {
		r.makeDir()
	}
	for range 8 {
		r.makeFile()
	}
	r.makeHome()
	r.takeSnapshot()
	r.share()
	r.addPortal()
	r.addPortal()
	for range rounds {
		for range stepsInRound {
			r.step()
		}
		if r.tryAll(); r.t.Failed() {
			return
		}
	}
	for name, reads := range r.outcomes {
		if reads[true] == 0 || reads[false] == 0 {
			r.t.Errorf("%s has read %d files and was refused %d, which shows nothing", name, reads[true], reads[false])
		}
	}
}

// tryAll tries the routes of each portal in each way. It has a generator of its own, so that more ways do not change a seed's steps.
func (r *run) tryAll() {
	random, failures := rand.New(rand.NewPCG(r.random.Uint64(), 0)), 0
	r.awaitPortals(r.site)
	byPortal := map[*portal][]route{}
	for _, to := range r.routes() {
		byPortal[to.portal] = append(byPortal[to.portal], to)
	}
	for _, p := range r.portals {
		routes, ways, deadline := byPortal[p], r.connect(p), time.Now().Add(catchUp)
		for _, w := range ways {
			most := attemptsInRound
			if w.name == "SMB" {
				most = smbAttempts
			}
			for _, i := range random.Perm(len(routes))[:min(most, len(routes))] {
				var err error
				harness.Eventually(r.t, "an attempt", func() error {
					if err = r.try(w, routes[i]); (p.snapshot != nil || w.name == "SMB") && time.Now().Before(deadline) {
						return err
					}
					return nil
				})
				if err != nil {
					r.t.Errorf("%s over %s, %s:/%s: %v", w.user.name, w.name, p.name, r.pathOf(routes[i]), err)
					if failures++; failures == 20 {
						return
					}
				}
			}
		}
	}
}

// try reads and writes a route, and returns how that differs from the model.
func (r *run) try(w *way, to route) error {
	name, content := r.pathOf(to), r.live[to.file].content
	got, err := w.get(to, name)
	if errors.Is(err, errNoSuchRoute) {
		return nil
	}
	if r.outcomes[w.name] == nil {
		r.outcomes[w.name] = map[bool]int{}
	}
	r.outcomes[w.name][err == nil]++
	switch v := r.verdict(w, to, read); {
	case err == nil && v == refused:
		return errors.New("reads what it must not")
	case err == nil && string(got) != content:
		return fmt.Errorf("reads %q", got)
	case err != nil && v == allowed:
		return fmt.Errorf("cannot read: %w", err)
	case w.put == nil:
		return nil
	}
	switch v := r.verdict(w, to, write); {
	case v == refused && w.put(name, []byte(content)) == nil:
		return errors.New("writes what it must not")
	case v == allowed && w.inPlace:
		if err := w.put(name, []byte(content)); err != nil {
			return fmt.Errorf("cannot write: %w", err)
		}
	}
	return nil
}
