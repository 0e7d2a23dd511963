package nfs

import "context"

// The server has no locks for NFS clients. It still answers the lock manager's protocol (NLM version 4), because a
// client that finds no lock manager keeps looking for one, and the program that wants the lock hangs.

const (
	programNLM = 100021
	versionNLM = 4

	nlmGranted = 0
	nlmNoLocks = 2 // ENOLCK to the program

	maxNetobj = 1024
)

// refuseLocks answers NLM. Nothing can be locked, so unlocking always succeeds.
func refuseLocks(_ context.Context, r *request) uint32 {
	var results []uint32
	switch r.proc {
	case 0, 23: // NULL, FREE_ALL
		return acceptSuccess
	case 1, 2, 22: // TEST, LOCK, NM_LOCK
		results = []uint32{nlmNoLocks}
	case 3, 4: // CANCEL, UNLOCK
		results = []uint32{nlmGranted}
	case 20: // SHARE, whose reply has a sequence number
		results = []uint32{nlmNoLocks, 0}
	case 21: // UNSHARE
		results = []uint32{nlmGranted, 0}
	default:
		return acceptProcUnavail
	}
	cookie := r.in.opaque(maxNetobj)
	if r.in.bad {
		return acceptGarbageArgs
	}
	r.out.opaque(cookie)
	r.out.p = appendWords(r.out.p, results...)
	return acceptSuccess
}
