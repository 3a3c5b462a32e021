#!/bin/bash
# Needs etcd, etcdctl and root. The member c keeps its data on ext4 with default options.
set -eu
[ "${1-}" = private ] || exec unshare --mount "$0" private
work=$(mktemp -d)
mount -t tmpfs -o size=2g tmpfs "$work"
trap 'cd /; { jobs -p | xargs kill -9; wait; } 2>/dev/null; umount --lazy "$work"; rmdir "$work"' EXIT
cd "$work"

start() { # NAME PORT DIRECTORY OPTION…
    etcd --name "$1" --data-dir "$3" --initial-cluster "$cluster" "${@:4}" \
        --{listen,advertise}-client-urls="http://127.0.0.1:$2" \
        --{listen,initial-advertise}-peer-urls="http://127.0.0.1:$(($2 + 1))" 2>"$1.log" &
}
await() { timeout 30 sh -c "until grep -qE '$2' $1.log; do sleep 0.05; done"; }
put() { for i in $(seq "$2"); do etcdctl --endpoints 127.0.0.1:26020 put "$1$i" v >/dev/null; done; }
cluster=a=http://127.0.0.1:26021,b=http://127.0.0.1:26023,c=http://127.0.0.1:26025

mkdir disk
truncate --size 600M image
mkfs.ext4 -q -T default -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 image
mount -o loop image disk
# These settings only let a snapshot be sent early.
start a 26020 a --snapshot-count 20 --snapshot-catchup-entries 10
start b 26022 b --snapshot-count 20 --snapshot-catchup-entries 10
await a 'ready to serve'
start c 26024 disk/c
await c 'ready to serve'
put old 20
kill $!
wait $! || true
put missed 60
start c 26024 disk/c
await c 'closed old backend file'
sleep 0.5

# A power loss keeps what the device has received, and nothing that was only in memory.
kill -STOP $!
cp --sparse=always image after-the-loss
kill -9 $!
wait $! 2>/dev/null || true
umount disk
mount -o loop after-the-loss disk
start c 26024 disk/c
await c 'ready to serve|"panic"|"fatal"'
grep -E '"panic"|"fatal"' c.log || true
for port in 26020 26024; do
    echo "a linearizable read at port $port: $(etcdctl --endpoints 127.0.0.1:$port get '' --prefix --keys-only | grep -c .) keys"
done
