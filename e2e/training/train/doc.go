// Package train tests what a training job uses, with real processes and mounts: `spokefs bench
// train`, plans, the Python sampler wrapper, and warm, pin and evict.
package train
