package s3

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
)

// uploadsDir is the directory in hidden that has a directory for each open multipart upload.
const uploadsDir = "uploads"

// RemoveUploads removes the directories for multipart uploads, which a bucket without objects may still have. bucket is its root.
func RemoveUploads(ctx context.Context, fs fabric.FS, bucket fabric.Ino) error {
	dir, err := fs.Lookup(ctx, bucket, hidden)
	if errors.Is(err, fabric.NotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	uploads, err := fs.Lookup(ctx, dir.Ino, uploadsDir)
	if err == nil {
		if err := clearUploads(ctx, fs, uploads.Ino); err != nil {
			return err
		}
		_, err = fs.Remove(ctx, dir.Ino, uploadsDir, fabric.RemoveDir, fabric.Cond{})
	}
	if err != nil && !errors.Is(err, fabric.NotExist) {
		return err
	}
	_, err = fs.Remove(ctx, bucket, hidden, fabric.RemoveDir, fabric.Cond{})
	return err
}

// clearUploads removes unfinished multipart uploads.
func clearUploads(ctx context.Context, fs fabric.FS, uploads fabric.Ino) error {
	for u, err := range fs.ReadDir(ctx, uploads, fabric.Pos{}) {
		if err != nil {
			return err
		}
		for part, err := range fs.ReadDir(ctx, u.Attr.Ino, fabric.Pos{}) {
			if err != nil {
				return err
			}
			if _, err := fs.Remove(ctx, u.Attr.Ino, part.Name, fabric.RemoveFile, fabric.Cond{}); err != nil {
				return err
			}
		}
		if _, err := fs.Remove(ctx, uploads, u.Name, fabric.RemoveDir, fabric.Cond{}); err != nil {
			return err
		}
	}
	return nil
}
