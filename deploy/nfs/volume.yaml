# The portal "data" through the stock csi-driver-nfs, and a claim for it. The portal must admit the cluster's nodes:
#   spokefs portal update data --clients 10.0.0.0/8
apiVersion: v1
kind: PersistentVolume
metadata:
  name: spokefs-data
spec:
  capacity:
    storage: 1Ti # Kubernetes needs a figure; only a quota limits the size
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: ""
  mountOptions: [nfsvers=4.1]
  csi:
    driver: nfs.csi.k8s.io
    volumeHandle: spokefs-nfs.spokefs.svc.cluster.local#data## # any text that no other volume has
    volumeAttributes:
      server: spokefs-nfs.spokefs.svc.cluster.local
      share: /data
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: spokefs-data
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeName: spokefs-data
  resources:
    requests:
      storage: 1Ti
