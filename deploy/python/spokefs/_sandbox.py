"""Confines a forked process, so that it can run the job's code without any effect outside itself.

This guards against side effects, not against hostile code: the job could do anything before the fork.
"""

import collections
import contextlib
import ctypes
import errno
import functools
import gc
import mmap
import os
import platform
import signal
import stat
import struct
import sys
from collections.abc import Callable
from typing import Any

_MACHINES = ("x86_64", "aarch64")
_AUDIT_ARCH = (0xC000_003E, 0xC000_00B7)

# The system calls that change nothing outside the process, with their numbers on each machine. "write" is among them,
# because no descriptor that the process can have leads anywhere but to its own memory or its channel.
_HARMLESS = {
    "read": (0, 63), "readv": (19, 65), "pread64": (17, 67), "preadv": (295, 69), "preadv2": (327, 286),
    "write": (1, 64), "writev": (20, 66), "lseek": (8, 62), "close": (3, 57), "dup": (32, 23), "dup2": (33, -1),
    "dup3": (292, 24), "stat": (4, -1), "lstat": (6, -1), "fstat": (5, 80), "newfstatat": (262, 79),
    "statx": (332, 291), "statfs": (137, 43), "fstatfs": (138, 44), "access": (21, -1), "faccessat": (269, 48),
    "faccessat2": (439, 439), "readlink": (89, -1), "readlinkat": (267, 78), "getdents64": (217, 61),
    "getcwd": (79, 17), "fadvise64": (221, 223), "memfd_create": (319, 279), "mmap": (9, 222), "munmap": (11, 215),
    "mremap": (25, 216), "mprotect": (10, 226), "brk": (12, 214), "futex": (202, 98), "set_robust_list": (273, 99),
    "rseq": (334, 293), "sched_yield": (24, 124), "sched_getaffinity": (204, 123), "rt_sigaction": (13, 134),
    "rt_sigprocmask": (14, 135), "rt_sigreturn": (15, 139), "sigaltstack": (131, 132), "alarm": (37, -1),
    "setitimer": (38, 103), "clock_gettime": (228, 113), "clock_getres": (229, 114), "gettimeofday": (96, 169),
    "getrandom": (318, 278), "getrusage": (98, 165),
    "sysinfo": (99, 179), "uname": (63, 160), "getpid": (39, 172), "getppid": (110, 173), "gettid": (186, 178),
    "getuid": (102, 174), "geteuid": (107, 175), "getgid": (104, 176), "getegid": (108, 177), "prctl": (157, 167),
    "restart_syscall": (219, 128), "exit": (60, 93), "exit_group": (231, 94),
}  # fmt: skip
# These succeed at once and do nothing. A data set may sleep before it retries, or make its cache's directory before it
# opens a sample. HDF5 locks each file, and OpenMP aborts if it cannot set a new thread's affinity.
_SKIPPED = {
    "nanosleep": (35, 101), "clock_nanosleep": (230, 115), "mkdir": (83, -1), "mkdirat": (258, 34), "flock": (73, 32),
    "sched_setaffinity": (203, 122),
}  # fmt: skip
_RESTRICTED = {
    "open": (2, -1), "openat": (257, 56), "fcntl": (72, 25), "madvise": (28, 233), "clone": (56, 220),
    "clone3": (435, 435), "select": (23, -1), "pselect6": (270, 72),
}  # fmt: skip

# Where a signal's context has a system call's first four arguments and its result, in words of 64 bits.
_REGISTERS = ((13, 14, 17, 7, 18), (23, 24, 25, 26, 23))
# Where its siginfo has the call's number, in bytes.
_SI_SYSCALL = 24

