package main

import (
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/internal/feature"
)

// raiseAdvice returns lines that say what 'hub raise' would bring, or "" if it would bring nothing. current is 0 at a
// spoke that has not reached its hub.
func raiseAdvice(current, newest uint32) string {
	var gains strings.Builder
	for _, gain := range feature.Gains(current, newest) {
		fmt.Fprintf(&gains, "    - %s\n", gain)
	}
	if current == 0 || gains.Len() == 0 {
		return ""
	}
	return fmt.Sprintf("  Once all nodes support version %d, run 'spokefs hub raise' at the hub. Then:\n%s", newest, &gains)
}
