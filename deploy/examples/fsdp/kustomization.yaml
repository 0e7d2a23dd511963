apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [job.yaml]
configMapGenerator:
  - name: fsdp
    files: [checkpoints.py, model.py, shards.py, train.py]
images:
  # Any image with PyTorch 2.6 or later and NumPy.
  - name: pytorch
    newName: pytorch/pytorch
    newTag: 2.6.0-cuda12.4-cudnn9-runtime
