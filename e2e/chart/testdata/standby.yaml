# A standby that is ready for the way back.
hub:
  isStandby: true
  replicas: 1
  bucket: {name: spokefs-west, region: us-west-2}
  external: {hosts: [hub-0.west.example.org], sourceRanges: [10.0.0.0/8]}
  standby:
    address: hub-0.east.example.org:7070
    bucket: {kind: gcs, name: spokefs-east}
  config: {hub: {standby: {stop_after: 30s}}}
spoke: {enabled: false}
