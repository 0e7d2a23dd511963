package node

import "github.com/spokefs/spokefs/fabric/config"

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
