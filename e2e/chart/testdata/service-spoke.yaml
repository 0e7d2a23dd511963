hub: {enabled: false}
spoke: {kind: StatefulSet, replicas: 2, joinSecret: join, service: {type: LoadBalancer}}
networkPolicy: {spokeClients: [{ipBlock: {cidr: 10.0.0.0/8}}]}
