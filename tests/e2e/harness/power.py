"""A disk that loses its power: ext4 in a file behind a loop device, and an ioctl after which it accepts no more writes."""
import ctypes
import fcntl
import os
import struct
import shutil
import subprocess

from .wait import wait_until

FS_SHUTDOWN = 0x8004587D  # _IOR('X', 125, uint32_t)
NO_LOG_FLUSH = 2          # not even the journal's buffers: what was not synced is gone


def why_not():
    """Empty if this machine can do it, else the reason."""
    if os.geteuid() != 0:
        return "mounting a loop device needs root"
    if not os.path.exists("/dev/loop-control"):
        return "no loop devices here"
    if not shutil.which("mkfs.ext4"):
        return "e2fsprogs is not installed"
    return ""


def run(*argv):
    r = subprocess.run(argv, capture_output=True, text=True, check=False)
    if r.returncode != 0:
        raise OSError(f"{' '.join(argv)}: {r.stderr.strip()}")
    return r.stdout.strip()


class Disk:
    """Mounted at .path until close()."""

    def __init__(self, directory, name="disk", megabytes=640):
        self.image = os.path.join(directory, name + ".img")
        self.path = os.path.join(directory, name)
        os.makedirs(self.path, exist_ok=True)
        with open(self.image, "wb") as f:
            f.truncate(megabytes << 20)
        run("mkfs.ext4", "-q", "-F", self.image)
        self.mounted = False
        self.mount()

    def mount(self):
        """Mounts the disk. After a cut, the file system replays its journal here."""
        wait_until(lambda: not run("losetup", "--associated", self.image), 30, f"nobody has {self.image} mounted")
        device = run("losetup", "--find", "--show", self.image)
        try:
            run("mount", device, self.path)
        finally:
            run("losetup", "--detach", device)  # by itself, once nobody has it mounted
        self.mounted = True

    def unmount(self):
        """Also in the mount namespaces of other tests, which have copied the mount: they would write their old blocks into the image when they end."""
        if self.mounted:
            run("umount", self.path)
            self.mounted = False
            os.rmdir(self.path)
            os.mkdir(self.path)

    def cut(self):
        """Returns once nothing more can be written."""
        fd = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            fcntl.ioctl(fd, FS_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(fd)

    def close(self):
        try:
            self.unmount()
        except OSError:
            ctypes.CDLL(None).umount2(self.path.encode(), 2)  # MNT_DETACH: whoever still has a file open keeps it until its end
