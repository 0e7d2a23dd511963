package hubnode

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

func (n *testNode) label(t *testing.T, country string) {
	t.Helper()
	_, err := n.SetLabels(t.Context(), admin.LabelSetting{Spoke: "west", Labels: system.Labels{Country: country}})
	must(t, err)
}

func (n *testNode) allowOnly(t *testing.T, countries ...string) {
	t.Helper()
	_, err := n.SetResidency(t.Context(), admin.ResidencySetting{
		Namespace: "main", Rule: system.ResidencyRule{Allow: system.LabelValues{Country: countries}},
	})
	must(t, err)
}

// awaitWest returns the record of the spoke once it is in a state.
func (n *testNode) awaitWest(t *testing.T, state string) (site admin.ResidencySite) {
	t.Helper()
	eventually(t, "the spoke is "+state, func() bool {
		r, err := n.Residency(t.Context(), "main")
		if err == nil {
			site = r.Sites[0]
		}
		return site.State == state
	})
	return site
}

// restore replaces a hub by one from a backup.
func (n *testNode) restore(t *testing.T, backup string) {
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err := Restore(t.Context(), *n.cfg.Hub, backup, thisMachine)
	must(t, err)
	n.start(t)
}

// startPurging starts a spoke node that has nothing to purge beside its own files.
func (n *testNode) startPurging(t *testing.T) {
	n.start(t)
	n.spoke.OnPurge(func(spokenode.Purge) error { return nil })
}

