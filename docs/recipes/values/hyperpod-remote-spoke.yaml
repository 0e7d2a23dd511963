# Spokes and CSI driver on HyperPod nodes, with the hub in another region. See ../hyperpod.md.
hub:
  enabled: false
spoke:
  joinSecret: spokefs-join
  siteCache: true
  nodeSelector: {sagemaker.amazonaws.com/compute-type: hyperpod}
  resources: {requests: {cpu: "14", memory: 16Gi}}
  hostPath: /opt/dlami/nvme/spokefs-data
  cacheDirs: [/opt/dlami/nvme/spokefs]
  cache: 2TiB
  config:
    spoke:
      journal: 32GiB
csi:
  api:
    urls: ["https://hub-0.spokefs.internal:7443", "https://hub-1.spokefs.internal:7443", "https://hub-2.spokefs.internal:7443"]
    secret: spokefs-api
  storageClasses:
    - {name: spokefs, prefetch: eager}
    - {name: checkpoints, sync-on-close: true}
