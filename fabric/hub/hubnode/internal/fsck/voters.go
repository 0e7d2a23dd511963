package fsck

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/internal/notice"
)

// Replica is one hub node's state of a group. All replicas of a comparison are at the same index of the log.
type Replica struct {
	Node   string
	Digest string
	Err    error // why it has no digest
}

// Compare returns the replicas of a group, or none if it has only one.
type Compare func(context.Context) ([]Replica, error)

// Check notes the nodes that differ, and reports whether there are any. A node that could not be compared is no
// problem, so the caller gets a warning.
func (compare Compare) Check(ctx context.Context, note Note) (differ bool, _ error) {
	all, err := compare(ctx)
	if err != nil {
		return false, fmt.Errorf("comparing the hub's nodes: %w", err)
	}
	problems, warnings := judge(all)
	notice.Send(ctx, warnings...)
	for _, p := range problems {
		note(maintenance.Finding{What: p})
	}
	return len(problems) > 0, nil
}

// judge blames a node only if a majority of all voters agrees on another state.
func judge(all []Replica) (problems, warnings []string) {
	agreeing := map[string][]string{}
	var majority string
	var compared []Replica
	for _, r := range all {
		switch {
		case errors.Is(r.Err, fabric.Corrupt):
			problems = append(problems, fmt.Sprintf("hub node %s cannot read its metadata; %s", r.Node, howToReplace(r.Node)))
		case r.Err != nil:
			warnings = append(warnings, fmt.Sprintf("hub node %s was not compared with the others, because it is down or lags", r.Node))
		default:
			compared = append(compared, r)
			agreeing[r.Digest] = append(agreeing[r.Digest], r.Node)
			if len(agreeing[r.Digest]) > len(all)/2 {
				majority = r.Digest
			}
		}
	}
	var sides []string
	for _, r := range compared {
		if majority != "" && r.Digest != majority {
			problems = append(problems, fmt.Sprintf("hub node %s has other metadata than %s; %s",
				r.Node, strings.Join(agreeing[majority], " and "), howToReplace(r.Node)))
		}
		if side := agreeing[r.Digest]; side[0] == r.Node {
			sides = append(sides, strings.Join(side, " and "))
		}
	}
	if majority == "" && len(sides) > 1 {
		problems = append(problems, fmt.Sprintf("the metadata differs between hub nodes (%s), and no majority agrees; "+
			"run fsck at each of them with --node, keep those of one state that has no other problem, "+
			"and replace the others with 'spokefs hub remove'", strings.Join(sides, "; ")))
	}
	return problems, warnings
}

func howToReplace(node string) string {
	return fmt.Sprintf("replace it: run 'spokefs hub remove %s' at another node, and join it again with an empty data directory", node)
}
