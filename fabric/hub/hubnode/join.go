package hubnode

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// nodeIdentity identifies a hub node for the lifetime of its data directory.
type nodeIdentity struct {
	ID string `json:"id"`
	// Joined is true if the node joined an existing hub, and false if it founded one.
	Joined bool `json:"joined,omitempty"`
}

// loadIdentity reads the identity in a data directory. An empty directory gets that of a founder.
func loadIdentity(dir disk.Dir, name string, h host.Host) (s nodeIdentity, err error) {
	p, err := disk.ReadFile(dir, "node")
	if err != nil {
		return s, err
	}
	if len(p) > 0 {
		return s, json.Unmarshal(p, &s)
	}
	if p, err = disk.ReadFile(dir, "cluster"); err != nil {
		return s, err
	}
	s.ID = name // the directory predates node IDs
	if len(p) == 0 {
		s.ID = newID(name, h)
	}
	return s, s.save(dir)
}

func (s nodeIdentity) save(dir disk.Dir) error {
	p, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return disk.WriteFile(dir, "node", p)
}

// newID returns a unique node ID. A node that has lost its disk must get a new one, because it has forgotten its Raft
// votes.
func newID(name string, h host.Host) string {
	return name + "-" + hex.EncodeToString(h.RandomBytes("node ID", 6))
}

// Join makes cfg's data directory a node of the hub that issued the token. If the directory is already a node, Join
// does nothing and the token stays valid.
func Join(ctx context.Context, cfg config.Hub, token string, h host.Host) error {
	t, err := identity.ParseToken(token)
	if err != nil {
		return err
	}
	if t.Spoke != system.HubRole {
		return errors.New("the token is for a spoke: use 'spokefs hub token' to add a hub node")
	}
	if cfg.Cluster == "" {
		return errors.New("hub.cluster is required to join a hub")
	}
	addrs, err := advertise(&cfg, h.Addrs())
	if err != nil {
		return err
	}
	dir, err := h.OpenDir(cfg.Data)
	if err != nil {
		return err
	}
	if p, err := disk.ReadFile(dir, "node"); err != nil || len(p) > 0 {
		return err
	}
	s := nodeIdentity{ID: newID(cfg.Name, h), Joined: true}
	probe, remove, err := hubbucket.OfferProbe(ctx, cfg.Bucket, dir, h)
	if err != nil {
		return err
	}
	defer remove()
	self := system.Member{ID: s.ID, Name: cfg.Name, Addr: addrs.spokes, Cluster: addrs.cluster, Speaks: systemgroup.MemberVersions(&cfg)}
	member, err := json.Marshal(joinRequest{self, probe})
	if err != nil {
		return err
	}
	authority, cluster, err := wire.JoinHub(ctx, wire.Config{Speaks: cfg.Versions(), Dialer: h.Dial}, t, member)
	if fabric.CodeOf(err) == fabric.Precondition {
		return hubbucket.ErrOtherBucket
	}
	if err != nil {
		return fmt.Errorf("join the hub at %s: %w", t.Hub, err)
	}
	ca, err := dir.Dir(datadir.AuthorityDir)
	if err != nil {
		return err
	}
	if err := identity.ImportCA(ca, authority); err != nil {
		return err
	}
	return errors.Join(disk.WriteFile(dir, "cluster", []byte(cluster)), s.save(dir))
}

// joinRequest is what a node sends to join the hub.
type joinRequest struct {
	system.Member
	Probe string `json:",omitempty"` // the key of an object that it has written to its bucket
}

// JoinHub adds a node to the hub, and returns the certificate authority and the cluster ID. The node's bucket and name are
// checked before the token is used up.
func (g rpcHandler) JoinHub(ctx context.Context, secretHash [32]byte, member []byte) ([]byte, string, error) {
	var m joinRequest
	if err := json.Unmarshal(member, &m); err != nil {
		return nil, "", &fabric.Error{Op: "join hub", Code: fabric.Invalid, Err: err}
	}
	if g.h.cluster.peers == nil {
		return nil, "", &fabric.Error{Op: "join hub", Code: fabric.Unsupported,
			Err: errors.New("hub.cluster is not set at the node that issued the token")}
	}
	if err := hubbucket.FindProbe(ctx, g.h.bucket.stored, m.Probe); err != nil {
		return nil, "", err
	}
	if m.Probe != "" { // whoever can write to the bucket may learn the nodes' names
		if err := g.h.system.CheckNameIsFree(ctx, m.Name); err != nil {
			return nil, "", err
		}
	}
	if _, err := g.h.system.Change(ctx,
		"join hub", system.Command{RedeemToken: &system.Redeem{Hash: secretHash, Spoke: system.HubRole}}); err != nil {
		return nil, "", err
	}
	if _, err := g.h.system.Change(ctx, "join hub", system.Command{SetMember: &m.Member}); err != nil {
		return nil, "", err
	}
	id, err := g.h.clusterID()
	if err != nil {
		return nil, "", err
	}
	authority, err := g.h.ca.Export()
	return authority, id, err
}
