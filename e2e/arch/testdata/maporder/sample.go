// Package maporder has three iterations that the check must find, and two that it must accept.
package maporder

import (
	"maps"
	"slices"
)

type set map[int]bool

func bad(m map[int]bool, s set) (out []int) {
	for k := range m {
		out = append(out, k)
	}
	for k := range s {
		out = append(out, k)
	}
	return slices.AppendSeq(out, maps.Keys(m))
}

func good(m map[int]bool) (sum int, keys []int) {
	for k := range m { // a sum is the same in any order
		sum += k
	}

	return sum, slices.Sorted(maps.Keys(m))
}
