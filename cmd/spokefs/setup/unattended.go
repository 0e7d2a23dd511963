package setup

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/atomicfile"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// This file has the steps that run before every start of a node that nobody attends. They do nothing for a node that
// is set up, and otherwise wait for what they need.

// reportEvery is how often an unchanged reason for waiting is logged.
const reportEvery = 30 * time.Second

// keepTrying repeats attempt until it succeeds or ctx ends.
func keepTrying(ctx context.Context, log *slog.Logger, attempt func(context.Context) error) error {
	var reason string
	var logged time.Time
	for {
		bounded, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := attempt(bounded)
		if cancel(); err == nil {
			return nil
		}
		if ctx.Err() == nil && (err.Error() != reason || time.Since(logged) >= reportEvery) {
			reason, logged = err.Error(), time.Now()
			log.Warn("cannot join yet; will retry", "err", err)
		}
		if !retry.Sleep(ctx, retryEvery) {
			return fmt.Errorf("stopped before the node had joined: %w", err)
		}
	}
}

// HubEntry says how a hub node with an empty data directory becomes part of its hub.
type HubEntry struct {
	// First lets the node found a hub if the bucket has none.
	First bool
	// Restore lets the node rebuild the bucket's hub if that hub is not running.
	Restore bool
	// Standby makes the node the standby of the hub that copies itself to the bucket.
	Standby bool
	// API is the URL of the running nodes' admin API. TokenFile has a token of an admin of the whole hub, and CAFile the
	// authority of the API's certificate.
	API, TokenFile, CAFile string
}

