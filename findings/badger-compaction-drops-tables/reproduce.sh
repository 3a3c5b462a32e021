#!/bin/sh
# Needs Go and root. The file system exists only for this script.
set -eu
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
go -C "$(dirname "$0")" build -o "$work/main" .
mkdir "$work/disk"
unshare --mount sh -c "mount -t tmpfs -o nr_inodes=64 tmpfs '$work/disk' && '$work/main' '$work/disk'"
