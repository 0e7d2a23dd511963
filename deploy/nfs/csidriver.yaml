# Keeps the kubelet from giving every file of a portal to a pod's fsGroup, which it does under the driver's own policy, File.
# It replaces the object that csi-driver-nfs installs, and applies to all of that driver's volumes:
#   kubectl replace --force -f csidriver.yaml
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: nfs.csi.k8s.io
spec:
  attachRequired: false
  fsGroupPolicy: None
  volumeLifecycleModes: [Persistent]
