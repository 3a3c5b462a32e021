#!/bin/bash
# Needs etcd, strace and Python. It takes two minutes.
set -eu
work=$(mktemp -d)
trap 'jobs -p | xargs kill -9 2>/dev/null || true; rm -r "$work"' EXIT
cd "$work"

start() { # DIRECTORY LINE WRAPPER…
    SECONDS=0
    "${@:3}" etcd --data-dir "$1" --listen-peer-urls http://127.0.0.1:26051 \
        --{listen,advertise}-client-urls=http://127.0.0.1:26050 2>"$1.log" &
    timeout 200 sh -c "until grep -qs '$2' $1.log; do sleep 0.1; done"
    echo "$1: $2 after $SECONDS s"
    kill -9 $!
    wait $! 2>/dev/null || true
}

start first 'ready to serve'
# A power loss can leave a last record whose later sectors are zeros.
python3 - first/member/wal/*.wal <<'END'
import struct, sys
with open(sys.argv[1], "r+b") as log:
    while header := struct.unpack("<Q", log.read(8))[0]:
        log.seek(header % 2**56 + (header >> 56 & 7), 1)
    log.seek(-8, 1)
    log.write(struct.pack("<Q", 2048) + b"\x08\x02\x10\x01\x1a\xf0\x0f" + b"x" * 100)
END
cp --archive first torn
cp --archive first torn-and-failed-sync
start torn 'repaired WAL'
start torn-and-failed-sync 'repaired WAL' strace -D -f -o /dev/null -e trace=fdatasync \
    -e inject=fdatasync:error=EIO:when=1 -P "$work"/torn-and-failed-sync/member/wal/*.wal
