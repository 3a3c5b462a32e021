#!/bin/bash
# Needs mdb_load, mdb_dump, strace, python3 and root. The store is on ext4 with default options.
set -eu
[ "${1-}" = private ] || exec unshare --mount "$0" private
work=$(mktemp -d)
mount -t tmpfs -o size=200m tmpfs "$work"
trap 'cd /; umount --lazy "$work"; rmdir "$work"' EXIT
cd "$work"

mkdir disk
truncate --size 32M image
mkfs.ext4 -q -T default -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 image
mount -o loop image disk
mkdir disk/db
# The lines are keys and values in turn.
seq 2000 | mdb_load -T disk/db
sync --file-system disk
echo "before: $(mdb_dump disk/db | wc --lines) lines in a dump"

# This stops a second load just before its first sync.
seq --format %0200g 2001 2160 | strace -o /dev/null -e inject=fdatasync:error=EINTR:signal=KILL mdb_load -T disk/db || true
# Only the two meta pages are written back. The flags, 7, wait for the device.
python3 -c '
import ctypes, os
file = os.open("disk/db/data.mdb", os.O_RDWR)
assert ctypes.CDLL(None).sync_file_range(file, ctypes.c_long(0), ctypes.c_long(8192), 7) == 0'

# A power loss keeps what the device has received, and nothing that was only in memory.
cp --sparse=always image after-the-loss
umount disk
mount -o loop after-the-loss disk
echo "after the power loss: $(mdb_dump disk/db | wc --lines) lines in a dump"