_LOAD, _IF_EQUAL, _IF_ABOVE, _IF_ANY_BIT, _RETURN = 0x20, 0x15, 0x25, 0x45, 0x06
_ALLOW, _TRAP, _FAIL = 0x7FFF_0000, 0x0003_0000, 0x0005_0000
_SKIP = _FAIL  # with the error number 0
_NUMBER, _ARCH, _ARGUMENTS = 0, 4, 16
_RLIMIT_CORE, _PR_GET_SECCOMP, _PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS, _MODE_FILTER = 4, 21, 22, 38, 2
_CLONE_THREAD, _MAP_FIXED, _MADV_REMOVE, _SA_SIGINFO, _SA_NODEFER, _AT_FDCWD = 0x10000, 0x10, 9, 4, 0x4000_0000, -100
_F_SETFL, _F_DUPFD_CLOEXEC, _PR_SET_PDEATHSIG, _MAP_NORESERVE = 4, 1030, 1, 0x4000
# A call with this as its fifth argument is not intercepted. The kernel ignores it, since those calls take at most four.
_DIRECT = 0x5F0E_0000
# Shared memory up to this size, such as a lock, is copied at once, and so does not show the job's later writes.
_SMALL_MAP = 1 << 20
# How much shared memory is copied in all.
_MAX_COPIED = 32 << 20
# A filter compares only the lower 32 bits of a length.
_MAX_KEPT_LENGTH = 1 << 30

# By system call, a function that takes its arguments, and returns those with which it is really made.
_Hook = Callable[[int, int, int, int], tuple[int | bytes, ...]]
_hooks: dict[int, _Hook] = {}
_handlers: list[object] = []  # the kernel has their addresses


@functools.cache
def available() -> bool:
    """Reports whether this kernel can confine a process."""
    known = sys.platform == "linux" and platform.machine() in _MACHINES and struct.calcsize("P") == 8
    return known and ctypes.CDLL(None).prctl(_PR_GET_SECCOMP) >= 0


def die_with_parent() -> None:
    """Makes the kernel kill this process when the thread that has forked it ends."""
    _call("prctl", _PR_SET_PDEATHSIG, signal.SIGKILL)


def confine(channel: int) -> None:
    """Cuts this process off from its parent's files and memory, and bars it from writing and from the network.

    Only the descriptor channel stays as it is. Raises OSError on failure; the process must then end.
    """
    gc.freeze()  # a collection would copy most of the parent's memory
    for number in signal.valid_signals():
        if callable(signal.getsignal(number)):
            signal.signal(number, signal.SIG_IGN)
    signal.signal(signal.SIGPROF, signal.SIG_DFL)
    _detach_files(channel)
    _detach_memory()
    _detach_managers()
    _call("setrlimit", _RLIMIT_CORE, bytes(16))
    _call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    deny, writes = _FAIL | errno.EACCES, os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
    rules = [_rule(name, _ALLOW) for name in _HARMLESS] + [
        *(_rule(name, _SKIP) for name in _SKIPPED),
        _rule_by_argument("select", 0, _IF_EQUAL, 0, _SKIP, deny),  # how Python 3.10 sleeps
        _rule_by_argument("pselect6", 0, _IF_EQUAL, 0, _SKIP, deny),
        _rule_by_argument("open", 1, _IF_ANY_BIT, writes, deny, _ALLOW),
        _rule_by_argument("openat", 2, _IF_ANY_BIT, writes, deny, _ALLOW),
        _rule_by_argument("fcntl", 1, _IF_EQUAL, _F_DUPFD_CLOEXEC, _ALLOW, None),
        _rule_by_argument("fcntl", 1, _IF_ABOVE, _F_SETFL, deny, _ALLOW),  # no locks
        _rule_by_argument("madvise", 2, _IF_EQUAL, _MADV_REMOVE, deny, _ALLOW),
        _rule_by_argument("clone", 0, _IF_ANY_BIT, _CLONE_THREAD, _ALLOW, deny),
        _rule("clone3", _FAIL | errno.ENOSYS),  # the C library then uses clone, whose flags a filter can see
    ]
    _install(rules, deny)


