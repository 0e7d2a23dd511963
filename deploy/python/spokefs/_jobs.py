"""`python -m spokefs jobs` shows what the node knows of the caller's jobs."""

import itertools
import json
import os
import sys
from typing import Any

from . import _mounts
from ._channels import NotSpokefs, channel_to


def show(places: list[str], as_json: bool) -> int:
    """Prints the reports of directories or buckets, by default of all mounts. Returns the exit status."""
    reports, status = [], 0
    for place in places or itertools.filterfalse(os.path.isfile, _mounts.points()):
        try:
            answer = channel_to(place).ask("jobs")
            if "result" not in answer:
                raise OSError(answer.get("error") or "the node gave no report")
            reports.append({"place": place, **answer["result"]})
        except OSError as error:
            if places or not isinstance(error, NotSpokefs):
                print(f"spokefs: jobs of {place}: {error}", file=sys.stderr)
                status = 1
    if not reports and not status:
        print("spokefs: no mount of spokefs 0.5 or later was found; name a directory or s3://BUCKET", file=sys.stderr)
        return 1
    if as_json:
        print(json.dumps(reports, indent=2))
    else:
        for report in reports:
            _print_report(report)
    return status


def _print_report(report: dict[str, Any]) -> None:
    link = f": round trip {report['rtt_ns'] / 1e6:.1f} ms, link {report['bandwidth'] * 8 / 1e6:.0f} Mbit/s"
    print(report["place"] + (link if report["rtt_ns"] else ""))
    if not report["jobs"]:
        print("  no job of yours has read a data set here")
    elif "limit" in report:
        print(f"  slowest part: {report['limit']}")
    for job in report["jobs"]:
        _print_job(job)


def _print_job(job: dict[str, Any]) -> None:
    noun = "file" if job["files"] == 1 else "files"
    print(f"\njob {job['id']}: {json.dumps(job['path'])}, {job['files']} {noun}, {_size(job['bytes'])}")
    facts = [job["pattern"]]
    if "epoch" in job:
        facts.append(f"epoch {job['epoch']}")
    if "plans" in job:
        facts.append("plans of " + " ".join(map(json.dumps, job["plans"])))
    print("  " + "; ".join(facts))
    read = job["read_bytes"]
    print(
        f"  read {_size(read)} in {job['opens']} opens, hit ratio {job['hits'] / max(1, job['opens']):.2f},"
        f" waited {job['waited_ns'] / 1e9:.1f} s in all; last read {job['idle_ns'] / 1e9:.0f} s ago"
    )
    if read and (fetched := job.get("fetched_bytes")):
        print(
            f"  fetched {_size(fetched)}, {fetched / read:.1f} times what was read;"
            f" {100 - 100 * job.get('waited_bytes', 0) / read:.0f} % of the bytes read needed no wait"
        )
    for line in job.get("advice", ()):
        print(f"  advice: {line}")


def _size(count: float) -> str:
    if count < 1024:
        return f"{count} B"
    for unit in ("KiB", "MiB", "GiB", "TiB"):
        count /= 1024
        if count < 1024:
            return f"{count:.1f} {unit}"
    return f"{count / 1024:.1f} PiB"
