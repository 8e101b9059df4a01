# slow-disk.py <mount point> <loop device>: delays each request of a loop device whose file is on that file system.
# It ends with its input, so the file system thaws even if the test is killed.
import fcntl
import os
import select
import signal
import sys

FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
DELAY_SECONDS = 1.5

signal.signal(signal.SIGINT, signal.SIG_IGN)
file_system = os.open(sys.argv[1], os.O_RDONLY)


def waiting_writes():
    with open(f'/sys/block/{sys.argv[2]}/inflight') as counts:
        return int(counts.read().split()[1])


def wait(seconds):
    if select.select([sys.stdin], [], [], seconds)[0]:
        sys.exit()


# A thaw lets only the waiting requests pass, since the next freeze follows at once.
while True:
    fcntl.ioctl(file_system, FIFREEZE, 0)
    try:
        while waiting_writes() == 0:
            wait(0.05)
        # A write that has come meanwhile would pass early.
        delayed = 0
        while (waiting := waiting_writes()) > delayed:
            delayed = waiting
            wait(DELAY_SECONDS)
    finally:
        fcntl.ioctl(file_system, FITHAW, 0)