def intercept_opens(redirect: Callable[[str], str]) -> None:
    """Makes each open of a file, also in C, open the path that redirect returns. An OSError from it fails the open."""

    def openat(directory: int, name: int, flags: int, mode: int) -> tuple[int | bytes, ...]:
        path = ctypes.string_at(name)
        if ctypes.c_int(directory).value == _AT_FDCWD and not flags & os.O_DIRECTORY:
            path = os.fsencode(redirect(os.fsdecode(path)))
            if stat.S_ISFIFO(os.stat(path).st_mode):  # a read would take the job's data
                raise PermissionError(errno.EACCES, "a named pipe")
        return directory, path, flags, mode

    _intercept("openat", openat)


def intercept_reads(check: Callable[[int, int | None, int], None]) -> None:
    """Calls check before each read, with its descriptor, any offset and its length. An OSError fails the read."""

    def read(descriptor: int, buffer: int, length: int, offset: int | None) -> tuple[int, ...]:
        check(ctypes.c_int(descriptor).value, offset, length)
        return descriptor, buffer, length, offset or 0

    _intercept("pread64", read)
    _intercept("read", lambda descriptor, buffer, length, _: read(descriptor, buffer, length, None))


def keep_maps(length: int) -> None:
    """Makes this thread's calls to unmap more than so many bytes do nothing, so that those maps can be examined."""
    _install([_rule_by_argument("munmap", 1, _IF_ABOVE, min(length, _MAX_KEPT_LENGTH), _SKIP, _ALLOW)], _ALLOW)


def _intercept(name: str, hook: _Hook) -> None:
    *places, result = _REGISTERS[_machine()]

    def handle(_signal: int, info: int, context: int) -> None:
        registers = ctypes.cast(context, ctypes.POINTER(ctypes.c_long))
        number = ctypes.c_int.from_address(info + _SI_SYSCALL).value
        try:
            registers[result] = _call("syscall", number, *_hooks[number](*(registers[i] for i in places)), _DIRECT)
        except Exception as error:
            registers[result] = -(getattr(error, "errno", None) or errno.EIO)

    _hooks[call_number(name)] = hook
    handler = ctypes.CFUNCTYPE(None, ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)(handle)
    _handlers.append(handler)
    action = struct.pack("P128xiP", ctypes.cast(handler, ctypes.c_void_p).value, _SA_SIGINFO | _SA_NODEFER, 0)
    _call("sigaction", signal.SIGSYS, action, 0)
    _install([_rule_by_argument(name, 4, _IF_EQUAL, _DIRECT, _ALLOW, _TRAP)], _ALLOW)


def memory_file() -> int:
    """Returns the descriptor of a new file in memory. Conda's Python lacks os.memfd_create."""
    return _call("syscall", call_number("memfd_create"), b"spokefs", 0)


