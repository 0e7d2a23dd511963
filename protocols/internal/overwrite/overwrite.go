// Package overwrite decides who may replace a file's content, for the front ends that store a new file under the old
// name. Their answer must be the same as that of the front ends that write in place.
package overwrite

import "github.com/spokefs/spokefs/fabric"

// Check returns Denied if old is a regular file that the caller may not write to. The file system checks the directory.
func Check(who *fabric.Cred, old *fabric.Attr) error {
	if old.Type == fabric.TypeFile && who.May(old, fabric.PermWrite) == 0 {
		return fabric.Denied
	}
	return nil
}
