#!/bin/sh
# Runs MUNGE and Slurm. This shell is the init of a PID namespace, so they and their jobs end with it.
set -eu
mount -t proc proc /proc
mkdir /run/munge /run/slurmctld /run/slurmd
(umask 077 && head -c 128 /dev/urandom >/run/munge.key)
munged --foreground --force --key-file /run/munge.key --seed-file /run/munge.seed --pid-file /run/munge.pid &
until munge -n >/dev/null 2>&1; do sleep 0.05; done
slurmctld -D &
until scontrol ping >/dev/null 2>&1; do sleep 0.05; done
slurmd -D &
wait
