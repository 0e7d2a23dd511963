// Package checkpoints destroys the nodes of real PyTorch jobs while they save, and resumes each job at another site. It is
// outside CI: use `make e2e-checkpoints`.
package checkpoints
