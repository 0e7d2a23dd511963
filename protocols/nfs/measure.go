package nfs

import (
	"context"
	"encoding/binary"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// procedureNames names the procedures in metrics, logs and traces.
var procedureNames = [...]string{
	"null", "getattr", "setattr", "lookup", "access", "readlink", "read", "write", "create", "mkdir", "symlink", "mknod",
	"remove", "rmdir", "rename", "link", "readdir", "readdirplus", "fsstat", "fsinfo", "pathconf", "commit",
}

func procedureOps(meter *observe.Meter) (ops [len(procedureNames)]*observe.Op) {
	for proc, name := range procedureNames {
		ops[proc] = meter.Op("nfs", name)
	}
	return ops
}

// runMeasured runs a procedure, and counts and times it.
func (s *Server) runMeasured(ctx context.Context, r *vfs.Request) uint32 {
	call, header := s.ops[r.Proc].Begin(), len(r.Out.Buf)
	state := procedures[r.Proc](s, call.Context(ctx), r)
	call.End(r.Result(outcomeOf(state, r.Out.Buf[header:])))
	return state
}

// outcomeOf classifies a reply. The results of every procedure but NULL begin with a status.
func outcomeOf(state uint32, results []byte) observe.Outcome {
	if state != rpc.AcceptSuccess {
		return observe.Refused
	}
	if len(results) < 4 {
		return observe.OK
	}
	return vfs.OutcomeOfStatus(binary.BigEndian.Uint32(results))
}
