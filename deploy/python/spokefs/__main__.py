"""`python -m spokefs run` does what `spokefs run` does, but needs no other program and writes no file."""

import argparse
import os
import signal
import sys


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m spokefs")
    run = parser.add_subparsers(dest="verb", required=True).add_parser(
        "run", help="run a command whose PyTorch loaders tell the spoke their orders"
    )
    run.add_argument("--no-fork", action="store_true", help="run no confined copy of a loader ahead of the job")
    run.add_argument("command", nargs=argparse.REMAINDER, help="the command and its arguments")
    args = parser.parse_args()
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
    main()
