registry: localhost
imagePullPolicy: Never
images:
  spokefs: {tag: first}
  provisioner: {tag: test}
  registrar: {tag: test}
hub:
  bucket: {name: packs, endpoint: "http://10.88.0.1:9000", credentialsSecret: bucket}
  masterKeySecret: master-key
  storage: {size: 1Gi, className: local, deleteOnUninstall: true}
  cache: 256MiB
  antiAffinity: preferred
  env: [{name: AWS_EC2_METADATA_DISABLED, value: "true"}]
  resources: {requests: {cpu: 100m, memory: 128Mi}}
spoke:
  cache: 256MiB
  storage: {size: 1Gi, className: local, deleteOnUninstall: true}
  resources: {requests: {cpu: 100m, memory: 128Mi}}
csi:
  resizer: false
monitoring:
  dashboards: true
