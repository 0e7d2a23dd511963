"""Delivers plans, and delivers them again when another node answers: a node keeps them only in its memory."""

import collections
import contextlib
import itertools
import json
import logging
import os
import threading
import time
import weakref
import zlib
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from . import _s3
from ._channels import Channel, await_node, channel_to

_log = logging.getLogger("spokefs")

# A job reads one plan while the next is waiting.
_KEPT_PLANS = 2
_MAX_JOBS = 16
# How much of a job's name leaves room for the number of a part.
_MAX_STEM = 120
# The seconds between two checks of a job's node, and the most after errors.
_INTERVAL, _MAX_INTERVAL = 1.0, 16.0


@dataclass
class _Plan:
    channel: Channel
    body: bytes
    nodes: set[str] = field(default_factory=set)  # that have answered it

    def send(self) -> dict[str, Any]:
        answer = self.channel.ask("plan", self.body)
        if not self.channel.may_spread:
            self.nodes.clear()  # a node to which the job returns has lost its place
        self.nodes.add(answer.get("node", ""))
        return answer


class _Job:
    """Its lock keeps the plans in order."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.plans: collections.deque[_Plan] = collections.deque(maxlen=_KEPT_PLANS)
        self.counter: weakref.WeakMethod[Callable[[], int]] | None = None
        self.watched = False
        self.parts: dict[object, tuple[str, str]] = {}  # the name and the latest root of each part that was accepted

    def unfinished(self, later: int = 0) -> list[_Plan]:
        """Returns the plans that the job has yet to read, if it has so many later ones."""
        count = _KEPT_PLANS
        if self.counter is not None:
            counter = self.counter()
            count = counter() if counter else 0
        return list(self.plans)[max(0, len(self.plans) + later - count) :]

    def watch(self) -> None:
        interval = _INTERVAL
        while True:
            time.sleep(interval)
            with self.lock:
                if self.counter is not None and self.counter() is None:
                    self.counter = None
                    self.plans.clear()
                if not self.plans:
                    self.watched = False
                    return
                interval = _INTERVAL if _restore(self.unfinished()) else min(2 * interval, _MAX_INTERVAL)


_jobs: dict[str, _Job] = {}  # the least recently used first
_jobs_lock = threading.Lock()


def _forget_jobs() -> None:
    global _jobs, _jobs_lock
    _jobs, _jobs_lock = {}, threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_jobs)


def _job(name: str) -> _Job:
    with _jobs_lock:
        job = _jobs[name] = _jobs.pop(name) if name in _jobs else _Job()
        if len(_jobs) > _MAX_JOBS:
            idle = (other for other, old in _jobs.items() if old is not job and not old.unfinished())
            _jobs.pop(next(idle, next(iter(_jobs)))).plans.clear()
    return job


def count_unfinished(name: str, method: Callable[[], int]) -> None:
    """Has a method say how many of a job's latest plans it has yet to read. The plans are forgotten with its object."""
    _job(name).counter = weakref.WeakMethod(method)


def deliver_part(name: str, part: object, root: str, document: dict[str, Any], taken: set[str]) -> dict[str, Any]:
    """Delivers the plan for one part of a job's files, and adds the name that it has used to taken.

    Parts that are read side by side need different names, because the plans of one name queue up.
    """
    job = _job(name)
    earlier, _ = job.parts.get(part, (name, root))
    numbered = (f"{name[:_MAX_STEM]}.{number}" for number in itertools.count(2))
    own = next(free for free in itertools.chain([earlier, name], numbered) if free not in taken)
    _job(own).counter = job.counter
    answer = deliver(root, {"job": own, **document})
    if "result" in answer:
        job.parts[part] = own, root
        taken.add(own)
    return answer


def parts_of(name: str) -> list[tuple[str, str]]:
    """Returns the name and a directory of each part of a job's files, if it has several."""
    parts = list(_job(name).parts.values())
    return parts if len(parts) > 1 else []


def deliver(root: str, document: dict[str, Any]) -> dict[str, Any]:
    """Submits a plan whose paths are relative to root. Returns the node's answer, or raises OSError."""
    if _s3.is_url(root):
        document = {**document, "root": _s3.split(root)[1]}
    text = json.dumps(document, separators=(",", ":")).encode()
    plan = _Plan(channel_to(root), zlib.compress(text, zlib.Z_BEST_SPEED))
    job = _job(document["job"])
    with job.lock:
        if document.get("unplanned", "late") != "late":
            job.plans.clear()
        if "unplanned" in document:
            plan.channel.node()  # another server must not get the notice
            return plan.send()
        try:
            await_node(plan.channel)  # nor the plan
            _restore(job.unfinished(later=1))
            answer = plan.send()
        except (ConnectionError, TimeoutError):
            if job.counter is not None and job.watched:  # a sampler does not try again, so its watcher does
                job.plans.append(plan)
            raise
        if "result" in answer:
            job.plans.append(plan)
            if not job.watched:
                with contextlib.suppress(RuntimeError):  # no more threads can be started
                    threading.Thread(target=job.watch, daemon=True, name="spokefs-plans").start()
                    job.watched = True
        return answer


def _restore(plans: list[_Plan]) -> bool:
    """Sends the plans that the present node has not had, and reports whether it could be reached."""
    try:
        node = plans[-1].channel.node() if plans else ""
        for plan in plans:
            if node not in plan.nodes:
                error = plan.send().get("error")
                plan.nodes.add(node)  # a balancer may have chosen yet another
                _log.info("spokefs: submitted a plan again, since another node answers: %s", error or "accepted")
    except OSError as error:
        _log.debug("spokefs: cannot check the node: %s", error)
        return False
    return True
