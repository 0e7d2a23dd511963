"""Works on NFS mounts, and reports its progress to whoever connects to port 7000.

Each argument is KIND:MOUNT. The request "stop" ends the work before the report.
"""

import fcntl
import json
import mmap
import os
import socket
import subprocess
import sys
import threading
import time
import traceback


def reader(root, _name):
    page = mmap.mmap(-1, 4096)
    while True:
        fd = os.open(f"{root}/data/sample", os.O_RDONLY | os.O_DIRECT)
        assert page[: os.readv(fd, [page])] == b"sample"
        os.close(fd)
        yield


def writer(root, name, lock=False):
    fd = os.open(f"{root}/out/{name}", os.O_WRONLY | os.O_CREAT)
    if lock:
        fcntl.flock(fd, fcntl.LOCK_EX)
    for line in range(sys.maxsize):
        os.write(fd, b"%d\n" % line)
        os.fsync(fd)
        yield


def holder(root, name):
    return writer(root, name, lock=True)


def saver(root, name):
    """Writes more than one call can carry, so that the data is unstable until the commit."""
    for turn in range(sys.maxsize):
        with open(f"{root}/out/{name}.new", "wb") as f:
            f.write(b"%8d" % turn * (5 << 15))
        os.rename(f"{root}/out/{name}.new", f"{root}/out/{name}")
        yield


def counter(root, _name):
    while True:
        fd = os.open(f"{root}/out/counter", os.O_RDWR | os.O_CREAT)
        fcntl.lockf(fd, fcntl.LOCK_EX)
        os.pwrite(fd, b"%d" % (int(os.read(fd, 20) or 0) + 1), 0)
        os.close(fd)
        yield


def git(root, name):
    """Has a shell start git. A child of this process would flush all workers' files, and stop them meanwhile."""
    tree = f"{root}/out/{name}"
    command = f"git -C {tree} -c user.name=job -c user.email=job@example.com -c maintenance.auto=false"
    subprocess.run(["git", "init", "-q", "--template=", tree], check=True)
    shell = subprocess.Popen(["sh"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    for turn in range(sys.maxsize):
        with open(f"{tree}/file", "w") as f:
            print(turn, file=f)
        print(f"{command} add file && {command} commit -qm {turn}; echo $?", file=shell.stdin, flush=True)
        assert shell.stdout.readline() == "0\n"
        yield


def work(steps, state):
    try:
        began = time.monotonic()
        for _ in steps:
            state["longest"] = max(state["longest"], time.monotonic() - began)
            state["steps"] += 1
            if stop.wait(0.2):
                return
            began = time.monotonic()
    except Exception:
        state["error"] = traceback.format_exc()


stop = threading.Event()
states = {}
threads = []
for argument in sys.argv[1:]:
    kind, mount = argument.split(":")
    states[argument] = {"steps": 0, "longest": 0}
    worker = globals()[kind](f"/tmp/{mount}", f"{kind}-{mount}")
    threads.append(threading.Thread(target=work, args=(worker, states[argument])))
    threads[-1].start()
server = socket.create_server(("", 7000))
while True:
    with server.accept()[0] as caller:
        if caller.recv(4) == b"stop":
            stop.set()
            for thread in threads:
                thread.join()
        report = {name: dict(state) for name, state in states.items()}
        for name, state in states.items():
            if state["longest"] == report[name]["longest"]:
                state["longest"] = 0
        caller.sendall(json.dumps(report).encode())
