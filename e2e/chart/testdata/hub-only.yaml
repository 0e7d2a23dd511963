hub: {replicas: 1, antiAffinity: preferred, bucket: {name: packs}}
spoke: {enabled: false}
networkPolicy: {enabled: false}
