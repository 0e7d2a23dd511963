// Package randperm reproduces the permutations of PyTorch's torch.randperm on the CPU, the order in which
// DistributedSampler hands them to each rank, and the shuffles of NumPy and Python.
package randperm

// MaxN is the largest n for which Perm matches PyTorch, which switches to 64-bit draws above it.
const MaxN = (1<<32-1)/20 - 1

// Perm returns torch.randperm(n, generator=torch.Generator().manual_seed(seed)) for 0 <= n <= MaxN.
// PyTorch's CPU generator uses only the low 32 bits of a seed.
func Perm(seed uint32, n int) []int32 {
	g := NewGenerator(seed)
	return g.Perm(n)
}

// Perm returns torch.randperm(n), which takes the next n-1 draws.
func (g *Generator) Perm(n int) []int32 {
	p := Identity(n)
	for i := 0; i < n-1; i++ {
		j := i + int(g.mt.next()%uint32(n-i))
		p[i], p[j] = p[j], p[i]
	}
	return p
}

// Identity returns the numbers below n in order.
func Identity(n int) []int32 {
	p := make([]int32, n)
	for i := range p {
		p[i] = int32(i)
	}
	return p
}

// Shard returns the part of order that DistributedSampler gives to one of replicas ranks: order is
// padded from its head to a multiple of replicas, and the rank takes every replicas-th element.
// It requires 0 <= rank < replicas.
func Shard(order []int32, replicas, rank int) []int32 {
	out := make([]int32, (len(order)+replicas-1)/replicas)
	for i := range out {
		out[i] = order[(rank+i*replicas)%len(order)]
	}
	return out
}
