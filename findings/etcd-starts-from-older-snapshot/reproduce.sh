#!/bin/bash
# Needs etcd, etcdctl and strace. One sync of the member c is slow; nothing fails, and nothing is lost.
set -eu
work=$(mktemp -d)
trap '{ jobs -p | xargs kill -9; wait; } 2>/dev/null || true; rm -r "$work"' EXIT
cd "$work"

declare -A ports=([a]=26040 [b]=26042 [c]=26044) processes
cluster=a=http://127.0.0.1:26041,b=http://127.0.0.1:26043,c=http://127.0.0.1:26045
start() {
    etcd --name "$1" --data-dir "$1" --initial-cluster $cluster --snapshot-count 20 --snapshot-catchup-entries 10 \
        --{listen,advertise}-client-urls="http://127.0.0.1:${ports[$1]}" \
        --{listen,initial-advertise}-peer-urls="http://127.0.0.1:$((ports[$1] + 1))" 2>"$1.log" &
    processes[$1]=$!
}
stop() {
    kill "${processes[$1]}"
    wait "${processes[$1]}" || true
}
await() { timeout 60 sh -c "until grep -qE '$2' $1.log; do sleep 0.05; done"; }
put() { for i in $(seq "$1"); do etcdctl --endpoints 127.0.0.1:26040 put "key$i" v >/dev/null; done; }

start a && start b && await a 'ready to serve'
start c && await c 'ready to serve'
# The sync of the first snapshot that c takes lasts 20 s.
files=()
for term in 2 3; do
    for index in $(seq 20 30); do files+=(-P "$work/c/member/snap/$(printf %016x-%016x.snap $term "$index")"); done
done
strace -f -qq -o /dev/null -e trace=fsync -e inject=fsync:delay_enter=20s "${files[@]}" -p "${processes[c]}" &
sleep 1
put 20
# Meanwhile c falls behind, and gets the leader's snapshot.
kill -STOP "${processes[c]}"
kill -9 "${processes[a]}" "${processes[b]}"
wait "${processes[a]}" "${processes[b]}" 2>/dev/null || true
start a && start b && await a 'ready to serve'
put 60
kill -CONT "${processes[c]}"
await c 'closed old backend file'
put 3
stop c
start c && await c 'ready to serve|"fatal"|"panic"'
grep -E 'constructed a snapshot|ready to serve|"fatal"|"panic"' c.log | cut -c 1-250
