"""delay-line.py <link> <link> <seconds>: a cable between two new TAP links that holds every frame back. Not every kernel has netem."""
import collections, fcntl, os, select, struct, sys, time

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000


def tap(name):
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TAP | IFF_NO_PI))
    return fd


a, b, delay = tap(sys.argv[1]), tap(sys.argv[2]), float(sys.argv[3])
frames = collections.deque()
print("ready", flush=True)
while True:
    wait = max(0, frames[0][0] - time.monotonic()) if frames else None
    readable = select.select([a, b, sys.stdin], [], [], wait)[0]
    if sys.stdin in readable:
        break
    for fd in readable:
        frames.append((time.monotonic() + delay, b if fd == a else a, os.read(fd, 65536)))
    while frames and frames[0][0] <= time.monotonic():
        _, fd, frame = frames.popleft()
        try:
            os.write(fd, frame)
        except OSError:
            pass  # The other end is still down.
