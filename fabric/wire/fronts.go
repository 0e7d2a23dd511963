package wire

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/spokefs/spokefs/fabric/identity"
)

const (
	raiseMethod     = "/spokefs.v1.FrontEnds/Raise"
	snapshotsMethod = "/spokefs.v1.FrontEnds/Snapshots"
	rootsMethod     = "/spokefs.v1.FrontEnds/SnapshotRoots"
	quotaMethod     = "/spokefs.v1.FrontEnds/RestoreQuota"
	undoMethod      = "/spokefs.v1.FrontEnds/UndoSnapshot"
	keysUsedMethod  = "/spokefs.v1.FrontEnds/KeysUsed"
)

// FrontEndHelper is the part of Deps that a spoke's front ends need outside of sessions. Its requests and replies are JSON
// (docs/internals/protocols/wire.md).
type FrontEndHelper interface {
	// SnapshotTimes returns when a namespace's snapshots were taken.
	SnapshotTimes(ctx context.Context, p identity.Peer, ns string) ([]byte, error)
	// SnapshotRoots returns where they were taken.
	SnapshotRoots(ctx context.Context, p identity.Peer, ns string) ([]byte, error)
	// RestoreQuota gives a restored directory its quota back.
	RestoreQuota(ctx context.Context, p identity.Peer, request []byte) error
	// TakeUndoSnapshot keeps what a restore will replace, and returns warnings.
	TakeUndoSnapshot(ctx context.Context, p identity.Peer, request []byte) ([]byte, error)
	// RecordKeyUses records when S3 keys were last used.
	RecordKeyUses(ctx context.Context, p identity.Peer, report []byte) error
}

var frontEndsService = grpc.ServiceDesc{
	ServiceName: "spokefs.v1.FrontEnds",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{
		// Release 0.6.0 asks for version 6 before it stores a bucket's setting at an attached hub.
		frontEndMethod("Raise", func(context.Context, FrontEndHelper, *wrapperspb.UInt32Value) ([]byte, error) { return nil, nil }),
		frontEndMethod("Snapshots", func(ctx context.Context, h FrontEndHelper, ns *wrapperspb.StringValue) ([]byte, error) {
			return h.SnapshotTimes(ctx, callerOf(ctx).peer, ns.Value)
		}),
		frontEndMethod("SnapshotRoots", func(ctx context.Context, h FrontEndHelper, ns *wrapperspb.StringValue) ([]byte, error) {
			return h.SnapshotRoots(ctx, callerOf(ctx).peer, ns.Value)
		}),
		frontEndMethod("RestoreQuota", func(ctx context.Context, h FrontEndHelper, request *wrapperspb.BytesValue) ([]byte, error) {
			return nil, h.RestoreQuota(ctx, callerOf(ctx).peer, request.Value)
		}),
		frontEndMethod("UndoSnapshot", func(ctx context.Context, h FrontEndHelper, request *wrapperspb.BytesValue) ([]byte, error) {
			return h.TakeUndoSnapshot(ctx, callerOf(ctx).peer, request.Value)
		}),
		frontEndMethod("KeysUsed", func(ctx context.Context, h FrontEndHelper, report *wrapperspb.BytesValue) ([]byte, error) {
			return nil, h.RecordKeyUses(ctx, callerOf(ctx).peer, report.Value)
		}),
	},
}

// frontEndMethod describes a method that the server's Deps answer.
func frontEndMethod[Request any](name string, answer func(context.Context, FrontEndHelper, *Request) ([]byte, error)) grpc.MethodDesc {
	handle := func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := new(Request)
		if err := decode(request); err != nil {
			return nil, err
		}
		info := &grpc.UnaryServerInfo{Server: server, FullMethod: "/spokefs.v1.FrontEnds/" + name}
		return intercept(ctx, request, info, func(ctx context.Context, _ any) (any, error) {
			reply, err := answer(ctx, server.(*Server).deps, request)
			return wrapperspb.Bytes(reply), err
		})
	}
	return grpc.MethodDesc{MethodName: name, Handler: handle}
}

// SnapshotTimes returns when a namespace's snapshots were taken, as JSON.
func (c *Client) SnapshotTimes(ctx context.Context, ns string) ([]byte, error) {
	return c.listSnapshots(ctx, snapshotsMethod, ns)
}

// SnapshotRoots returns the directories of a namespace's snapshots, as JSON (docs/internals/protocols/wire.md).
func (c *Client) SnapshotRoots(ctx context.Context, ns string) ([]byte, error) {
	return c.listSnapshots(ctx, rootsMethod, ns)
}

func (c *Client) listSnapshots(ctx context.Context, method, ns string) ([]byte, error) {
	var reply wrapperspb.BytesValue
	if err := (route{c, "", calls}).Invoke(ctx, method, wrapperspb.String(ns), &reply); err != nil {
		return nil, fromStatus(ctx, "list snapshots", err)
	}
	return reply.Value, nil
}

// RestoreQuota asks a namespace's leader to give a directory the quota that a snapshot has saved. The request is JSON
// (docs/internals/protocols/wire.md).
func (c *Client) RestoreQuota(ctx context.Context, ns string, request []byte) error {
	if err := (route{c, ns, calls}).Invoke(ctx, quotaMethod, wrapperspb.Bytes(request), new(wrapperspb.BytesValue)); err != nil {
		return fromStatus(ctx, "restore a quota", err)
	}
	return nil
}

// TakeUndoSnapshot asks a namespace's leader for the snapshot that precedes a restore. The request and the reply are JSON
// (docs/internals/protocols/wire.md).
func (c *Client) TakeUndoSnapshot(ctx context.Context, ns string, request []byte) ([]byte, error) {
	var reply wrapperspb.BytesValue
	if err := (route{c, ns, calls}).Invoke(ctx, undoMethod, wrapperspb.Bytes(request), &reply); err != nil {
		return nil, fromStatus(ctx, "take a snapshot", err)
	}
	return reply.Value, nil
}

// RecordKeyUses tells the hub when S3 keys were last used. The report is JSON.
func (c *Client) RecordKeyUses(ctx context.Context, report []byte) error {
	if err := (route{c, "", calls}).Invoke(ctx, keysUsedMethod, wrapperspb.Bytes(report), new(wrapperspb.BytesValue)); err != nil {
		return fromStatus(ctx, "record the use of keys", err)
	}
	return nil
}
