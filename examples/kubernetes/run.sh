#!/usr/bin/env bash
# A real kube-apiserver on quorate, with one member or three, over TLS: examples/kubernetes/README.md.
set -euo pipefail
members=1 from='' to=quorate
for argument in "$@"; do
    case $argument in
    [1-9]) members=$argument ;;
    --from-etcd) from=etcd ;;
    --to-etcd) from=quorate to=etcd ;;
    *) echo 'usage: run.sh [MEMBERS] [--from-etcd | --to-etcd]' >&2 && exit 2 ;;
    esac
done
here=$(cd "$(dirname "$0")" && pwd)
quorate=${QUORATE:-$here/../../target/release/quorate}
work=${WORK:-$(mktemp -d)}
mkdir -p "$work"
echo "members: $members, files: $work"

[ -x "$quorate" ] || (cd "$here/../.." && cargo build --release --locked --package quorate-cli)
build() { (cd "$here" && go build -o "$work/bin/$1" "$2"); }
build kube-apiserver ./apiserver
build workload ./workload

# Everything that was started here ends here.
trap '[ $? = 0 ] || echo "failed: see the logs in $work" >&2; kill -9 $(jobs -p) 2>/dev/null; wait 2>/dev/null' EXIT

cluster='' endpoints=''
for ((i = 1; i <= members; i++)); do
    cluster+="${cluster:+,}m$i=https://127.0.0.1:$((23800 + i))"
    endpoints+="${endpoints:+,}https://127.0.0.1:$((23700 + i))"
done
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=quorate -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null
openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null
echo 'secret,admin,admin,system:masters' >"$work/tokens.csv"

# serve NUMBER: a member of $store, which is quorate or etcd. They take the same flags.
serve() {
    local program=("$quorate" serve)
    [ "$store" = quorate ] || program=("$work/bin/etcd")
    local name=m$1 client=https://127.0.0.1:$((23700 + $1)) peer=https://127.0.0.1:$((23800 + $1))
    "${program[@]}" --name "$name" --data-dir "$work/$store/$name" --initial-cluster "$cluster" \
        --listen-client-urls "$client" --advertise-client-urls "$client" --cert-file "$work/cert.pem" --key-file "$work/key.pem" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --peer-auto-tls >>"$work/$store/$name.log" 2>&1 &
    pids[$1]=$!
}

serve_all() {
    store=$1 pids=()
    mkdir -p "$work/$store"
    for ((i = 1; i <= members; i++)); do serve "$i"; done
}

# api_server COMPACTION-INTERVAL
api_server() {
    "$work/bin/kube-apiserver" --etcd-servers "$endpoints" --etcd-cafile "$work/cert.pem" --etcd-compaction-interval "$1" \
        --bind-address 127.0.0.1 --secure-port 26443 --cert-dir "$work/certificates" --token-auth-file "$work/tokens.csv" \
        --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$work/accounts.key" \
        --service-account-signing-key-file "$work/accounts.key" --service-cluster-ip-range 10.0.0.0/24 \
        --endpoint-reconciler-type none --disable-admission-plugins ServiceAccount --event-ttl 40s \
        --shutdown-send-retry-after >>"$work/apiserver.log" 2>&1 &
    api_server=$!
}

workload=("$work/bin/workload" https://127.0.0.1:26443 secret)

# Fills the one store, moves all of it to the other, and looks whether it is there.
move() {
    build etcd go.etcd.io/etcd/server/v3
    build etcdctl go.etcd.io/etcd/etcdctl/v3
    build etcdutl go.etcd.io/etcd/etcdutl/v3
    export ETCDCTL_ENDPOINTS=${endpoints%%,*} ETCDCTL_CACERT=$work/cert.pem PATH=$work/bin:$PATH

    serve_all "$from"
    api_server 5m
    "${workload[@]}" keep "$work/kept"
    stop "$api_server"
    # Only what happened since `keep` began to watch has to stay.
    etcdctl compact "$(head -n 1 "$work/kept")" >>"$work/move.log"
    keys >"$work/keys-in-$from"
    etcdctl snapshot save "$work/$from.db" >>"$work/move.log" 2>&1
    stop "${pids[@]}"

    local restore
    case $from-$members in
    etcd-1) restore=("$quorate" migrate "$work/etcd/m1") ;;
    etcd-*) restore=("$quorate" restore "$work/etcd.db") ;;
    quorate-*) restore=(etcdutl snapshot restore "$work/quorate.db") ;;
    esac
    for ((i = 1; i <= members; i++)); do
        "${restore[@]}" --name "m$i" --data-dir "$work/$to/m$i" --initial-cluster "$cluster" \
            --initial-advertise-peer-urls "https://127.0.0.1:$((23800 + i))" >>"$work/move.log" 2>&1
    done
    serve_all "$to"
    keys >"$work/keys-in-$to"
    cmp "$work"/keys-in-{etcd,quorate}
    echo "       moved from $from to $to: $(grep -c '"key"' "$work/keys-in-$to") keys, the same in both"

    # A watch goes on from before the move. The API server compacts that after twice this time.
    api_server 20s
    "${workload[@]}" find "$work/kept"
}

stop() { kill "$@" && wait "$@" || true; }

# All keys with their values, revisions and leases, a line each.
keys() {
    timeout 60 sh -c 'until etcdctl endpoint health; do sleep 0.2; done' >/dev/null 2>&1
    etcdctl get '' --from-key -w json | sed -E 's/"(cluster_id|member_id|raft_term)":[0-9]+,?//g; s/\},/&\n/g'
}

if [ -n "$from" ]; then
    move
else
    serve_all quorate
    api_server 5s
fi

"${workload[@]}" &
working=$!
# One member after the other dies and comes back, whoever leads, until all is done.
next=1
while [ "$members" -gt 2 ] && sleep 4 && kill -0 "$working" 2>/dev/null; do
    kill -9 "${pids[$next]}"
    wait "${pids[$next]}" 2>/dev/null || true
    echo "       member m$next died"
    sleep 2
    serve "$next"
    next=$((next % members + 1))
done
wait "$working"