// dialAs connects to a hub node with the certificate of a spoke node, as a program that ignores what the hub says.
func dialAs(t *testing.T, spoke, hub *testNode) *wire.Client {
	id, _ := spoke.stored(t)
	c, err := wire.Dial(wire.Config{Window: 64 << 10}, identity.ClientTLS(id), hub.cfg.Hub.Listen)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func lastError[T any](seq func(func(T, error) bool)) (err error) {
	for _, err = range seq {
	}
	return err
}

func second[T any](_ T, err error) error { return err }

// answerTo repeats a call while the hub is unavailable, as a spoke does. A hub says that if it cannot confirm a refusal in time.
func answerTo(t *testing.T, call func() error) (err error) {
	t.Helper()
	eventually(t, "the hub answers", func() bool {
		err = call()
		return fabric.CodeOf(err) != fabric.Unavailable && !errors.Is(err, storage.ErrUnavailable)
	})
	return err
}

// tryToConnect returns the hub's answer to a spoke that opens a session.
func tryToConnect(t *testing.T, spoke, hub *testNode) error {
	t.Helper()
	return answerTo(t, func() error { return connectError(t.Context(), dialAs(t, spoke, hub), namespace.Ticket{}) })
}

func connectError(ctx context.Context, c *wire.Client, old namespace.Ticket) error {
	_, _, _, _, err := c.Connect(ctx, "main", old)
	return err
}

func TestHubRefusesABarredSpokeThatAsksAnyway(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	const size = 16 << 20
	ino := synced(t, h.root(t), "secret-name", noise(1, size))
	west := h.west(t)
	h.label(t, "us")
	c := dialAs(t, west, h)
	conn, _, ticket, _, err := c.Connect(ctx, "main", namespace.Ticket{})
	must(t, err)
	inodes, err := conn.Peek(ctx, []fabric.Ino{ino})
	must(t, err)
	root, blobs := inodes[0].Content.Root, conn.Blobs()
	id, _ := west.stored(t)
	journal := wire.JournalCopy{Action: wire.CopyRecord, Node: id.Peer().Node, Namespace: "main", Serial: 2, Keeper: id.Peer().Node}
	must(t, c.JournalCopy(ctx, journal))
	events := make(chan error, 1)
	go func() { events <- lastError(conn.Events(ctx)) }()

	var received int
	var chunk storage.Blob
	for b, fetchErr := range blobs.FetchRange(ctx, transfer.Request{Class: storage.Demand}, root, 0, size) {
		if err = fetchErr; err == nil && received == 0 {
			h.allowOnly(t, "de")
			chunk = b
		}
		received += len(b.Data)
	}
	if !errors.Is(err, storage.ErrDenied) || received > size/2 {
		t.Errorf("a stream that was open has brought %d bytes, and ended with %v", received, err)
	}

	check := journal
	check.Action, journal.Serial = wire.CopyCheck, 4
	calls := []struct {
		name string
		call func() error
	}{
		{"Lookup", func() error { _, _, err := conn.Lookup(ctx, fabric.RootIno, []string{"secret-name"}, size); return err }},
		{"List", func() error { _, _, _, err := conn.List(ctx, fabric.RootIno, fabric.Pos{}, 10); return err }},
		{"Peek", func() error { return second(conn.Peek(ctx, []fabric.Ino{ino})) }},
		{"Acquire", func() error { _, _, err := conn.Acquire(ctx, []rights.Want{{Ino: ino, Right: rights.R}}); return err }},
		{"Release", func() error { return conn.Release(ctx, nil) }},
		{"Ack", func() error { return conn.Ack(ctx, nil) }},
		{"Await", func() error { return conn.Await(ctx, ino, nil) }},
		{"Survey", func() error { return second(conn.Survey(ctx, survey.Query{Tree: survey.Tree{Root: fabric.RootIno}})) }},
		{"FindStart", func() error {
			return second(conn.FindStart(ctx, startlist.Query{Recent: startlist.List{Names: []startlist.Name{{}}}}))
		}},
		{"AddStart", func() error { return conn.AddStart(ctx, startlist.List{Names: []startlist.Name{{}}}) }},
		{"Access", func() error { return second(conn.Access(ctx, namespace.AccessQuery{})) }},
		{"StatFS", func() error { return second(conn.StatFS(ctx, fabric.RootIno)) }},
		{"Apply", func() error { _, _, err := conn.Apply(ctx, namespace.Command{}); return err }},
		{"Events", func() error { return lastError(conn.Events(ctx)) }},
		{"Fetch", func() error {
			return lastError(blobs.Fetch(ctx, transfer.Request{Class: storage.Demand}, []storage.Ref{root}))
		}},
		{"FetchRange", func() error {
			return lastError(blobs.FetchRange(ctx, transfer.Request{Class: storage.Demand}, root, 0, 1))
		}},
		{"Missing", func() error { return second(blobs.Missing(ctx, []storage.Ref{root}, nil)) }},
		{"Put", func() error { return blobs.Put(ctx, storage.Upload, []storage.Blob{chunk}) }},
		{"Close", func() error { return conn.Close(ctx) }},
		{"Resume", func() error { return second(c.Resume(ctx, "main", ticket)) }},
		{"Connect", func() error { return connectError(ctx, c, namespace.Ticket{}) }},
		{"Connect again", func() error { return connectError(ctx, c, ticket) }},
		{"Snapshots", func() error { return second(c.SnapshotTimes(ctx, "main")) }},
		{"record a copy", func() error { return c.JournalCopy(ctx, journal) }},
		{"check a copy", func() error { return c.JournalCopy(ctx, check) }},
		{"stand in", func() error { _, _, _, _, err := c.StandIn(ctx, check); return err }},
	}
	for _, when := range []string{"before", "after"} { // the renewal, which makes the server forget the session
		for _, m := range calls {
			if err := answerTo(t, m.call); fabric.CodeOf(err) != fabric.Denied && !errors.Is(err, storage.ErrDenied) {
				t.Errorf("%s %s a renewal: %v", m.name, when, err)
			}
		}
		if err := answerTo(t, func() error { return second(conn.Renew(ctx, 0, nil)) }); fabric.CodeOf(err) != fabric.Fenced {
			t.Errorf("Renew: %v", err)
		}
	}
	if site, err := c.Site(ctx); err != nil || bytes.Contains(site, []byte("main")) {
		t.Errorf("the spoke is told %s, %v", site, err)
	}
	eventually(t, "the session ends", func() bool { return len(h.hub.system.RemoteSessions(h.main(t).State)) == 0 })
	if err := <-events; err == nil {
		t.Error("the stream of events has ended without an error")
	}
	if site := h.awaitWest(t, admin.ResidencyPurging); len(site.Nodes) != 1 || site.Nodes[0].First.IsZero() {
		t.Errorf("the node is not on record: %+v", site)
	}

	// Its access audit is read, and found malformed, until it confirms the purge.
	storeAccesses := func() error { return c.StoreAccesses(ctx, "main", []byte("no batch")) }
	if err := answerTo(t, storeAccesses); fabric.CodeOf(err) != fabric.Invalid {
		t.Errorf("the access audit before the confirmation: %v", err)
	}
	orders, err := c.Purges(ctx, wire.PurgeRequest{})
	must(t, err)
	must(t, second(c.Purges(ctx, wire.PurgeRequest{Reports: []wire.PurgeReport{{Namespace: "main", Barred: orders[0].Barred}}})))
	if err := answerTo(t, storeAccesses); fabric.CodeOf(err) != fabric.Denied {
		t.Errorf("the access audit after the confirmation: %v", err)
	}
}

// Neither a grant, a token nor a restore lifts a rule, and the records outlive the restore.
func TestRuleOutlivesGrantsTokensAndRestores(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("restores a hub")
	}
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	synced(t, h.root(t), "file", noise(1, 100_000))
	west := h.west(t)
	backup, err := h.Backup(ctx)
	must(t, err)
	barred := func(s *testNode, after string) {
		t.Helper()
		if err := tryToConnect(t, s, h); fabric.CodeOf(err) != fabric.Denied || !strings.Contains(err.Error(), "residency rule") {
			t.Fatalf("after %s: %v", after, err)
		}
	}
	h.allowOnly(t, "de")
	barred(west, "a rule, without labels")
	h.label(t, "de")
	west.startPurging(t)
	has(t, west.root(t), "file", noise(1, 100_000))
	h.label(t, "us")
	before := h.awaitWest(t, admin.ResidencyPurged)
	if left, err := os.ReadDir(filepath.Join(west.cfg.Spoke.Data, "namespaces")); len(left) > 0 ||
		err != nil || west.status().Cache.Bytes > 0 {
		t.Errorf("after the purge the node has %v, %v", left, err)
	}
	west.stop()
	barred(west, "a change of label")
	h.grant(t, system.Grant{ReadOnly: true})
	barred(west, "a new grant")
	barred(h.west(t), "a new token")

	h.restore(t, backup)
	barred(west, "a restore")
	after := h.awaitWest(t, admin.ResidencyPurged)
	if !slices.Equal(after.Nodes, before.Nodes) || !slices.Equal(after.LabelHistory, before.LabelHistory) || len(after.LabelHistory) != 3 {
		t.Errorf("the restore has changed the records from\n%+v to\n%+v", before, after)
	}
}

