package nfs

import (
	"context"
	"encoding/binary"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/internal/traffic/observe"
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
func (s *Server) runMeasured(ctx context.Context, r *request) uint32 {
	call, header := s.ops[r.proc].Begin(), len(r.out.p)
	state := procedures[r.proc](s, call.Context(ctx), r)
	call.End(r.result(outcomeOf(state, r.out.p[header:])))
	return state
}

func (r *request) result(outcome observe.Outcome) observe.Result {
	result := observe.Result{Outcome: outcome, Bytes: int64(r.dataLen() + r.written), Ino: r.ino, Err: r.err}
	if r.portal != nil {
		result.Portal = r.portal.Name()
	}
	return result
}

// outcomeOf classifies a reply. The results of every procedure but NULL begin with a status.
func outcomeOf(state uint32, results []byte) observe.Outcome {
	if state != acceptSuccess {
		return observe.Refused
	}
	if len(results) < 4 {
		return observe.OK
	}
	return outcomeOfStatus(binary.BigEndian.Uint32(results))
}

// outcomeOfStatus classifies a status of either version.
func outcomeOfStatus(st uint32) observe.Outcome {
	switch nfsv3.Nfsstat3(st) {
	case nfsv3.NFS3_OK:
		return observe.OK
	case nfsv3.NFS3ERR_IO, nfsv3.NFS3ERR_SERVERFAULT, nfsv3.NFS3ERR_JUKEBOX:
		return observe.Failed
	}
	return observe.Refused
}
