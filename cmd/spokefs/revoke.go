package main

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

type revokeCmd struct {
	target
	Path       string `arg:"" help:"NAMESPACE for all that is held in it, or NAMESPACE:/path for what is at or below that."`
	AcceptLoss bool   `required:"" help:"Say that others may go on without what fsync has acknowledged at that spoke."`
}

// Help is the long text of --help.
func (*revokeCmd) Help() string {
	return `A file is held when a spoke is cut off that has acknowledged writes to it under --durable=spoke.
'spokefs status' at the hub lists such files. After this command other sites see them as they were last
published. If the spoke comes back, its writes are applied where nobody has changed the file, and else
put into /.spokefs-parked.`
}

// Run implements the command.
func (c *revokeCmd) Run(ctx context.Context) error {
	l := admin.Loss{Namespace: c.Path, Path: "/"}
	if p, ok := parsePlace(c.Path); ok {
		l = admin.Loss{Namespace: p.portal, Path: p.path}
	}
	released, err := c.node().AcceptLoss(ctx, l)
	for _, h := range released {
		printf("released %s:%s, dirty at %s\n", l.Namespace, h.Path, h.Node)
	}
	return err
}

// heldRows is how many held files status prints of a namespace; --json has all.
const heldRows = 20

// printWriteBack tells what of a namespace is not at the hub, where an operator may have to act.
func printWriteBack(n *admin.Namespace) {
	if n.Lapsed > 0 {
		printf("%s: the lease lapsed %v ago\n", n.Name, n.Lapsed.Round(time.Second))
	}
	if n.Steps > 0 {
		printf("%s: %d changes of names are not yet at the hub\n", n.Name, n.Steps)
	}
	if n.Journal != "" {
		printf("%s: durable=spoke on a %s journal; %d files and directories depend on it now\n", n.Name, n.Journal, n.SingleCopy)
	}
	if len(n.Held) == 0 {
		return
	}
	printf("%s: %d held for spokes that are cut off; see 'spokefs revoke --help'\n", n.Name, len(n.Held))
	rows := [][]string{{"  HELD", "DIRTY AT", "SINCE", "UNTIL"}}
	for _, h := range n.Held[:min(len(n.Held), heldRows)] {
		until := "it is back"
		if !h.Until.IsZero() {
			until = h.Until.Format(time.DateTime)
		}
		rows = append(rows, []string{"  " + h.Path, h.Node, h.Since.Format(time.DateTime), until})
	}
	table(rows)
}
