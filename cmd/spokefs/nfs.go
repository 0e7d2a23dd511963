package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

type nfsCmd struct {
	Clients nfsClients `cmd:"" help:"List the NFS clients of a node or, at a hub, of all nodes."`
	End     nfsEnd     `cmd:"" help:"Free the opens and locks of an NFS client."`
}

// nfsNodes chooses the nodes that a command about NFS clients asks.
type nfsNodes struct {
	target
	Spoke string `help:"At a hub, ask only the nodes of this spoke." placeholder:"NAME"`
}

const (
	nodesAtOnce = 32
	nodeTimeout = 10 * time.Second
)

// names returns the nodes that the hub is to ask, or only the target's own name if that is no hub.
func (n nfsNodes) names(ctx context.Context) (names []string, err error) {
	if n.Node != "" {
		return []string{n.Node}, nil
	}
	view, err := n.node().Fabric(ctx)
	if fabric.CodeOf(err) == fabric.Unsupported && n.Spoke == "" {
		return []string{""}, nil
	}
	for _, node := range view.Hubs {
		if n.Spoke == "" {
			names = append(names, node.Name)
		}
	}
	for _, node := range view.Spokes {
		if spoke, _, connected := strings.Cut(node.Name, "/"); connected && (n.Spoke == "" || n.Spoke == spoke) {
			names = append(names, node.Name)
		}
	}
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("no node of a spoke %q is connected", n.Spoke)
	}
	return names, err
}

// list returns the clients of the nodes that answer, each with the name by which its node was reached.
func (n nfsNodes) list(ctx context.Context) (clients []admin.NFSClient, via []string, err error) {
	names, err := n.names(ctx)
	if err != nil {
		return nil, nil, err
	}
	lists := make([][]admin.NFSClient, len(names))
	errs := make([]error, len(names))
	var asking errgroup.Group
	asking.SetLimit(nodesAtOnce)
	for i, name := range names {
		asking.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
			defer cancel()
			if lists[i], errs[i] = n.at(name).NFSClients(ctx); errs[i] != nil && name != "" {
				errs[i] = fmt.Errorf("%s: %w", name, errs[i])
			}
			return nil
		})
	}
	asking.Wait()
	for i, list := range lists {
		via = append(via, slices.Repeat(names[i:i+1], len(list))...)
	}
	return slices.Concat(lists...), via, errors.Join(errs...)
}

func (n nfsNodes) at(name string) *admin.Client {
	n.Node = name
	return n.node()
}

func printNFSClients(clients []admin.NFSClient) {
	rows := [][]string{{"ADDRESS", "NODE", "VERSION", "CALLS", "READ", "WRITTEN", "OPENS", "LOCKS", "NAME"}}
	for _, c := range clients {
		rows = append(rows, []string{
			c.Address, c.Node, c.Version, fmt.Sprint(c.Calls), size(c.Read), size(c.Written),
			fmt.Sprint(c.Opens), fmt.Sprint(c.Locks), c.Name,
		})
	}
	table(rows)
}

type nfsClients struct {
	nfsNodes
	output
}

// Run implements the command.
func (c *nfsClients) Run(ctx context.Context) error {
	clients, _, err := c.list(ctx)
	if err != nil && len(clients) == 0 {
		return err
	}
	return errors.Join(c.show(orEmpty(clients), func() { printNFSClients(clients) }), err)
}

type nfsEnd struct {
	nfsNodes
	output
	Address string `arg:"" help:"The client's IP address."`
	Name    string `help:"End only the client of this name, if several share the address."`
}

// Help is shown by --help.
func (nfsEnd) Help() string {
	return `Use it for a machine that has died or hangs while it holds a lock. A version 4 client that still runs connects again, and its
programs get EIO on the files that they had locked exclusively. A version 3 client is not told, and goes on without its locks.
To keep a client out, change the portal's --clients.`
}

// Run implements the command.
func (c *nfsEnd) Run(ctx context.Context) error {
	addr, err := netip.ParseAddr(c.Address)
	if err != nil {
		return fmt.Errorf("%q is not an IP address", c.Address)
	}
	id := admin.NFSClientID{Address: addr.Unmap().String(), Name: c.Name}
	nodes, err := c.nodesOf(ctx, id)
	if err != nil {
		return err
	}
	var ended []admin.NFSClient
	for _, node := range nodes {
		some, err := c.at(node).EndNFSClients(ctx, id)
		if err != nil {
			return err
		}
		ended = append(ended, some...)
	}
	return c.show(orEmpty(ended), func() {
		printLine("ended:")
		printNFSClients(ended)
	})
}

// nodesOf returns the nodes that serve a client. Two sites may use the same addresses, so they must be of one spoke.
func (c *nfsEnd) nodesOf(ctx context.Context, id admin.NFSClientID) (nodes []string, err error) {
	clients, via, err := c.list(ctx)
	spokes := map[string]bool{}
	for i, client := range clients {
		if client.Address == id.Address && (id.Name == "" || client.Name == id.Name) {
			spoke, _, _ := strings.Cut(via[i], "/")
			spokes[spoke] = true
			nodes = append(nodes, via[i])
		}
	}
	switch nodes = slices.Compact(nodes); {
	case len(nodes) == 0:
		return nil, errors.Join(fmt.Errorf("found no such client at %s; see 'spokefs nfs clients'", id.Address), err)
	case len(spokes) > 1:
		return nil, fmt.Errorf("%s is a client of %s: choose with --spoke or --node", id.Address, strings.Join(nodes, " and "))
	}
	return nodes, nil
}
