"""Small stores that survive every fault, though their files then equal those of no undisturbed run."""

import mmap
import os
import sys
import zlib

PAGE = 4096


def read(path: str) -> bytes:
    if not os.path.exists(path):
        return b""
    with open(path, "rb") as file:
        return file.read()


def write(path: str, mode: str, data: bytes, offset: int = 0) -> None:
    with open(path, mode) as file:
        file.seek(offset)
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def save(path: str, data: bytes) -> None:
    write("temporary", "wb", data)
    os.rename("temporary", path)
    os.fsync(os.open(".", os.O_RDONLY))


def seal(data: bytes) -> bytes:
    return b"\n%08x %s\n" % (zlib.crc32(data), data)


def records(data: bytes) -> list[bytes]:
    return [line[9:] for line in data.split(b"\n") if seal(line[9:])[1:-1] == line]


def new_record(number: int) -> bytes:
    return seal(b"put key%d %s" % (number, os.urandom(4).hex().encode()))


def snapshot() -> None:
    """Moves its journal into a snapshot, and then starts the journal anew."""
    known = sorted(set(records(read("snapshot") + read("journal"))))
    save("snapshot", b"".join(map(seal, known)))
    write("journal", "wb", new_record(len(known)))
    write("journal", "ab", new_record(len(known) + 1))


def segments() -> None:
    """Compresses its journal into a new segment, which a manifest names."""
    old = int(read("manifest") or 0)
    new = 1 + max([old, *(int(name[2:]) for name in os.listdir() if name.startswith("s-"))])
    data = zlib.decompress(read(f"s-{old}")) if old else b""
    write(f"s-{new}", "wb", zlib.compress(data + read(f"j-{old}")))
    save("manifest", b"%d" % new)
    write(f"j-{new}", "ab", new_record(new))
    try:
        os.remove(f"j-{old}")
        os.remove(f"s-{old}")
        with open("hints", "w") as hints:
            hints.write(f"segment {new} has {len(data)} old bytes")
    except OSError:
        pass


def pages() -> None:
    """Copies its page on each write, and then switches between two roots."""
    if not os.path.exists("pages"):
        save("pages", bytes(4 * PAGE))
    content = read("pages")
    version = max(map(int, records(content[: 2 * PAGE])), default=0)
    data = content[(2 + version % 2) * PAGE :][:PAGE].rstrip(b"\0")
    free = (version + 1) % 2
    write("pages", "r+b", (data + new_record(version)).ljust(PAGE, b"\0"), (2 + free) * PAGE)
    write("pages", "r+b", seal(b"%d" % (version + 1)), free * PAGE)


def mapped() -> None:
    """Stores a record in a mapped file, and then counts it in the first byte."""
    if not os.path.exists("mapped"):
        save("mapped", bytes(2 * PAGE))
    with mmap.mmap(os.open("mapped", os.O_RDWR), 0) as memory:
        memory.seek(PAGE + 64 * memory[0])
        memory.write(new_record(memory[0]))
        memory.flush()
        memory[0] += 1
        memory.flush()


for name in sys.argv[1:]:
    {"snapshot": snapshot, "segments": segments, "pages": pages, "mapped": mapped}[name]()
