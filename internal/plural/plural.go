// Package plural puts numbers before nouns in messages.
package plural

import "fmt"

// Count returns "1 file" or "2 files", for a noun whose plural ends in s.
func Count[N ~int | ~int64 | ~uint32 | ~uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
