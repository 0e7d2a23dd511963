package main

import (
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// describeRaise says when the hub will raise its cluster version, or why it will not.
func describeRaise(p *system.PendingRaise) string {
	switch {
	case p.Held:
		return fmt.Sprintf("version %d is held back until you run 'spokefs hub raise'", p.To)
	case p.Obstacle != "":
		return fmt.Sprintf("version %d comes a day after the last node is upgraded; %s", p.To, p.Obstacle)
	case p.At.IsZero():
		return fmt.Sprintf("version %d comes a day after the last node is upgraded", p.To)
	}
	return fmt.Sprintf("the hub raises it to %d at %s, which ends rollbacks; 'spokefs hub raise --hold' prevents that",
		p.To, p.At.Local().Format(time.DateTime+" MST"))
}
