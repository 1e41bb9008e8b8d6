"""Shuts a file system down, so that it loses all writes that were not synced.

Usage: shut_down.py MOUNT_POINT IMAGE
"""
import fcntl
import os
import struct
import sys
from pathlib import Path

# From xfs_fs.h.
XFS_IOC_GOINGDOWN = 0x8004587D
XFS_FSOP_GOING_FLAGS_NOLOGFLUSH = 2

mount_point, image = sys.argv[1:]
descriptor = os.open(mount_point, os.O_RDONLY | os.O_DIRECTORY)

# If the image is not mounted there, the ioctl would shut down the machine's own disk.
device = os.fstat(descriptor).st_dev
backing_file = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
if not backing_file.exists():
    sys.exit(f"{mount_point} is not on a loop device")
if not os.path.samefile(backing_file.read_text().rstrip("\n"), image):
    sys.exit(f"{mount_point} is not on {image}")

fcntl.ioctl(descriptor, XFS_IOC_GOINGDOWN, struct.pack("I", XFS_FSOP_GOING_FLAGS_NOLOGFLUSH))
