"""Joins network namespaces by TUN devices, and delays each packet by the distance between their sites.

Each line of its input is a JSON order, answered by "ok":
  {"add": ADDRESS, "site": NAME, "pid": PID}   gives the namespace of that process a device named site0
  {"between": [SITE, SITE], "roundTrip_ms": MS}   null cuts the link
"""

import fcntl
import heapq
import itertools
import json
import os
import select
import socket
import struct
import subprocess
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001
MTU = 9000

devices = {}
sites = {}
round_trips = {}
on_their_way = []
numbers = itertools.count()


def add(address, site, pid):
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", b"site0", IFF_TUN_WITHOUT_HEADER))
    subprocess.run(["ip", "link", "set", "site0", "netns", str(pid)], check=True)
    set_up = f"link set lo up\naddr add {address}/24 dev site0\nlink set site0 mtu {MTU} txqueuelen 10000 up\n"
    subprocess.run(["nsenter", f"--net=/proc/{pid}/ns/net", "ip", "-batch", "-"], input=set_up.encode(), check=True)
    devices[socket.inet_aton(address)] = device
    sites[device] = site


def obey(order):
    if "add" in order:
        add(order["add"], order["site"], order["pid"])
    else:
        round_trips[frozenset(order["between"])] = order["roundTrip_ms"]
    print("ok", flush=True)


def take(source):
    while True:
        try:
            packet = os.read(source, MTU)
        except BlockingIOError:
            return
        target = devices.get(packet[16:20]) if packet[0] >> 4 == 4 else None
        if target is None:
            continue
        round_trip_ms = round_trips.get(frozenset([sites[source], sites[target]]), 0)
        if round_trip_ms is not None:
            heapq.heappush(on_their_way, (time.monotonic() + round_trip_ms / 2000, next(numbers), target, packet))


while True:
    timeout = max(0, on_their_way[0][0] - time.monotonic()) if on_their_way else None
    for ready in select.select([sys.stdin, *sites], [], [], timeout)[0]:
        if ready is not sys.stdin:
            take(ready)
        elif line := sys.stdin.readline():
            obey(json.loads(line))
        else:
            sys.exit()
    while on_their_way and on_their_way[0][0] <= time.monotonic():
        _, _, device, packet = heapq.heappop(on_their_way)
        os.write(device, packet)
