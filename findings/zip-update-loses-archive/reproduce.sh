#!/bin/bash
# Needs zip and root. The archive is on ext4 with default options.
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
seq 1000 >old.txt
seq 2000 >new.txt
zip -q disk/all.zip old.txt
sync --file-system disk
echo "before: $(wc --bytes <disk/all.zip) bytes"
zip -q disk/all.zip new.txt
# ext4 commits its journal after 5 seconds, and writes data back after 30.
sleep 7

# A power loss keeps what the device has received, and nothing that was only in memory.
cp --sparse=always image after-the-loss
umount disk
mount -o loop after-the-loss disk
echo "after the power loss: $(wc --bytes <disk/all.zip) bytes"
