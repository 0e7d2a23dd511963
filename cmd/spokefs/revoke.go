package main

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

type revokeCmd struct {
	target
	output
	Path       string `arg:"" help:"NAMESPACE for all of its held files, or NAMESPACE:/PATH or a path on a mount for those at or below it."`
	AcceptLoss bool   `required:"" help:"Confirm that other sites may continue without writes that fsync has acknowledged at that spoke."`
}

// Help is shown by --help.
func (*revokeCmd) Help() string {
	return `A file is held when a spoke that has acknowledged writes to it under --durable=spoke becomes unreachable.
'spokefs status' at the hub lists held files. After this command, other sites see them as they were last
published. If the spoke comes back, its writes are applied to unchanged files, and moved to /.spokefs-parked
otherwise.

The hub also undoes the creates, renames and removals that the same user made after closing a lost file, anywhere
in that portal. That brings the last whole checkpoint back. 'spokefs parked' lists all that it takes back.`
}

// Run implements the command.
func (c *revokeCmd) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, inNamespace)
	if err != nil {
		return err
	}
	l := admin.Loss{Namespace: p.portal, Path: p.path}
	released, err := c.node().AcceptLoss(ctx, l)
	if err != nil && len(released) == 0 {
		return err
	}
	return errors.Join(err, c.show(released, func() {
		for _, h := range released {
			if h.Path != "" { // otherwise its writer had removed it
				printf("released %s:%s, dirty at %s\n", l.Namespace, h.Path, h.Node)
			}
		}
	}))
}

// heldRows is how many of a namespace's held files status prints; --json has all.
const heldRows = 20

// printWriteBack reports a namespace's data that has not reached the hub.
func printWriteBack(n *admin.Namespace) {
	if n.Lapsed > 0 {
		printf("%s: the lease lapsed %v ago\n", n.Name, n.Lapsed.Round(time.Second))
	}
	if n.Hub != nil && n.Hub.HasParked {
		printf("%s: parked files wait for you; see 'spokefs parked %[1]s'\n", n.Name)
	} else if n.Hub == nil && n.Parked > 0 {
		printf("%s: this node has parked files since it started; see 'spokefs parked %[1]s' at the hub\n", n.Name)
	}
	if n.Steps > 0 {
		printf("%s: %d deferred operations have not reached the hub\n", n.Name, n.Steps)
	}
	if n.CopyAt != "" {
		printf("%s: durable=spoke, with a second copy of the journal at %s\n", n.Name, n.CopyAt)
	} else if n.Journal != "" {
		printf("%s: durable=spoke on a %s journal; it now has the only copy of %s\n",
			n.Name, n.Journal, plural.Count(n.SingleCopy, "changed path"))
	}
	if len(n.Held) == 0 {
		return
	}
	printf("%s: %d held for unreachable spokes; see 'spokefs revoke --help'\n", n.Name, len(n.Held))
	rows := [][]string{{"  HELD", "DIRTY AT", "SINCE", "UNTIL"}}
	for _, h := range n.Held[:min(len(n.Held), heldRows)] {
		until := "the spoke is back"
		if !h.Until.IsZero() {
			until = h.Until.Format(time.DateTime)
		}
		rows = append(rows, []string{"  " + h.Path, h.Node, h.Since.Format(time.DateTime), until})
	}
	table(rows)
}
