package namespace

import "github.com/spokefs/spokefs/fabric"

// Limits of commands.
const (
	MaxCommand = 1 << 20 // bytes, encoded
	MaxOps     = 1024    // in one command
	Slots      = 256     // per session
	SlotSeqs   = 32      // outstanding per slot
	MaxResult  = 512     // bytes of a result stored for a slot; a retry of a longer one gets ReadAgain, except with an Ordered
)

// Origin identifies a command by its sender and sequence number. The zero Origin is the hub itself, whose ops are
// idempotent.
type Origin struct {
	Session fabric.SessionID
	Epoch   uint64
	Slot    uint16
	Seq     uint32 // from 1 on, without gaps within a slot
}

// Command is a batch of ops. They are applied in order, and each succeeds or fails by itself.
type Command struct {
	From Origin
	Wall fabric.Time // the leader's time; Apply keeps it from going back
	Ops  []Op
}

// Op is one operation of the state machine. The set is closed: each has a row in opTable and an encoding in
// docs/internals/formats/command.md.
type Op interface {
	opcode() Opcode
	put(w *writer)
	get(r *reader)
}

// Opcode identifies an op in its encoding. Values are never reused.
type Opcode uint8

// The opcodes.
const (
	opMake           Opcode = 1
	opLink           Opcode = 2
	opReplace        Opcode = 3
	opRename         Opcode = 4
	opRemove         Opcode = 5
	opSetAttr        Opcode = 6
	opSetXattr       Opcode = 7
	opRemoveXattr    Opcode = 8
	opPublish        Opcode = 9
	opClone          Opcode = 10
	opCloneRange     Opcode = 11 // reserved
	opRenameExchange Opcode = 12 // unused: an exchange is a mode of Rename
	opDropHold       Opcode = 13
	opLock           Opcode = 14
	opUnlock         Opcode = 15
	opTestLock       Opcode = 16
	opMarkDirty      Opcode = 17
	opMarkClean      Opcode = 18
	opKeepMarks      Opcode = 19
	opAllot          Opcode = 20
	opNextCookie     Opcode = 21
	opReintegrate    Opcode = 22
	opReserveInodes  Opcode = 23
	opClaimClient    Opcode = 24
	opReleaseClient  Opcode = 25
	opReclaimOrphan  Opcode = 26
	opQueues         Opcode = 27
	opCacheLock      Opcode = 28
	opReturnLock     Opcode = 29
	opOrdered        Opcode = 30
	opKeepContent    Opcode = 31
	opOpenSession    Opcode = 32
	opCloseSession   Opcode = 33
	opExpireSession  Opcode = 34
	opGrantW         Opcode = 35
	opDropW          Opcode = 36
	opReopen         Opcode = 37
	opAddInterest    Opcode = 38
	opDropInterest   Opcode = 39
	opRevoke         Opcode = 40
	opAcceptLoss     Opcode = 41
	opNoteParked     Opcode = 42
	opExpireClient   Opcode = 43
	opEndPins        Opcode = 44
	opFollows        Opcode = 45
	opCopyFile       Opcode = 46
	opNearby         Opcode = 47
	opPackBegin      Opcode = 48
	opPackEnd        Opcode = 49
	opPin            Opcode = 50
	opUnpin          Opcode = 51
	opMarkBegin      Opcode = 52
	opDoom           Opcode = 53
	opSpare          Opcode = 54
	opSweep          Opcode = 55
	opCondemn        Opcode = 56
	opRestorePacks   Opcode = 57
	opDeletePacks    Opcode = 58
	opForget         Opcode = 59
	opDropPacks      Opcode = 60
	opSetPacks       Opcode = 61
	opDrain          Opcode = 62
	opWasDropped     Opcode = 63
	opInit           Opcode = 64
	opTakeSnapshot   Opcode = 65
	opDropSnapshot   Opcode = 66
	opSweepSnapshot  Opcode = 67
	opSetSchedule    Opcode = 68
	opSetQuota       Opcode = 69
	opDropQuota      Opcode = 70
	opAdopt          Opcode = 71
	opReserve        Opcode = 72
	opReborn         Opcode = 73
	opConfirm        Opcode = 74
	opSaved          Opcode = 75
	opRepair         Opcode = 76
	opAddCatalogue   Opcode = 77
	opStartImport    Opcode = 84
	opHaltImport     Opcode = 85
	opImportPage     Opcode = 86
	opMigrate        Opcode = 87
	opAnnounce       Opcode = 254
	opSetLimits      Opcode = 255

	opStartImportWith Opcode = 88
	opDescribedPage   Opcode = 89
	opSetExport       Opcode = 90
	opSourcePage      Opcode = 91
	opMergePage       Opcode = 92
	opForgetObjects   Opcode = 93
	opEndImport       Opcode = 94
	opSetExcludes     Opcode = 95
	opRecordDigests   Opcode = 96
	opReadDirs        Opcode = 97
	opMoveImport      Opcode = 110
	opSaveQuotas      Opcode = 111
	opTrackAccess     Opcode = 112
	opCorrectClock    Opcode = 120
)

// Expect is the inode that a name referred to (0 if none) when the hub recorded the op's intents. If the name has
// changed since, Apply changes nothing and returns Raced, and the hub starts over. Unchecked disables the test.
type Expect struct {
	Ino       fabric.Ino
	Unchecked bool
}
