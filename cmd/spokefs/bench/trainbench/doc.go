// Package trainbench measures how busy a storage system keeps the accelerators of a training job.
//
// A Workload describes a synthetic Dataset and the job that reads it. Job.Run reads the set from a
// Target the way a PyTorch DataLoader would, checks every byte, and reports accelerator utilisation
// (AU) as MLPerf Storage defines it: compute time over run time, without the first step. Trace.Run
// does the same for a list of timed reads. Run compares the local disk with spokes that it starts
// behind a shaped link, and is what `spokefs bench train` calls.
package trainbench
