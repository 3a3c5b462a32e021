#!/bin/sh
# Needs Go and etcd. More threads than processors make the race more frequent.
set -eu
work=$(mktemp -d)
go -C "$(dirname "$0")" build -o "$work/main" .
GOMAXPROCS=16 etcd --data-dir "$work/data" --listen-peer-urls http://127.0.0.1:26061 \
    --listen-client-urls http://127.0.0.1:26060 --advertise-client-urls http://127.0.0.1:26060 2>"$work/log" &
etcd=$!
trap 'kill -9 $etcd; rm -r "$work"' EXIT
"$work/main" 127.0.0.1:26060
