package wire

import (
	"math"

	"github.com/spokefs/spokefs/fabric"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

func putLock(l fabric.Lock) *pb.Lock {
	return &pb.Lock{Kind: uint32(l.Kind), Exclusive: l.Exclusive, Start: l.Start, End: l.End, Owner: l.Owner}
}

func getLock(l *pb.Lock) fabric.Lock {
	return fabric.Lock{Kind: getLockKind(l.GetKind()), Exclusive: l.GetExclusive(),
		Start: l.GetStart(), End: l.GetEnd(), Owner: l.GetOwner()}
}

// getLockKind maps a number that is out of range to an invalid kind, which fabric.Lock.Check refuses.
func getLockKind(k uint32) fabric.LockKind { return fabric.LockKind(min(k, math.MaxUint8)) }