// PrepareHub returns once 'hub run' can start the node as part of the hub that owns its bucket.
func PrepareHub(ctx context.Context, cfg config.Hub, e HubEntry, h host.Host) error {
	if e.Standby || hubnode.IsStandby(cfg) {
		return hubnode.MakeStandby(cfg, h)
	}
	// A join writes "node" last, and a restore "cluster".
	if hasFile(cfg.Data, "node") || hasFile(cfg.Data, "cluster") && hasFile(cfg.Data, "system") {
		return nil
	}
	if cfg.Cluster == "" {
		return errors.New("hub.cluster is required to join a hub")
	}
	if _, err := api.ParseURL(e.API); err != nil {
		return fmt.Errorf("--api: %w", err)
	}
	owned := false
	err := keepTrying(ctx, h.Log, func(ctx context.Context) (err error) {
		if owned, err = isOwned(ctx, cfg.Bucket, h); err == nil && !owned && !e.First {
			return errors.New("the bucket has no hub yet: waiting for the first node")
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case !owned && e.Restore:
		return errors.New("the bucket has no hub to restore: check [hub.bucket]")
	case !owned:
		h.Log.Info("the bucket has no hub; this node will found one")
		return nil
	case e.Restore:
		r, err := hubnode.Restore(ctx, cfg, "", h)
		if err == nil {
			h.Log.Warn("restored the hub; check its files and run 'spokefs hub confirm'", "as_of", r.AsOf)
		}
		if r.NewAuthority {
			h.Log.Warn("there was no recovery key, so spokes must join again, and S3 keys and passwords must be set again",
				"file", cfg.RecoveryKeyFile)
		}
		return err
	}
	return keepTrying(ctx, h.Log, func(ctx context.Context) error { return e.join(ctx, cfg, h) })
}

func hasFile(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return err == nil
}

func isOwned(ctx context.Context, cfg config.Bucket, h host.Host) (bool, error) {
	b, err := h.OpenBucket(ctx, cfg)
	if err != nil {
		return false, err
	}
	if _, err = pack.OwnerOf(ctx, b); errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// join makes one attempt to join the hub, in place of an earlier node of the same name if there is one.
func (e HubEntry) join(ctx context.Context, cfg config.Hub, h host.Host) error {
	// A node that joined without the master key would count towards the majority, and could never start.
	if _, err := hubnode.Backups(ctx, cfg, h); err != nil {
		return err
	}
	const hint = "the bucket belongs to a hub; if all of its nodes are lost, restore it"
	client, err := e.client()
	if err != nil {
		return fmt.Errorf("%w (%s)", err, hint)
	}
	defer client.Close()
	hub := client.Admin()
	status, err := hub.Status(ctx)
	if err != nil {
		return fmt.Errorf("%w (%s)", err, hint)
	}
	remove, err := makeRoom(cfg.Name, status.Members, status.Groups)
	if err != nil {
		return err
	}
	if remove {
		if err := hub.RemoveMember(ctx, cfg.Name); err != nil {
			return err
		}
		return fmt.Errorf("removed the earlier node %s, whose data directory was lost", cfg.Name)
	}
	token, err := hub.HubToken(ctx, attemptTimeout)
	if err != nil {
		return err
	}
	if err := hubnode.Join(ctx, cfg, token, h); err != nil {
		return err
	}
	h.Log.Info("joined the hub", "node", cfg.Name)
	return nil
}

// makeRoom decides whether a node can join under a name now, must first remove its predecessor, or must wait.
func makeRoom(name string, members []admin.Member, groups []admin.Group) (remove bool, wait error) {
	if i := slices.IndexFunc(members, func(m admin.Member) bool { return m.Name == name }); i >= 0 {
		if members[i].State != admin.MemberDown {
			return false, fmt.Errorf("the hub has a node %s, which is replaced only once it is down; it is %s", name, members[i].State)
		}
		return true, nil
	}
	for _, g := range groups { // Raft refuses a second server at the address of one that it still has
		if g.Voters > len(members) {
			return false, fmt.Errorf("group %s still has a node that was removed", g.Name)
		}
	}
	return false, nil
}

func (e HubEntry) client() (*api.Client, error) {
	token, err := os.ReadFile(e.TokenFile)
	if err != nil {
		return nil, err
	}
	authority, err := os.ReadFile(e.CAFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s has no certificate", e.CAFile)
	}
	return api.New(api.Config{URLs: []string{e.API}, Token: strings.TrimSpace(string(token)), RootCAs: roots})
}

// PrepareSpoke returns once the data directory has joined the spoke of the token in a file. The file may appear or
// change meanwhile.
func PrepareSpoke(ctx context.Context, data, tokenFile string, h host.Host) error {
	dir, err := h.OpenDir(data)
	if err != nil {
		return err
	}
	if hasFile(data, "identity.pem") {
		id, err := identity.Load(dir)
		if err != nil {
			return err
		}
		return checkJoined(ctx, id, data, tokenFile, h)
	}
	return keepTrying(ctx, h.Log, func(ctx context.Context) error {
		t, err := readSpokeToken(tokenFile)
		if err != nil {
			return err
		}
		return spokenode.Join(ctx, data, t.Text(), h)
	})
}

// checkJoined refuses a node of another spoke than the token's, and gets a new certificate for one that has expired.
func checkJoined(ctx context.Context, id *identity.Identity, data, tokenFile string, h host.Host) error {
	t, err := readSpokeToken(tokenFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if id.Fits(t, id.Peer().Node) != nil {
		if err := spokenode.Join(ctx, data, t.Text(), h); err != nil { // it succeeds if the hub has replaced its authority
			return fmt.Errorf("%s has joined as %s, but the token is for another spoke or hub (%w): choose another directory, "+
				"or delete this one, which loses the writes that it has not published", data, id.Peer(), err)
		}
		return nil
	}
	if err := addHubAddress(data, t.Hub); err != nil || h.Now().Before(id.Cert.NotAfter) {
		return err
	}
	if err := spokenode.Join(ctx, data, t.Text(), h); err != nil { // the node may still be allowed to renew it by itself
		h.Log.Warn("the node's certificate has expired, and the token did not replace it", "err", err)
	}
	return nil
}

// addHubAddress adds an address to those at which a node looks for its hub when it starts. It remembers the ones that the
// hub last announced, and all of them may have changed while it was stopped.
func addHubAddress(data, address string) error {
	file := filepath.Join(data, "hub")
	known, err := os.ReadFile(file)
	if err != nil || slices.Contains(strings.Split(string(known), ","), address) {
		return err
	}
	return atomicfile.Write(file, fmt.Append(known, ",", address), 0o600)
}

func readSpokeToken(file string) (identity.Token, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return identity.Token{}, err
	}
	t, err := identity.ParseToken(string(text))
	if err == nil && t.Spoke == system.HubRole {
		err = errors.New("the token is for a hub node")
	}
	return t, about(file, err)
}
