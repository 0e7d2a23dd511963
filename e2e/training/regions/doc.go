// Package regions runs the story of e2e/story with PyTorch and deploy/examples/fsdp. It is outside CI: use
// 'make e2e-regions'. It also has the benchmark of 'make bench-congestion'.
package regions
