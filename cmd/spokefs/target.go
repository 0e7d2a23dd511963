package main

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
)

// target selects the node that a command talks to.
type target struct {
	Socket  string `help:"The node's admin socket, or its data directory. Default: the node of 'spokefs up', or else the one that was set up on this machine." env:"SPOKEFS_SOCKET" placeholder:"PATH"`
	Context string `help:"The hub of this 'spokefs login'. Default: $SPOKEFS_CONTEXT or the current context, unless a socket is given." placeholder:"NAME"`
	Node    string `help:"Have the hub run the command at this hub node, spoke or SPOKE/NODE." placeholder:"NAME"`
}

// talksToNode marks the commands that embed a target.
func (target) talksToNode() {}

const contextVariable = "SPOKEFS_CONTEXT"

// remote returns a client of the hub that the user has logged in to, or nil if the command is for an admin socket.
func (t target) remote() (*api.Client, error) {
	if t.Context == "" && t.Socket != "" {
		return nil, nil
	}
	f, err := loadContexts()
	if err != nil {
		return nil, err
	}
	name := cmp.Or(t.Context, os.Getenv(contextVariable), f.Current)
	if name == "" {
		return nil, nil
	}
	h, err := f.named(name)
	if err != nil {
		return nil, err
	}
	return h.client()
}

// unreachable is a transport that fails every request.
type unreachable struct{ why error }

func (u unreachable) RoundTrip(*http.Request) (*http.Response, error) { return nil, u.why }

// node returns a client of the node. Without --socket it prefers the hub of 'spokefs up'.
func (t target) node() *admin.Client { return t.dial("hub", "spoke") }

// spokeNode is node for commands about what clients see. It prefers the spoke of 'spokefs up'.
func (t target) spokeNode() *admin.Client { return t.dial("spoke", "hub") }

func (t target) dial(roles ...string) *admin.Client {
	switch hub, err := t.remote(); {
	case err != nil:
		return admin.NewClient(unreachable{err})
	case hub != nil:
		return hub.Admin().At(t.Node)
	case t.Node != "": // only a hub reaches other nodes
		return t.dialSocket("hub", "spoke").At(t.Node)
	}
	return t.dialSocket(roles...)
}

func (t target) dialSocket(roles ...string) *admin.Client {
	path := cmp.Or(t.Socket, defaultData())
	if expanded, err := config.ExpandHome(path); err == nil {
		path = expanded
	}
	if st, err := os.Stat(path); t.Socket != "" && (err != nil || !st.IsDir()) {
		return admin.Dial(path)
	}
	for _, role := range append([]string{""}, roles...) {
		if _, err := os.Stat(socketOf(filepath.Join(path, role))); err == nil {
			return admin.Dial(socketOf(filepath.Join(path, role)))
		}
	}
	for _, role := range roles {
		socket := socketOf(setup.DefaultLayout(setup.Role(role)).Data)
		if _, err := os.Stat(socket); err == nil && t.Socket == "" {
			return admin.Dial(socket)
		}
	}
	return admin.Dial(socketOf(path))
}

// socketOf returns the admin socket of the node with that data directory.
func socketOf(data string) string { return filepath.Join(data, "admin.sock") }
