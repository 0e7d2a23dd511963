package node

import (
	"context"
	"log/slog"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hubnode"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/storage/backup"
)

// The configuration has moved to package config.
//
// Deprecated: use the types of package config.
type (
	Size             = config.Size
	Duration         = config.Duration
	Config           = config.Config
	HubConfig        = config.Hub
	BackupConfig     = config.Backup
	BucketConfig     = config.Bucket
	EncryptionConfig = config.Encryption
	SourceConfig     = config.Source
	SpokeConfig      = config.Spoke
	NFSConfig        = config.NFS
	S3Config         = config.S3
	FUSEMount        = config.FUSEMount
)

// Load reads a config file.
//
// Deprecated: use config.Load.
func Load(path string) (Config, error) { return config.Load(path) }

// Parse is Load for text that is not in a file.
//
// Deprecated: use config.Parse.
func Parse(name string, text []byte) (Config, error) { return config.Parse(name, text) }

// Hub is a hub node.
//
// Deprecated: use hubnode.Hub.
type Hub = hubnode.Hub

// Spoke is a spoke node.
//
// Deprecated: use spokenode.Node.
type Spoke = spokenode.Node

// Remote is a spoke node that reaches its hub over the network.
//
// Deprecated: use spokenode.Remote.
type Remote = spokenode.Remote

// OpenHub calls hubnode.Open on this machine.
//
// Deprecated: use hubnode.Open with [Host].
func OpenHub(ctx context.Context, cfg HubConfig, log *slog.Logger) (*Hub, error) {
	return hubnode.Open(ctx, cfg, hubnode.Deps{Host: Host(log)})
}

// JoinHub calls hubnode.Join on this machine.
//
// Deprecated: use hubnode.Join with [Host].
func JoinHub(ctx context.Context, cfg HubConfig, token string) error {
	return hubnode.Join(ctx, cfg, token, Host(slog.Default()))
}

// Backups calls hubnode.Backups on this machine.
//
// Deprecated: use hubnode.Backups with [Host].
func Backups(ctx context.Context, cfg HubConfig) ([]string, error) {
	return hubnode.Backups(ctx, cfg, Host(slog.Default()))
}

// RestoreHub calls hubnode.Restore on this machine.
//
// Deprecated: use hubnode.Restore with [Host].
func RestoreHub(ctx context.Context, cfg HubConfig, name string, log *slog.Logger) (backup.Manifest, error) {
	return hubnode.Restore(ctx, cfg, name, Host(log))
}

// VerifyBackup calls hubnode.VerifyBackup on this machine.
//
// Deprecated: use hubnode.VerifyBackup with [Host].
func VerifyBackup(ctx context.Context, cfg HubConfig, name string, log *slog.Logger) (backup.Manifest, []admin.Problem, error) {
	return hubnode.VerifyBackup(ctx, cfg, name, Host(log))
}

// FsckOffline calls hubnode.FsckOffline on this machine.
//
// Deprecated: use hubnode.FsckOffline with [Host].
func FsckOffline(ctx context.Context, cfg HubConfig, f admin.Fsck, log *slog.Logger) ([]admin.Problem, error) {
	return hubnode.FsckOffline(ctx, cfg, f, Host(log))
}

// OpenSpoke calls spokenode.Open on this machine.
//
// Deprecated: use spokenode.Open with [Host].
func OpenSpoke(cfg SpokeConfig, connector func(namespace string) spoke.Connector, log *slog.Logger) (*Spoke, error) {
	return spokenode.Open(cfg, connector, spokenode.Deps{Host: Host(log)})
}

// OpenRemote calls spokenode.OpenRemote on this machine.
//
// Deprecated: use spokenode.OpenRemote with [Host].
func OpenRemote(cfg SpokeConfig, log *slog.Logger) (*Remote, error) {
	return spokenode.OpenRemote(cfg, spokenode.Deps{Host: Host(log)})
}

// JoinSpoke calls spokenode.Join on this machine.
//
// Deprecated: use spokenode.Join with [Host].
func JoinSpoke(ctx context.Context, data, token string) error {
	return spokenode.Join(ctx, data, token, Host(slog.Default()))
}
