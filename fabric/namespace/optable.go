package namespace

import "github.com/spokefs/spokefs/fabric"

// opInfo is what the state machine, the hub and the spoke need to know about one kind of op.
type opInfo struct {
	name  string // in operation IDs; never changes
	flags opFlags
	new   func() Op
	apply func(*machine, Op) OpResult
}

type opFlags uint8

const (
	byHub       opFlags = 0         // only the hub itself may send it
	bySession   opFlags = 1 << iota // only a session may send it
	readOnlyOK                      // even a read-only session may send it
	deferrable                      // it may be the Op of a DeferredOp
	deduplicate                     // a retransmitted NFS request gets the stored result
)

// opTable has a row for each opcode in use.
var opTable [256]opInfo

// The table is filled here because Reintegrate applies other ops, so an initializer would refer to itself.
func init() {
	const namespaceOp = bySession | deferrable | deduplicate

	// Names, attributes and content
	register("make", namespaceOp, (*machine).make)
	register("link", namespaceOp, (*machine).link)
	register("rename", namespaceOp, (*machine).rename)
	register("remove", namespaceOp, (*machine).remove)
	register("setattr", namespaceOp, (*machine).setAttr)
	register("replace", bySession, (*machine).replace)
	register("setxattr", bySession, (*machine).setXattr)
	register("removexattr", bySession, (*machine).removeXattr)
	register("publish", bySession, (*machine).publish)
	register("clone", bySession, (*machine).clone)
	register("copyfile", bySession, (*machine).copyFile)
	register("drophold", bySession|readOnlyOK, (*machine).dropHold)

	// Locks
	register("cachelock", bySession, (*machine).cacheLock)
	register("returnlock", bySession, (*machine).returnLock)
	register("lock", bySession, (*machine).lock)
	register("unlock", bySession, (*machine).unlock)
	register("testlock", bySession, (*machine).testLock)

	// Deferred ops and dirty markers. Reintegrate is applied with its group; see tryGroup.
	register("allot", bySession, (*machine).allot)
	register("nextcookie", bySession, (*machine).nextCookie)
	register("markdirty", bySession, (*machine).markDirty)
	register("markclean", bySession, func(m *machine, o *MarkClean) OpResult { return m.clearMarkers(o) })
	register("keepmarks", bySession, (*machine).keepMarks)
	register("acceptloss", byHub, func(m *machine, o *AcceptLoss) OpResult { return m.clearMarkers(o) })
	register("noteparked", byHub, (*machine).noteParked)
	register("ordered", bySession, func(*machine, *Ordered) OpResult { return OpResult{Code: fabric.Invalid} }) // see applyGroup
	register("follows", bySession, func(*machine, *Follows) OpResult { return OpResult{} })                     // see refuseIfEarly
	register("queues", bySession, func(*machine, *Queues) OpResult { return OpResult{Code: fabric.Invalid} })   // likewise
	register("nearby", bySession, func(*machine, *Nearby) OpResult { return OpResult{} })
	register("readdirs", byHub, (*machine).readDirs)
	register("keepcontent", bySession, (*machine).keepContent)

	// Sessions and rights
	register("init", byHub, (*machine).init)
	register("opensession", byHub, (*machine).openSession)
	register("closesession", byHub, (*machine).closeSession)
	register("expiresession", byHub, (*machine).expireSession)
	register("reopen", byHub, (*machine).reopen)
	register("announce", byHub, (*machine).announce)
	register("wasdropped", bySession, (*machine).wasDropped)
	register("setlimits", byHub, (*machine).setLimits)
	register("addinterest", byHub, (*machine).addInterest)
	register("dropinterest", byHub, (*machine).dropInterest)
	register("grantw", byHub, (*machine).grantW)
	register("dropw", byHub, func(m *machine, o *DropW) OpResult { return m.dropAllW(o.Session, o.Inos) })
	register("revoke", byHub, (*machine).revoke)

	// NFS clients
	register("claimclient", bySession|readOnlyOK, (*machine).claimClient)
	register("releaseclient", bySession|readOnlyOK, (*machine).releaseClient)
	register("reclaimorphan", bySession|readOnlyOK, (*machine).reclaimOrphan)
	register("expireclient", byHub, (*machine).expireClient)

	// Packs and garbage collection
	register("packbegin", byHub, (*machine).packBegin)
	register("packend", byHub, (*machine).packEnd)
	register("pin", byHub, (*machine).pin)
	register("endpins", bySession, (*machine).endPins)
	register("unpin", byHub, (*machine).unpinRefs)
	register("markbegin", byHub, (*machine).markBegin)
	register("doom", byHub, (*machine).doom)
	register("spare", byHub, (*machine).spareNodes)
	register("sweep", byHub, (*machine).sweep)
	register("condemn", byHub, (*machine).condemn)
	register("restorepacks", byHub, (*machine).restorePacks)
	register("deletepacks", byHub, (*machine).deletePacks)
	register("forget", byHub, (*machine).forget)
	register("droppacks", byHub, (*machine).dropPacks)
	register("setpacks", byHub, (*machine).setPacks)
	register("drain", byHub, (*machine).drain)

	// Snapshots
	register("takesnapshot", byHub, (*machine).takeWholeSnapshot)
	register("dropsnapshot", byHub, (*machine).dropSnapshot)
	register("sweepsnapshot", byHub, (*machine).sweepSnapshot)
	register("addcatalogue", byHub, (*machine).addCatalogue)
	register("trackaccess", byHub, (*machine).trackAccess)
	register("setschedule", byHub, (*machine).setSchedule)

	// Quotas
	register("savequotas", byHub, (*machine).saveQuotas)
	register("setquota", byHub, (*machine).setQuota)
	register("dropquota", byHub, (*machine).dropQuota)
	register("adopt", byHub, (*machine).adopt)
	register("reserve", bySession|readOnlyOK, (*machine).reserve)
	register("reserveinodes", bySession, (*machine).reserveInodes)

	// Imports and exports
	register("startimport", byHub, (*machine).startImport)
	register("haltimport", byHub, (*machine).haltImport)
	register("migrate", byHub, (*machine).migrate)
	register("startimportwith", byHub, (*machine).startImportWith)
	register("mergepage", byHub, (*machine).mergePage)
	register("forgetobjects", byHub, (*machine).forgetObjects)
	register("endimport", byHub, (*machine).endImport)
	register("moveimport", byHub, (*machine).moveImport)
	register("recorddigests", byHub, (*machine).recordDigests)
	register("setexcludes", byHub, (*machine).setExcludes)
	register("setexport", byHub, (*machine).setExport)

	// Backup, restore and repair
	register("saved", byHub, (*machine).saved)
	register("correctclock", byHub, (*machine).correctClock)
	register("reborn", byHub, (*machine).beginHistory)
	register("confirm", byHub, (*machine).confirm)
	register("repair", byHub, (*machine).repair)

	registerRetired()
}

// register adds the row of the op type that apply takes.
func register[T any, P interface {
	*T
	Op
}](name string, flags opFlags, apply func(*machine, P) OpResult) {
	opTable[P(nil).opcode()] = opInfo{
		name:  name,
		flags: flags,
		new:   func() Op { return P(new(T)) },
		apply: func(m *machine, o Op) OpResult { return apply(m, o.(P)) },
	}
}

func infoOf(o Op) *opInfo { return &opTable[o.opcode()] }

func (i *opInfo) is(f opFlags) bool { return i.flags&f != 0 }

// newOp returns an empty op, or nil if the opcode is not in use.
func newOp(code Opcode) Op {
	if opTable[code].new == nil {
		return nil
	}
	return opTable[code].new()
}

// SessionMaySend returns Invalid for an op that only the hub may send, ReadOnly for one that a read-only session may
// not send, and otherwise OK.
func SessionMaySend(o Op, readOnly bool) fabric.Code {
	switch {
	case o == nil || !infoOf(o).is(bySession):
		return fabric.Invalid
	case readOnly && !infoOf(o).is(readOnlyOK):
		return fabric.ReadOnly
	}
	return fabric.OK
}
