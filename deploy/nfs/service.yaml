# NFS and portmap of the spokes that the Helm chart runs as a StatefulSet. Apply it in their namespace.
# NFS 4 needs only port 2049.
# An NFS 3 client that mounts without port options asks port 111 first, and is then sent to the port on which the spoke listens,
# so both ports must keep their numbers.
apiVersion: v1
kind: Service
metadata:
  name: spokefs-nfs
  namespace: spokefs
spec:
  selector:
    app.kubernetes.io/name: spokefs
    app.kubernetes.io/component: spoke
  sessionAffinity: ClientIP # for the locks of version 3; a client of version 4 keeps its opens and locks at any pod
  ports:
    - {name: nfs, port: 2049, protocol: TCP}
    - {name: portmap, port: 111, protocol: TCP}
    - {name: portmap-udp, port: 111, protocol: UDP}
