#!/usr/bin/env bash
# pod.sh PYTHON PROGRAM PACKAGE SCRATCH DATA: installs the package and runs a job as a restricted pod would: as an unknown
# user without a home, on a read-only root.
set -euo pipefail
[ -n "${POD_UNSHARED:-}" ] || POD_UNSHARED=1 exec unshare --mount --propagation=private "$0" "$@"
python=$1 data=$5
mount -t tmpfs scratch "$4"
install "$2" "$4/program"
cp -r "$3" "$4/source"
cd "$4"
chown -R 54321 source
mount -o remount,bind,ro /

as_pod() { setpriv --reuid 54321 --regid 54321 --clear-groups env -i PATH=/usr/bin:/bin HOME=/ TMPDIR="$PWD" PYTHONPATH="$PWD/site" "$@"; }

cat >job.py <<'END'
import glob
import sys

from torch.utils.data import DataLoader

loader = DataLoader(glob.glob(sys.argv[1] + "/*"), shuffle=True)
list(loader)
print(sys.argv[2], "planned", loader._index_sampler.last_result.files)
END
as_pod "$python" -m pip install --quiet --no-cache-dir --no-index --no-build-isolation --target site ./source
as_pod ./program run -- "$python" job.py "$data" program
mount -o remount,bind,ro "$PWD"
as_pod "$python" -m spokefs run -- "$python" job.py "$data" module
as_pod "$python" -m spokefs run --no-fork sh -c 'exit "7$SPOKEFS_NO_FORK"' || echo "status $?"
as_pod "$python" -m spokefs run -- missing || echo "status $?"
