"""Tells a spokefs mount in which order a training job will read its files, and reads files into its memory."""

from ._stdlib import StandardImports as _StandardImports

with _StandardImports():
    from ._install import install
    from ._plans import PlanError, PlanResult, Range, submit
    from ._read import read_into
    from ._safetensors import Safetensors, TensorInfo
    from ._sampler import PlannedSampler

__all__ = [
    "PlanError",
    "PlanResult",
    "PlannedSampler",
    "Range",
    "Safetensors",
    "TensorInfo",
    "install",
    "read_into",
    "submit",
]
