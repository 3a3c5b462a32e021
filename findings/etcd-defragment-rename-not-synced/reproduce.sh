#!/bin/bash
# Needs etcd, etcdctl and strace. It lists the renames and syncs of a defragmentation and of the next put.
set -eu
work=$(mktemp -d)
trap '{ jobs -p | xargs kill -9; wait; } 2>/dev/null; rm -r "$work"' EXIT
cd "$work"

etcd --data-dir data --listen-peer-urls http://127.0.0.1:26035 \
    --{listen,advertise}-client-urls=http://127.0.0.1:26034 2>log &
timeout 30 sh -c "until grep -qs 'ready to serve' log; do sleep 0.05; done"
strace -f -y -qq -o calls -e signal=none -e trace=renameat,renameat2,fsync,fdatasync -p $! &
sleep 1
etcdctl --endpoints 127.0.0.1:26034 defrag
etcdctl --endpoints 127.0.0.1:26034 put key value
sleep 1
sed -n "s|$work/||g; /rename/,\$p" calls
