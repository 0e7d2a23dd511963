// Package sim runs whole nodes by seed: the code of packages hubnode and spokenode, in a testing/synctest bubble, on
// simulated machines. It is tests only; `make sim SEED=n` replays one seed, `make soak SEEDS=n` runs many.
//
// # World
//
// Three hub nodes with replicas of their own on one log (consensus/model.Group), one bucket, two to four
// spokes with a disk, a clock and a link each, two clients at each. Clients work as those of FUSE do, through a
// kernel that keeps pages and attributes, as those of NFS, which keep nothing and compare the write verifier,
// or put and get whole objects. They share a few files, directories, objects and a log, so that they meet.
//
// The hub nodes run their real start, bucket ownership checks, reconcile loop, grant enforcement and garbage
// collector. The system group never fails, and Raft itself, TLS, joining and the front ends are not simulated.
//
// # A seed
//
// It draws which faults are on (faults_test.go says what each must leave whole). For a minute everything may
// fail and nothing may be wrong. Then all is healed, and every operation must end. At the end each node reads
// everything, and the hubs are looked at.
//
// # What is checked
//
//   - Names, links, listings, mode bits and contents are linearizable (porcupine; history_test.go). The bytes
//     of a file are a function of inode, offset and version, so that each read shows whether it is whole.
//   - What an fsync acknowledged is there at the end; each record appended to the log is in it once.
//   - The size that a stat gives of the log includes all synced records.
//   - A ledger does not change under its lock, and keeps each record that an fsync or an unlock has confirmed
//     (locks_test.go, in every other seed).
//   - No invalidation waits for a request that waits for it.
//   - ctime never goes back for one client.
//   - If a client's calls have failed or hung for a minute, some finding names the cause (findings_test.go). lasting_test.go
//     has faults that last so long.
//   - A client whose node has lost nothing gets no error (errors_test.go). The same holds for the jobs of the other seeds.
//   - The replicas are equal, and namespace.Check finds nothing.
//
// checkpoint_test.go has seeds of its own, for programs with an invariant across files, and ranks_test.go for a job on two nodes.
// So has writers_test.go, for jobs that share a node while one of them is in trouble. In openfiles_test.go a file stays open
// and is written while its node crashes at every step of a publish, or of its parking.
//
// # Replay
//
// The same seed gives the same trace, of which a hash is compared. Go runs goroutines that wake at one instant
// in any order, so what happens to an operation is drawn from what it is, not from when it comes (chance_test.go),
// and no two delays are equal. One thread runs it all. Nothing here reaches into a node: it uses only
// host.Host, hubnode.Deps, wire.Deps and spoke.Hub.
package sim
