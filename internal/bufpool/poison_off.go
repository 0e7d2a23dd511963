//go:build !invariants

package bufpool

const poisons = false
