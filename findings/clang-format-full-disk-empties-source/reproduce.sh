#!/bin/bash
# Needs clang-format and root.
set -eu
[ "${1-}" = private ] || exec unshare --mount "$0" private
work=$(mktemp -d)
mount -t tmpfs -o size=1m tmpfs "$work"
trap 'cd /; umount --lazy "$work"; rmdir "$work"' EXIT
cd "$work"

echo 'int main(){return 0;}' >main.c
echo "before: $(wc --bytes <main.c) bytes"
cat /dev/zero >filler 2>/dev/null || true
clang-format -i main.c 2>&1 | head -n 1
echo "after: $(wc --bytes <main.c) bytes"
