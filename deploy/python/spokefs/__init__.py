"""Tells a spokefs mount in which order a training job will read its files."""

from ._plans import PlanError, PlanResult, submit
from ._sampler import PlannedSampler

__all__ = ["PlanError", "PlanResult", "PlannedSampler", "submit"]
