"""Registers in a mapped file, with a thread for each connection. It speaks enough of Redis' protocol."""

import mmap
import os
import socketserver
import struct
import sys
import threading

SLOTS = 512
SLOT = struct.Struct("q")
LOCK = threading.Lock()


def or_exit(error: OSError) -> None:
    """After a failed sync nobody knows what the disk has."""
    print(f"fatal: {error}", file=sys.stderr)
    os._exit(1)


def open_registers(directory: str) -> mmap.mmap:
    file = os.open(f"{directory}/registers", os.O_RDWR | os.O_CREAT)
    os.ftruncate(file, SLOTS * SLOT.size)
    # A failed sync may have left the cache ahead of the disk, and clean.
    os.pwrite(file, os.pread(file, SLOTS * SLOT.size, 0), 0)
    os.fsync(file)
    os.fsync(os.open(directory, os.O_RDONLY))
    return mmap.mmap(file, 0)


class Connection(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            if not line.endswith(b"\n"):
                return
            _, key, *value = line.split()
            offset = int(key[1:]) % SLOTS * SLOT.size
            with LOCK:
                if value:
                    SLOT.pack_into(REGISTERS, offset, int(value[0]))
                    try:
                        REGISTERS.flush()
                    except OSError as error:
                        or_exit(error)
                (held,) = SLOT.unpack_from(REGISTERS, offset)
            self.wfile.write(b"+OK\r\n" if value else b"$0\r\n%d\r\n" % held if held else b"$-1\r\n")


REGISTERS = open_registers(sys.argv[1])
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 6379), Connection).serve_forever()
