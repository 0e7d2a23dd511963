# Apply with: kubectl apply -k deploy/examples/fsdp
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: fsdp
spec:
  storageClassName: spokefs
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: fsdp
spec:
  # A new pod, on any node, resumes from the last checkpoint. It must not start while the old one still writes.
  backoffLimit: 6
  podReplacementPolicy: Failed
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Creates random tokens, unless the volume has a data set.
        - name: data
          image: pytorch
          command: [python, /app/shards.py, /volume/tokens, "1200"]
          env: &env
            - {name: USER, value: trainer} # PyTorch asks for a user name, and the image has none for this ID
            - {name: OMP_NUM_THREADS, value: "1"}
            - {name: GLOO_SOCKET_IFNAME, value: lo}
          securityContext: &unprivileged
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: volume, mountPath: /volume}
            - {name: app, mountPath: /app}
      containers:
        - name: train
          image: pytorch
          command: [torchrun, --nproc-per-node=2, --master-addr=127.0.0.1, /app/train.py]
          args: [--data=/volume/tokens, --checkpoints=/volume/checkpoints, --steps=600]
          env: *env
          securityContext: *unprivileged
          volumeMounts: *mounts
          resources:
            requests: {cpu: "2", memory: 2Gi}
      volumes:
        - name: volume
          persistentVolumeClaim: {claimName: fsdp}
        - name: app
          configMap: {name: fsdp}
