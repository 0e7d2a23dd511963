# dist.sh runs nfpm in a directory that has the tarball's content in "tree", and these scripts.
name: spokefs
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The spokefs authors <spokefs@users.noreply.github.com>
homepage: https://github.com/spokefs/spokefs
license: Apache-2.0
description: |
  Distributed caching file fabric
  spokefs shows one set of files at many sites. A hub stores them in an S3
  bucket, and spokes cache and serve them over FUSE, NFS and S3.
recommends: [ca-certificates, fuse3]
umask: 0o022
contents:
  - {src: tree/bin/spokefs, dst: /usr/bin/spokefs}
  - {src: ../bin/spokefs, dst: /usr/sbin/mount.fuse.spokefs, type: symlink}
  - {src: ../bin/spokefs, dst: /usr/sbin/umount.fuse.spokefs, type: symlink}
  - {src: tree/lib/systemd/system/*, dst: /usr/lib/systemd/system/}
  - {src: tree/share/man/man1/*, dst: /usr/share/man/man1/}
  - {src: tree/share/doc/spokefs, dst: /usr/share/doc/spokefs}
  - {src: tree/share/doc/spokefs/LICENSE, dst: /usr/share/doc/spokefs/copyright, packager: deb}
  - {src: tree/share/bash-completion/completions/spokefs, dst: /usr/share/bash-completion/completions/spokefs}
  - {src: tree/share/fish/vendor_completions.d/spokefs.fish, dst: /usr/share/fish/vendor_completions.d/spokefs.fish}
  - {src: tree/share/zsh/site-functions/_spokefs, dst: /usr/share/zsh/vendor-completions/_spokefs, packager: deb}
  - {src: tree/share/zsh/site-functions/_spokefs, dst: /usr/share/zsh/site-functions/_spokefs, packager: rpm}
  - {src: spokefs-spoke-smb.conf, dst: /usr/share/spokefs/}
  - {src: tree/share/spokefs/slurm/*, dst: /usr/share/spokefs/slurm/}
  - {dst: /etc/spokefs, type: dir}
  - {dst: /var/lib/spokefs, type: dir}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [/usr/sbin/useradd]
