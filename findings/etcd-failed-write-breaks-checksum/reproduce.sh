#!/bin/bash
# Needs etcd, strace and curl. Each attempt lets one write to the log fail under load, and starts the member again.
set -eu
work=$(mktemp -d)
trap 'jobs -p | xargs kill -9 2>/dev/null || true; rm -r "$work"' EXIT
cd "$work"

start() {
    etcd --data-dir data --snapshot-count 1 --listen-peer-urls http://127.0.0.1:26071 \
        --{listen,advertise}-client-urls=http://127.0.0.1:26070 2>log &
    etcd=$!
    timeout 30 sh -c "until grep -qsE 'ready to serve|\"fatal\"' log; do sleep 0.05; done"
}

for attempt in $(seq 30); do
    start
    if grep -m 1 -o '"msg":[^}]*crc mismatch[^"]*' log; then
        echo "after $((attempt - 1)) failed writes"
        exit 1
    fi
    strace -f -qq -o /dev/null -e trace=write -e inject=write:error=EIO:when=$((5 + attempt)) \
        -P "$work"/data/member/wal/*.wal -p "$etcd" &
    curl --silent --parallel --parallel-immediate --parallel-max 16 --fail-early --data '{"key":"aw==","value":"dg=="}' \
        'http://127.0.0.1:26070/v3/kv/put?[1-5000]' >/dev/null 2>&1 || true
    kill -9 "$etcd" 2>/dev/null || true
    wait 2>/dev/null
    rm log
done
echo "the member has survived 30 failed writes"
