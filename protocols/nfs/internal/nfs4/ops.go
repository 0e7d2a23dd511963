package nfs4

import (
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric/observe"
)

// operation is one row of the table of version 4.
type operation struct {
	// run decodes all arguments first, and appends the results that follow the status.
	run func(c *compound, ctx context.Context) error
	// metric is its name in metrics, which is that of version 3 where there is one. Without a name, only failures count.
	metric string
	traits traits
}

type traits uint8

const (
	// sessionless operations may be a compound's only one, without SEQUENCE.
	sessionless traits = 1 << iota
	// changes wait for their outcome; see compound.beginChange.
	changes
)

// operations are by number. Those that are missing belong to version 4.0, pNFS or other optional features.
var operations = [opRemoveXattr + 1]operation{
	v4.OP_EXCHANGE_ID:          {(*compound).exchangeID, "session", sessionless},
	v4.OP_CREATE_SESSION:       {(*compound).createSession, "session", sessionless},
	v4.OP_BIND_CONN_TO_SESSION: {(*compound).bindConnection, "session", sessionless},
	v4.OP_DESTROY_SESSION:      {(*compound).destroySession, "session", sessionless},
	v4.OP_DESTROY_CLIENTID:     {(*compound).destroyClient, "session", sessionless},
	v4.OP_BACKCHANNEL_CTL:      {(*compound).controlBackChannel, "session", 0},
	v4.OP_RECLAIM_COMPLETE:     {(*compound).completeReclaim, "session", 0},
	v4.OP_SEQUENCE:             {run: (*compound).sequence},
	v4.OP_TEST_STATEID:         {run: (*compound).testStateIDs},
	v4.OP_FREE_STATEID:         {run: (*compound).freeStateID},

	v4.OP_PUTFH:           {run: (*compound).putHandle},
	v4.OP_PUTROOTFH:       {run: (*compound).putRoot},
	v4.OP_PUTPUBFH:        {run: (*compound).putRoot},
	v4.OP_GETFH:           {run: (*compound).getHandle},
	v4.OP_SAVEFH:          {run: (*compound).saveHandle},
	v4.OP_RESTOREFH:       {run: (*compound).restoreHandle},
	v4.OP_SECINFO:         {run: (*compound).securityOfName},
	v4.OP_SECINFO_NO_NAME: {run: (*compound).securityOfHandle},
	v4.OP_LOOKUP:          {(*compound).lookup, "lookup", 0},
	v4.OP_LOOKUPP:         {(*compound).lookupParent, "lookup", 0},

	v4.OP_ACCESS:   {(*compound).access, "access", 0},
	v4.OP_GETATTR:  {(*compound).getattr, "getattr", 0},
	v4.OP_VERIFY:   {(*compound).verifySame, "getattr", 0},
	v4.OP_NVERIFY:  {(*compound).verifyDifferent, "getattr", 0},
	v4.OP_SETATTR:  {(*compound).setattr, "setattr", changes},
	v4.OP_READDIR:  {(*compound).readdir, "readdir", 0},
	v4.OP_READLINK: {(*compound).readlink, "readlink", 0},
	v4.OP_CREATE:   {(*compound).create, "create", changes},
	v4.OP_REMOVE:   {(*compound).remove, "remove", changes},
	v4.OP_RENAME:   {(*compound).rename, "rename", changes},
	v4.OP_LINK:     {(*compound).link, "link", changes},

	v4.OP_OPEN:           {(*compound).open, "open", 0},
	v4.OP_OPEN_DOWNGRADE: {(*compound).downgrade, "close", 0},
	v4.OP_CLOSE:          {(*compound).close, "close", 0},
	v4.OP_DELEGRETURN:    {(*compound).returnDelegation, "delegreturn", 0},
	v4.OP_READ:           {(*compound).read, "read", 0},
	v4.OP_WRITE:          {(*compound).write, "write", 0},
	v4.OP_COMMIT:         {(*compound).commit, "commit", 0},
	v4.OP_LOCK:           {(*compound).lock, "lock", 0},
	v4.OP_LOCKT:          {(*compound).testLock, "testlock", 0},
	v4.OP_LOCKU:          {(*compound).unlock, "unlock", 0},

	v4.OP_SEEK:       {(*compound).seek, "seek", 0},
	v4.OP_ALLOCATE:   {(*compound).allocate, "allocate", changes},
	v4.OP_DEALLOCATE: {(*compound).deallocate, "allocate", changes},
	v4.OP_CLONE:      {(*compound).clone, "copy", changes},
	v4.OP_COPY:       {(*compound).copy, "copy", changes},
	opGetXattr:       {(*compound).getXattr, "getxattr", 0},
	opListXattrs:     {(*compound).listXattrs, "getxattr", 0},
	opSetXattr:       {(*compound).setXattr, "setxattr", changes},
	opRemoveXattr:    {(*compound).removeXattr, "setxattr", changes},
}

// lastOperation is the highest number in each minor version that is served.
var lastOperation = map[uint32]v4.NfsOpnum4{1: v4.OP_RECLAIM_COMPLETE, 2: opRemoveXattr}

func operationOps(meter *observe.Meter) []*observe.Op {
	ops := make([]*observe.Op, len(operations))
	for number, op := range operations {
		name := op.metric
		if name == "" {
			name = "compound"
		}
		ops[number] = meter.Op("nfs", name)
	}
	return ops
}