// A running node keeps writes that it could not publish in time. It publishes them if it is admitted again, and deletes
// them only when told to.
func TestUnpublishedWritesWaitForADecision(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	must(t, h.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", DurableAtSpoke: true}))
	west := h.west(t)
	h.label(t, "us")
	west.startPurging(t)
	writeAndBar := func(name string) {
		west.remote.SetLimits(config.Limits{UploadRate: config.Rate{BytesPerSecond: 125_000}})
		portal, err := west.spoke.Site.Portal("main")
		must(t, err)
		synced(t, portal.As(fabric.Cred{Commit: fabric.CommitSync}), name, noise(uint64(name[0]), 8<<20)) // a minute of the link
		h.allowOnly(t, "de")
		if n := h.awaitWest(t, admin.ResidencyUnpublished).Nodes[0]; n.UnpublishedFiles != 1 ||
			n.UnpublishedBytes < 8<<20 || !n.Purged.IsZero() {
			t.Fatalf("%+v", n)
		}
		west.remote.SetLimits(config.Limits{})
	}
	writeAndBar("kept")
	if problems := strings.Join(west.status().Problems, ";"); !strings.Contains(problems, "unpublished writes") {
		t.Errorf("the node's status says %q", problems)
	}
	h.allowOnly(t)
	west.root(t)
	must(t, west.spoke.PublishWrites(ctx, "main"))
	has(t, h.root(t), "kept", noise('k', 8<<20))

	writeAndBar("given up")
	must(t, h.DiscardWrites(ctx, admin.PurgeTarget{Namespace: "main", Spoke: "west"}))
	if n := h.awaitWest(t, admin.ResidencyPurged).Nodes[0]; n.DiscardedFiles != 1 {
		t.Errorf("%+v", n)
	}
	eventually(t, "no file stays held for the node", func() bool {
		v, done := h.main(t).State.View()
		defer done()
		return len(slices.Collect(namespace.DirtyMarks(v))) == 0
	})
	has(t, h.root(t), "kept", noise('k', 8<<20))
}

// A grant that was withdrawn before the hub kept records has left chunks behind. The node owns up to them.
func TestPurgeOfWhatTheHubHasNoRecordOf(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	synced(t, h.root(t), "file", noise(1, 100_000))
	west := h.west(t)
	must(t, h.SetGrant(ctx, admin.Grant{Spoke: "west", Grant: system.Grant{Namespace: "main"}, Withdraw: true}))
	has(t, h.root(t), "file", noise(1, 100_000))
	h.stop()
	unrecorded := os.DirFS(filepath.Join(h.cfg.Hub.Data, system.HomeSpoke, "namespaces")) // the hub keeps no record of its own spoke
	must(t, os.CopyFS(filepath.Join(west.cfg.Spoke.Data, "namespaces"), unrecorded))
	h.start(t)
	h.allowOnly(t, "de")
	if r, err := h.Residency(ctx, "main"); err != nil || len(r.Sites) > 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	west.startPurging(t)
	if site := h.awaitWest(t, admin.ResidencyPurged); !site.BeforeRecords || site.Granted || west.status().Cache.Bytes > 0 {
		t.Errorf("%+v", site)
	}
}

func TestANodeThatHasDiedCanBeRevoked(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	dead := h.west(t)
	must(t, tryToConnect(t, dead, h))
	id, _ := dead.stored(t)
	must(t, h.RevokeNode(ctx, id.Peer().SessionName()))
	if err := tryToConnect(t, dead, h); fabric.CodeOf(err) != fabric.Denied {
		t.Errorf("a session after the revocation: %v", err)
	}
}

func TestDiskKeyIsDeniedAfterRevocation(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("restores a hub")
	}
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	first, second, third := h.west(t), h.west(t), h.west(t)
	backup, err := h.Backup(ctx)
	must(t, err)
	keyOf := func(s *testNode) (key []byte, err error) {
		err = answerTo(t, func() (err error) {
			key, err = dialAs(t, s, h).DiskKey(ctx, wire.DiskKeyRequest{Salt: make([]byte, 32)})
			return err
		})
		return key, err
	}
	denied := func(s *testNode, after string) {
		t.Helper()
		if _, err := keyOf(s); fabric.CodeOf(err) != fabric.Denied {
			t.Errorf("the key after %s: %v", after, err)
		}
		if err := tryToConnect(t, s, h); fabric.CodeOf(err) != fabric.Denied {
			t.Errorf("a session after %s: %v", after, err)
		}
	}
	firstKey, err := keyOf(first)
	must(t, err)
	secondKey, err := keyOf(second)
	if must(t, err); bytes.Equal(firstKey, secondKey) {
		t.Error("a node gets the key of another by sending its salt")
	}
	if err := h.RevokeNode(ctx, "west/mistyped"); fabric.CodeOf(err) != fabric.NotExist {
		t.Errorf("an unknown node: %v", err)
	}
	id, _ := first.stored(t)
	must(t, h.RevokeNode(ctx, id.Peer().SessionName()))
	denied(first, "the node's revocation")
	certify := func() error { _, err := dialAs(t, first, h).Certify(ctx, id); return err }
	if err := answerTo(t, certify); fabric.CodeOf(err) != fabric.Denied {
		t.Errorf("a new certificate: %v", err)
	}

	must(t, h.Revoke(ctx, "west"))
	denied(second, "the spoke's revocation")
	h.tokenOf(t, "west", 1, system.Grant{Namespace: "main"})
	denied(second, "the spoke's readmission")
	thirdKey, err := keyOf(third)
	must(t, err)

	h.restore(t, backup) // which revokes the spoke again
	h.tokenOf(t, "west", 1, system.Grant{Namespace: "main"})
	denied(first, "a restore")
	denied(second, "a restore")
	if again, err := keyOf(third); err != nil || !bytes.Equal(again, thirdKey) {
		t.Errorf("a backup from before a key has lost it: %v", err)
	}
}

// An encrypted node waits for its hub, and stops waiting when it is told to.
func TestEncryptedNodeStartsOnlyWithItsHub(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	west := h.west(t)
	west.cfg.Spoke.Encrypt = new(true)
	h.stop()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := spokenode.OpenRemoteContext(ctx, *west.cfg.Spoke,
		spokenode.Deps{Host: thisMachine}); err == nil || !strings.Contains(err.Error(), "wait for the key") {
		t.Errorf("without the hub: %v", err)
	}
	started := make(chan error, 1)
	go func() { started <- west.open(t.Context()) }()
	h.start(t)
	must(t, <-started)
	synced(t, west.root(t), "file", noise(1, 100_000))
}
