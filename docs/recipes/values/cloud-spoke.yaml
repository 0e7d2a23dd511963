# Spokes and CSI driver in a cloud cluster, with the hub on premises. See ../on-premises-hub.md.
hub:
  enabled: false
spoke:
  joinSecret: spokefs-join
  siteCache: true
  cacheDirs: [/mnt/nvme/spokefs]
  cache: 1TiB
  config:
    spoke:
      limits: {download_rate: 1gbit, upload_rate: 500mbit}
csi:
  api:
    urls: ["https://hub-1.example.org:7443", "https://hub-2.example.org:7443", "https://hub-3.example.org:7443"]
    secret: spokefs-api
  storageClasses:
    - {name: spokefs}
    - {name: checkpoints, sync-on-close: true}
