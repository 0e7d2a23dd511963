hub: {enabled: false}
spoke:
  kind: StatefulSet
  joinSecret: join
  imageTag: dev-samba
  smb: {enabled: true}
  sftp: {enabled: true}
  ftp: {enabled: true, passivePorts: 2, publicAddress: 192.0.2.9}
  http: {enabled: true}
