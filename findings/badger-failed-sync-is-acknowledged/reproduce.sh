#!/bin/sh
# Needs Go and root. ext4 lies on a thin device, whose writes to new blocks fail while its pool is full.
set -eu
[ "${1-}" = private ] || exec unshare --mount "$0" private
work=$(mktemp -d)
mount -t tmpfs -o size=200m tmpfs "$work"
trap 'cd /; umount --lazy "$work"; rmdir "$work"' EXIT
go -C "$(dirname "$0")" build -o "$work/main" .
cd "$work"
mkdir disk
fallocate --length 128M image
mkfs.ext4 -q -b 4096 -E nodiscard,lazy_itable_init=0,lazy_journal_init=0 image
fallocate --length 128M image
mount -o loop image disk
./main write disk/db 'sync -f disk; fstrim disk; cat /dev/zero >filler; true'
rm filler
umount disk
mount -o loop image disk
./main read disk/db
