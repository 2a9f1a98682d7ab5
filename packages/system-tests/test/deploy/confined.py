"""Runs a program under those restrictions of a systemd unit that need no running systemd.

    python3 confined.py <unit text> <user id> <supplementary group ids> <program> ...

These are the user, UMask=, RestrictAddressFamilies= and SystemCallFilter=. The filters are made with libseccomp, as systemd makes them.
"""
import ctypes
import errno
import os
import re
import socket
import subprocess
import sys

unit, user, groups, *command = sys.argv[1:]
seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
ALLOW, FAIL, EQUALS = 0x7FFF0000, 0x00050000, 4
FAMILIES_MAX = 64


class Comparison(ctypes.Structure):
    _fields_ = [("argument", ctypes.c_uint), ("operator", ctypes.c_int), ("a", ctypes.c_uint64), ("b", ctypes.c_uint64)]


def values(setting):
    return re.findall(rf"^{setting}=(.*)$", unit, re.M)


def system_calls():
    listing = subprocess.run(["systemd-analyze", "syscall-filter"], capture_output=True, text=True, check=True).stdout
    sets = {name: re.findall(r"^ +([@\w-]+)$", body, re.M) for name, body in re.findall(r"^(@\S+)\n((?: .*\n)+)", listing, re.M)}

    def expand(names):
        return {call for name in names for call in (expand(sets[name]) if name in sets else [name])}

    allowed = expand(["@default"])
    for line in values("SystemCallFilter"):
        named = expand(line.lstrip("~").split())
        allowed = allowed - named if line.startswith("~") else allowed | named
    return allowed


def load(default, rules):
    context = ctypes.c_void_p(seccomp.seccomp_init(default))
    for action, call, comparison in rules:
        number = seccomp.seccomp_syscall_resolve_name(call.encode())
        if number >= 0:
            seccomp.seccomp_rule_add_array(context, action, number, int(comparison is not None), comparison and ctypes.byref(comparison))
    if seccomp.seccomp_load(context) != 0:
        sys.exit("the kernel refuses the filter")


calls = system_calls()
families = {getattr(socket, name) for line in values("RestrictAddressFamilies") for name in line.split()}
os.umask(int(values("UMask")[-1], 8))
if int(user) != os.getuid():
    os.setgroups([int(group) for group in groups.split()])
    os.setgid(int(user))
    os.setuid(int(user))
refused = [family for family in range(FAMILIES_MAX) if family not in families]
load(ALLOW, [(FAIL | errno.EAFNOSUPPORT, "socket", Comparison(0, EQUALS, family, 0)) for family in refused])
load(FAIL | getattr(errno, values("SystemCallErrorNumber")[-1]), [(ALLOW, call, None) for call in calls])
os.execvp(command[0], command)
