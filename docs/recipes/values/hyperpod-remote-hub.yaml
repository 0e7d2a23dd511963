# The hub, in an EKS cluster in the data's region. See ../hyperpod.md.
hub:
  bucket: {name: my-spokefs-bucket, region: us-east-1}
  serviceAccountAnnotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/spokefs-hub
  storage: {size: 200Gi, className: gp3}
  cache: 100GiB
  resources: {requests: {cpu: "12", memory: 16Gi}}
  remoteSpokes:
    - name: training
  external:
    hosts: [hub-0.spokefs.internal, hub-1.spokefs.internal, hub-2.spokefs.internal]
    # The hub's own VPC, which has the load balancers and joining hub nodes, and the training cluster's.
    sourceRanges: [10.0.0.0/16, 10.1.0.0/16]
    annotations:
      service.beta.kubernetes.io/aws-load-balancer-type: external
      service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
      service.beta.kubernetes.io/aws-load-balancer-scheme: internal
      service.beta.kubernetes.io/aws-load-balancer-attributes: load_balancing.cross_zone.enabled=true
spoke:
  enabled: false
