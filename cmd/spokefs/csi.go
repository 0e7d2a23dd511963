package main

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/spokefs/spokefs/protocols/csi"
)

type csiCmd struct {
	Controller csiControllerCmd `cmd:"" help:"Create, expand, copy and delete volumes and snapshots through the hub's admin API."`
	Node       csiNodeCmd       `cmd:"" help:"Mount volumes into pods through the spoke of this machine."`
}

// csiService has the flags that both services have.
type csiService struct {
	logging
	output
	Endpoint string `help:"Socket on which to serve." default:"unix:///csi/csi.sock" placeholder:"URL"`
}

func (c csiService) announce() error {
	return c.show(object{"ready": true, "endpoint": c.Endpoint}, func() { printLine("ready") })
}

type csiControllerCmd struct {
	csiService
	API       []string `required:"" name:"api" help:"Address of the hub's admin API, such as https://hub:7443. Repeat it for more hub nodes." placeholder:"URL"`
	TokenFile string   `required:"" help:"File with an API token that has the role admin in the namespaces of the volumes." type:"path" placeholder:"FILE"`
	CAFile    string   `name:"ca-file" help:"File with the authority of the API's certificate. Default: those of the system." type:"path" placeholder:"FILE"`
}

// Help is shown by --help.
func (csiControllerCmd) Help() string {
	return `Serves the CSI controller service of the driver csi.spokefs.io until it is interrupted. It keeps no state, and follows
changes of the two files. The Helm chart runs it beside Kubernetes' provisioner.`
}

// Run implements the command.
func (c *csiControllerCmd) Run(ctx context.Context) error {
	controller, err := csi.NewController(csi.ControllerConfig{
		URLs: trimmed(c.API), TokenFile: c.TokenFile, CAFile: c.CAFile, Version: version(), Log: c.logger(),
	})
	if err != nil {
		return err
	}
	l, err := csi.Listen(c.Endpoint)
	if err != nil {
		return err
	}
	defer l.Close()
	if err := c.announce(); err != nil {
		return err
	}
	return controller.Serve(ctx, l)
}

type csiNodeCmd struct {
	csiService
	NodeID string `required:"" name:"node-id" help:"Name of this node in Kubernetes." placeholder:"NAME"`
	Data   string `required:"" help:"Data directory of the spoke of this machine." type:"path" placeholder:"DIR"`
}

// Help is shown by --help.
func (csiNodeCmd) Help() string {
	return `Serves the CSI node service of the driver csi.spokefs.io until it is interrupted. It needs root. The spoke makes and serves
the mounts, so pods keep them when this command ends.`
}

// Run implements the command.
func (c *csiNodeCmd) Run(ctx context.Context) error {
	if c.NodeID == "" || len(c.NodeID) > 256 {
		return errors.New("--node-id must have 1 to 256 bytes")
	}
	l, err := csi.Listen(c.Endpoint)
	if err != nil {
		return err
	}
	defer l.Close()
	if err := c.announce(); err != nil {
		return err
	}
	return csi.ServeNode(ctx, l, csi.NodeConfig{
		NodeID: c.NodeID, Socket: socketOf(c.Data), ClaimsDir: filepath.Join(c.Data, "csi-claims"), Version: version(), Log: c.logger(),
	})
}
