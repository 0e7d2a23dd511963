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
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// standing says who this node is among the hub's, for as long as its folder lives.
type standing struct {
	ID string `json:"id"`
	// Joined: a hub took this node in. Else it began one.
	Joined bool `json:"joined,omitempty"`
}

// standingOf reads who the node of a folder is; a new one begins a hub.
func standingOf(dir disk.Dir, name string, h host.Host) (s standing, err error) {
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
	s.ID = name // a folder from before there were IDs
	if len(p) == 0 {
		s.ID = newID(name, h)
	}
	return s, s.save(dir)
}

func (s standing) save(dir disk.Dir) error {
	p, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return disk.WriteFile(dir, "node", p)
}

// newID is a name that no other folder has: a node that lost its disk is another one, since it does
// not know what it has promised.
func newID(name string, h host.Host) string {
	return name + "-" + hex.EncodeToString(h.RandomBytes("node ID", 6))
}

// JoinHub makes the data folder of a configuration a node of the hub that a token is for. A folder that
// is a node already keeps what it is, and the token stays good.
func Join(ctx context.Context, cfg config.Hub, token string, h host.Host) error {
	t, err := identity.ParseToken(token)
	if err != nil {
		return err
	}
	if t.Spoke != system.HubRole {
		return errors.New("the token is for a spoke: 'spokefs hub token' makes one for a node of the hub")
	}
	if cfg.Cluster == "" {
		return errors.New("hub.cluster: the address where the hub's other nodes reach this one is needed")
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
	s := standing{ID: newID(cfg.Name, h), Joined: true}
	probe, remove, err := offerProbe(ctx, cfg.Bucket, dir, h)
	if err != nil {
		return err
	}
	defer remove()
	member, err := json.Marshal(applicant{system.Member{ID: s.ID, Name: cfg.Name, Addr: addrs.spokes, Cluster: addrs.cluster, Speaks: cfg.Versions()}, probe})
	if err != nil {
		return err
	}
	authority, cluster, err := wire.JoinHub(ctx, wire.Config{Speaks: cfg.Versions(), Dialer: h.Dial}, t, member)
	if fabric.CodeOf(err) == fabric.Precondition {
		return errOtherBucket
	}
	if err != nil {
		return fmt.Errorf("join the hub at %s: %w", t.Hub, err)
	}
	ca, err := dir.Dir("ca")
	if err != nil {
		return err
	}
	if err := identity.ImportCA(ca, authority); err != nil {
		return err
	}
	return errors.Join(disk.WriteFile(dir, "cluster", []byte(cluster)), s.save(dir))
}

// applicant is a node that asks to join.
type applicant struct {
	system.Member
	Probe string `json:",omitempty"` // the key of an object that it has written to its bucket
}

// JoinHub implements wire.Deps.
func (g gate) JoinHub(ctx context.Context, secretHash [32]byte, member []byte) ([]byte, string, error) {
	var m applicant
	if err := json.Unmarshal(member, &m); err != nil {
		return nil, "", &fabric.Error{Op: "join hub", Code: fabric.Invalid, Err: err}
	}
	if g.h.peers == nil {
		return nil, "", &fabric.Error{Op: "join hub", Code: fabric.Unsupported, Err: errors.New("hub.cluster is not set at this node: others cannot reach it")}
	}
	if err := g.h.findProbe(ctx, m.Probe); err != nil {
		return nil, "", err
	}
	if _, err := g.h.change(ctx, "join hub", system.Command{RedeemToken: &system.Redeem{Hash: secretHash, Spoke: system.HubRole}}); err != nil {
		return nil, "", err
	}
	if _, err := g.h.change(ctx, "join hub", system.Command{SetMember: &m.Member}); err != nil {
		return nil, "", err
	}
	id, err := g.h.clusterID()
	if err != nil {
		return nil, "", err
	}
	authority, err := g.h.ca.Export()
	return authority, id, err
}
