# Dynamic volumes through the stock csi-driver-nfs: each is a directory of the portal "volumes", without a quota.
# The driver creates and removes them as root, so the portal must not squash root:
#   spokefs namespace create volumes
#   spokefs portal update volumes --clients 10.0.0.0/8 --no-root-squash
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: spokefs-nfs
provisioner: nfs.csi.k8s.io
parameters:
  server: spokefs-nfs.spokefs.svc.cluster.local
  share: /volumes
  mountPermissions: "0777" # so that pods that do not run as root can write
mountOptions: [nfsvers=4.1]
reclaimPolicy: Delete
