// Package slurm tests the scripts in deploy/slurm with a real Slurm of one node, a hub, a spoke and a FUSE mount.
package slurm
