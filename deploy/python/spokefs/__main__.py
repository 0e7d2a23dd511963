"""`python -m spokefs run` and `jobs` are like the program's commands, but need only the right to read."""

import os
import sys

from ._stdlib import StandardImports

with StandardImports():  # `python -m` puts the job's directory first on the path
    import argparse
    import signal

    from . import _jobs


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m spokefs")
    verbs = parser.add_subparsers(dest="verb", required=True)
    run = verbs.add_parser("run", help="run a command whose PyTorch loaders tell the spoke their orders")
    run.add_argument("--no-fork", action="store_true", help="run no confined copy of a loader ahead of the job")
    run.add_argument("command", nargs=argparse.REMAINDER, help="the command and its arguments")
    jobs = verbs.add_parser("jobs", help="show how well the spoke serves your jobs")
    jobs.add_argument("--json", action="store_true", help="print the reports as JSON")
    jobs.add_argument("place", nargs="*", help="a directory or s3://BUCKET (default: every mount)")
    args = parser.parse_args()
    if args.verb == "jobs":
        sys.exit(_jobs.show(args.place, args.json))
    command = args.command[1:] if args.command[:1] == ["--"] else args.command
    if not command:
        run.error("name a command, as in 'python -m spokefs run -- python train.py'")
    if args.no_fork:
        os.environ["SPOKEFS_NO_FORK"] = "1"
    startup = os.path.join(os.path.dirname(os.path.abspath(__file__)), "_startup")
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [startup, os.environ.get("PYTHONPATH")]))
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, which the command would inherit
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execvp(command[0], command)
    except (OSError, ValueError) as error:
        sys.exit(f"spokefs: run {command[0]}: {error}")


if __name__ == "__main__":
    with StandardImports():  # argparse imports more when it runs
        main()
