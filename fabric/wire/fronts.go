package wire

import (
	"context"

	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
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

type frontEndsServer struct {
	pb.UnimplementedFrontEndsServer
	deps FrontEndHelper
}

func (s frontEndsServer) Snapshots(ctx context.Context, r *pb.NamespaceName) (*pb.JSON, error) {
	times, err := s.deps.SnapshotTimes(ctx, callerOf(ctx).peer, r.Name)
	return &pb.JSON{Text: times}, err
}

func (s frontEndsServer) SnapshotRoots(ctx context.Context, r *pb.NamespaceName) (*pb.JSON, error) {
	roots, err := s.deps.SnapshotRoots(ctx, callerOf(ctx).peer, r.Name)
	return &pb.JSON{Text: roots}, err
}

func (s frontEndsServer) RestoreQuota(ctx context.Context, r *pb.JSON) (*pb.Empty, error) {
	return &pb.Empty{}, s.deps.RestoreQuota(ctx, callerOf(ctx).peer, r.Text)
}

func (s frontEndsServer) UndoSnapshot(ctx context.Context, r *pb.JSON) (*pb.JSON, error) {
	warnings, err := s.deps.TakeUndoSnapshot(ctx, callerOf(ctx).peer, r.Text)
	return &pb.JSON{Text: warnings}, err
}

func (s frontEndsServer) KeysUsed(ctx context.Context, r *pb.JSON) (*pb.Empty, error) {
	return &pb.Empty{}, s.deps.RecordKeyUses(ctx, callerOf(ctx).peer, r.Text)
}

// Raise answers release 0.6.0, which asks for version 6 before it stores a bucket's setting at an attached hub.
func (frontEndsServer) Raise(context.Context, *pb.Empty) (*pb.Empty, error) { return &pb.Empty{}, nil }

// frontEnds returns a client of a namespace's leader, or with "" of any hub node.
func (c *Client) frontEnds(ns string) pb.FrontEndsClient {
	return pb.NewFrontEndsClient(route{c, ns, calls})
}

// SnapshotTimes returns when a namespace's snapshots were taken, as JSON.
func (c *Client) SnapshotTimes(ctx context.Context, ns string) ([]byte, error) {
	reply, err := c.frontEnds("").Snapshots(ctx, &pb.NamespaceName{Name: ns})
	return reply.GetText(), fromStatus(ctx, "list snapshots", err)
}

// SnapshotRoots returns the directories of a namespace's snapshots, as JSON.
func (c *Client) SnapshotRoots(ctx context.Context, ns string) ([]byte, error) {
	reply, err := c.frontEnds("").SnapshotRoots(ctx, &pb.NamespaceName{Name: ns})
	return reply.GetText(), fromStatus(ctx, "list snapshots", err)
}

// RestoreQuota asks a namespace's leader to give a directory the quota that a snapshot has saved. The request is JSON.
func (c *Client) RestoreQuota(ctx context.Context, ns string, request []byte) error {
	_, err := c.frontEnds(ns).RestoreQuota(ctx, &pb.JSON{Text: request})
	return fromStatus(ctx, "restore a quota", err)
}

// TakeUndoSnapshot asks a namespace's leader for the snapshot that precedes a restore. The request and the reply are JSON.
func (c *Client) TakeUndoSnapshot(ctx context.Context, ns string, request []byte) ([]byte, error) {
	reply, err := c.frontEnds(ns).UndoSnapshot(ctx, &pb.JSON{Text: request})
	return reply.GetText(), fromStatus(ctx, "take a snapshot", err)
}

// RecordKeyUses tells the hub when S3 keys were last used. The report is JSON.
func (c *Client) RecordKeyUses(ctx context.Context, report []byte) error {
	_, err := c.frontEnds("").KeysUsed(ctx, &pb.JSON{Text: report})
	return fromStatus(ctx, "record the use of keys", err)
}
