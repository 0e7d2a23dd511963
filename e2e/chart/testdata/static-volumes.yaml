hub: {enabled: false}
spoke: {joinSecret: join, updateStrategy: OnDelete}
csi: {storageClasses: []}