def _detach_files(channel: int) -> None:
    """Opens files again for reading, which gives them offsets of their own. All else becomes the null device."""
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - {channel, null}:
        own = null
        with contextlib.suppress(OSError):
            if descriptor > 2 and stat.S_IFMT(os.fstat(descriptor).st_mode) in (stat.S_IFREG, stat.S_IFDIR):
                own = os.open(f"/proc/self/fd/{descriptor}", os.O_RDONLY)
                os.lseek(own, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
        os.dup2(own, descriptor)
        if own != null:
            os.close(own)


def _detach_memory() -> None:
    """Makes writable shared memory private. What has no file and is too large to copy starts empty, as a cache may."""
    with open("/proc/self/maps", "rb") as table:
        lines = [line.rstrip(b"\n").split(maxsplit=5) for line in table]
    maps = []
    for addresses, permissions, position, _, inode, *path in lines:
        if permissions[1:2] + permissions[3:] == b"ws":
            start, end = (int(address, 16) for address in addresses.split(b"-"))
            maps.append((end - start, start, int(position, 16), int(inode), b"".join(path)))
    files, room = _open_files(), _MAX_COPIED
    writable, private = mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_PRIVATE | _MAP_FIXED | _MAP_NORESERVE
    for length, start, offset, number, name in sorted(maps):
        in_memory = name.startswith((b"/dev/shm/", b"/dev/zero", b"/SYSV"))
        source = files.get((name, number), name)
        if not (in_memory and length <= min(_SMALL_MAP, room)) and os.path.isfile(source):
            with open(source, "rb") as file:
                _call("mmap", start, length, writable, private, file.fileno(), offset)
        elif in_memory:
            content = ctypes.string_at(start, length) if length <= room else b""
            room -= len(content)
            _call("mmap", start, length, writable, private | mmap.MAP_ANONYMOUS, -1, 0)
            ctypes.memmove(start, content, len(content))
        else:  # a device
            _call("mprotect", start, length, mmap.PROT_READ)


def _open_files() -> dict[tuple[bytes, int], bytes]:
    """Returns paths that open this process's files even if those are deleted, by name and inode number."""
    files = {}
    for entry in os.scandir(b"/proc/self/fd"):
        with contextlib.suppress(OSError):
            files[os.readlink(entry.path), entry.stat().st_ino] = entry.path
    return files


def _detach_managers() -> None:
    """A multiprocessing.Manager is out of reach. Its dictionaries and lists become empty caches, and its locks free."""

    def call(proxy: Any, empty: Callable[[], object], method: str, args: Any = (), kwds: Any = None) -> Any:
        return getattr(vars(proxy).setdefault("_private", empty()), method)(*args, **kwds or {})

    if managers := sys.modules.get("multiprocessing.managers"):
        managers.DictProxy._callmethod = functools.partialmethod(call, dict)
        managers.ListProxy._callmethod = functools.partialmethod(call, lambda: collections.defaultdict(lambda: None))
        managers.AcquirerProxy._callmethod = lambda *_: True


@functools.cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)


def _call(name: str, *arguments: int | bytes) -> int:
    function = getattr(_libc(), name)
    result: int = function(*(ctypes.c_long(value) if isinstance(value, int) else value for value in arguments))
    if result == -1:
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")
    return result


def _machine() -> int:
    return _MACHINES.index(platform.machine())


def call_number(name: str) -> int:
    """Returns the number of a system call, or -1 if this machine lacks it."""
    return (_HARMLESS.get(name) or _SKIPPED.get(name) or _RESTRICTED[name])[_machine()]


def _step(code: int, value: int, skip_if_true: int = 0, skip_if_false: int = 0) -> bytes:
    return struct.pack("HBBI", code, skip_if_true, skip_if_false, value & 0xFFFF_FFFF)


def _rule(name: str, action: int) -> bytes:
    return _step(_IF_EQUAL, call_number(name), 0, 1) + _step(_RETURN, action)


def _rule_by_argument(name: str, argument: int, test: int, value: int, then: int, otherwise: int | None) -> bytes:
    """With None for otherwise, the later rules decide."""
    rest = _step(_LOAD, _NUMBER) if otherwise is None else _step(_RETURN, otherwise)
    check = _step(_LOAD, _ARGUMENTS + 8 * argument) + _step(test, value, 0, 1)
    return _step(_IF_EQUAL, call_number(name), 0, 4) + check + _step(_RETURN, then) + rest


def _install(rules: list[bytes], otherwise: int) -> None:
    """Adds a seccomp filter. Of several filters, the strictest decides."""
    native = _step(_LOAD, _ARCH) + _step(_IF_EQUAL, _AUDIT_ARCH[_machine()], 1, 0) + _step(_RETURN, otherwise)
    code = b"".join([native, _step(_LOAD, _NUMBER), *rules, _step(_RETURN, otherwise)])
    memory = ctypes.create_string_buffer(code)
    _call("prctl", _PR_SET_SECCOMP, _MODE_FILTER, struct.pack("HP", len(code) // 8, ctypes.addressof(memory)), 0, 0)
