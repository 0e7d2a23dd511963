package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

type spokeAttach struct {
	target
	output
	Name          string `arg:"" help:"A short name for the hub, from a-z and 0-9. Its portals appear as NAME-PORTAL."`
	Token         string `arg:"" help:"From 'spokefs spoke token' at that hub."`
	PeerListen    string `placeholder:"HOST:PORT" help:"Share the cache of this hub's data with the site's other nodes, as spoke.peer.listen does. It needs a port of its own."`
	PeerAdvertise string `placeholder:"HOST:PORT" help:"As spoke.peer.advertise, for --peer-listen."`
}

// Help is shown by --help.
func (spokeAttach) Help() string {
	return `Run it at a spoke node or a hub node. The node goes on serving, and stays attached over restarts.

The portals are served by the same front ends and cache, to this node's own users and S3 keys.
The attached hub's users and keys have no access here.`
}

// Run implements the command.
func (c *spokeAttach) Run(ctx context.Context) error {
	h, err := c.spokeNode().AttachHub(ctx, admin.Attach{
		Name: c.Name, Token: strings.TrimSpace(c.Token), PeerListen: c.PeerListen, PeerAdvertise: c.PeerAdvertise,
	})
	if err != nil {
		return err
	}
	return c.show(h, func() { printAttachedHub(h) })
}

func printAttachedHub(h admin.AttachedHub) {
	printf("attached hub %s, as node %s; portals: %s\n", h.Name, h.Node, strings.Join(h.Portals, ", "))
	if h.Problem != "" {
		printf("  %s\n", h.Problem)
	}
}

type spokeDetach struct {
	target
	output
	Name       string `arg:"" help:"The name under which the hub was attached."`
	AcceptLoss bool   `help:"Detach even if writes cannot be published within 30 s. They are then lost."`
}

// Run implements the command.
func (c *spokeDetach) Run(ctx context.Context) error {
	return c.done(c.spokeNode().DetachHub(ctx, admin.Detach{Name: c.Name, AcceptLoss: c.AcceptLoss}))
}

type spokeDrain struct {
	target
	output
	Check   bool          `help:"Change nothing, and fail if switching the node off now could lose data."`
	Timeout time.Duration `help:"Give up after this long. Default: no limit."`
}

// Help is shown by --help.
func (spokeDrain) Help() string {
	return `The node's share of the site's cache moves to the other nodes over the LAN, its writes are published, and the copies
of other nodes' journals move away. It goes on serving its clients, and takes a share again when it restarts.
If another node can take its NFS clients, /readyz fails from then on. Those clients move when the node stops.`
}

// Run implements the command.
func (c *spokeDrain) Run(ctx context.Context) error {
	if c.Check {
		return c.check(ctx)
	}
	if c.Timeout < 0 {
		return errors.New("--timeout must not be negative")
	}
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	bar := startBar("draining")
	d, err := c.spokeNode().Drain(ctx)
	bar.Stop()
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the node is not drained after %v; 'spokefs spoke drain --check' says whether it can be switched off", c.Timeout)
	}
	if err != nil {
		return err
	}
	return c.show(d, func() {
		printf("handed over %s and published %s; the node can be stopped\n", size(d.Bytes), plural.Count(d.Files, "file"))
	})
}

func (c *spokeDrain) check(ctx context.Context) error {
	s, err := c.spokeNode().Status(ctx)
	if err != nil {
		return err
	}
	if s.Link == nil {
		return errors.New("this is a hub node: name a spoke's node with --node or --socket")
	}
	risks := onlyAtNode(&s)
	err = c.show(object{"node": s.Node, "machine": s.Machine, "safe": len(risks) == 0, "risks": orEmpty(risks)}, func() {
		if len(risks) == 0 {
			printf("%s on %s has nothing that the hub lacks, and can be switched off\n", s.Node, s.Machine)
		}
	})
	if len(risks) > 0 {
		return fmt.Errorf("%s on %s has %s; 'spokefs spoke drain' waits for that", s.Node, s.Machine, strings.Join(risks, ", and "))
	}
	return err
}

// onlyAtNode describes what a spoke node has and the hub does not.
func onlyAtNode(s *admin.Status) (risks []string) {
	for _, n := range s.Namespaces {
		if changes := n.Dirty + n.Steps; changes > 0 {
			risks = append(risks, fmt.Sprintf("%s (%s) in %s", plural.Count(changes, "unpublished change"), size(n.Bytes), n.Name))
		}
	}
	if s.SiteCache != nil {
		for _, j := range s.SiteCache.Journals {
			if j.Orphaned {
				risks = append(risks, fmt.Sprintf("what may be the only copy of %s's journal of %s", j.Node, j.Namespace))
			}
		}
	}
	return risks
}
