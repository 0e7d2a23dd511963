hub: {bucket: {name: packs}}
