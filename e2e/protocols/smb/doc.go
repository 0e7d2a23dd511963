// Package smb tests the SMB front end with smbclient. With the flag -judges it also uses the kernel's cifs client and
// smbtorture.
package smb
