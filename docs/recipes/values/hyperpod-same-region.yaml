# Hub, spokes and CSI driver in one EKS cluster with HyperPod nodes. See ../hyperpod.md.
hub:
  bucket: {name: my-spokefs-bucket, region: us-west-2}
  serviceAccountAnnotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/spokefs-hub
  storage: {size: 200Gi, className: gp3}
  cache: 100GiB
  resources: {requests: {cpu: "12", memory: 16Gi}}
  nodeSelector: {eks.amazonaws.com/nodegroup: system}
spoke:
  nodeSelector: {sagemaker.amazonaws.com/compute-type: hyperpod}
  resources: {requests: {cpu: "15", memory: 16Gi}}
  hostPath: /opt/dlami/nvme/spokefs-data
  cacheDirs: [/opt/dlami/nvme/spokefs]
  cache: 2TiB
csi:
  storageClasses:
    - {name: spokefs}
    - {name: checkpoints, sync-on-close: true}
  controller:
    nodeSelector: {eks.amazonaws.com/nodegroup: system}
