// Package transfer tests SFTP, FTP, the files API and WebDAV of real spokefs processes, with OpenSSH's sftp and scp, lftp,
// curl, rclone and litmus. tools.sh gets those.
package transfer
