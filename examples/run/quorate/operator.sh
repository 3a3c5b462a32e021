#!/bin/sh
# What an operator of `quorate serve` or etcd does, on a machine of `quorate run`. A fault can end a command at any point.
# It is then repeated, so each command can begin anew from whatever it has left.
#
# The certificates beside this file are for the simulated addresses alone, and their key is no secret.
set -eu

scheme=https
[ "$SECURITY" != none ] || scheme=http

has_users() {
    [ "$SECURITY" != none ] && [ "$SECURITY" != tls ]
}

client_options() {
    [ "$SECURITY" = none ] || echo --cacert ca.crt --cert machine.crt --key machine.key
    [ "$SECURITY" != passwords ] || echo --user root:secret
    [ "$SECURITY" != roles ] || [ "${1-}" != workload ] || echo --user app:secret
}

server_options() {
    [ "$SECURITY" != none ] || return 0
    for side in "" peer-; do
        echo "--${side}cert-file machine.crt --${side}key-file machine.key"
        echo "--${side}trusted-ca-file ca.crt --${side}client-cert-auth"
    done
}

# ask ENDPOINTS ARGUMENTS…
ask() {
    # shellcheck disable=SC2046 # The options are several words.
    etcdctl $(client_options) --dial-timeout 1s --command-timeout 2s --endpoints "$@"
}

# `read` would take the file byte by byte, and so use up the failing read that is meant for the server.
load() {
    # shellcheck source=/dev/null
    . "$DATA/operator/settings"
}

# save FILE
save() {
    echo "generation=$generation port=$port state=$state members=$members" >"$DATA/operator/new"
    sync "$DATA/operator/new"
    mv "$DATA/operator/new" "$DATA/operator/$1"
    sync "$DATA/operator"
}

# The id of the member on this machine, if the cluster has one.
own_id() {
    list=$(ask "$ENDPOINTS" member list)
    echo "$list" | sed -n "s|,.*//$ADDRESS:238.*||p"
}

founders() {
    echo "$FOUNDERS" | sed "s|=|=$scheme://|g"
}

case $1 in
client-options)
    client_options workload
    ;;
prepare)
    mkdir "$DATA/operator" "$DATA/members"
    sync "$DATA"
    generation=0 port=2380 state=new members=$(founders)
    save settings
    ;;
enable-users)
    if has_users; then
        SECURITY=tls
        ask "$ADDRESS:2379" role add app
        ask "$ADDRESS:2379" role grant-permission app readwrite "" --prefix
        ask "$ADDRESS:2379" user add app:secret
        ask "$ADDRESS:2379" user grant-role app app
        ask "$ADDRESS:2379" user add root:secret
        ask "$ADDRESS:2379" user grant-role root root
        ask "$ADDRESS:2379" auth enable
    fi
    ;;
check) # Whatever has happened, a wrong password lets nobody in.
    if has_users; then
        SECURITY=tls
        while ! said=$(ask "$ENDPOINTS" --user root:wrong get nothing 2>&1); do
            case $said in *"authentication failed"*) exit 0 ;; esac
            sleep 1
        done
        echo "a wrong password was accepted"
        exit 1
    fi
    ;;
serve) # PROGRAM CLIENT_PORT
    load
    command=serve clients=$scheme://$ADDRESS:$3 peers=$scheme://$ADDRESS:$port
    [ "$2" != etcd ] || command="--advertise-client-urls $clients --initial-advertise-peer-urls $peers"
    # shellcheck disable=SC2046,SC2086 # The options are several words.
    exec "$2" $command --name "$NAME" --data-dir "$DATA/members/$generation" \
        --listen-client-urls "$clients" --listen-peer-urls "$peers" \
        --initial-cluster "$members" --initial-cluster-state "$state" $OPTIONS $(server_options)
    ;;
replace) # The stopped member is removed, and a new one with an empty directory takes its place.
    load
    id=$(own_id)
    [ -z "$id" ] || ask "$ENDPOINTS" member remove "$id"
    rm -rf "${DATA:?}/members/$generation"
    added=$(ask "$ENDPOINTS" member add "$NAME" --peer-urls "$scheme://$ADDRESS:$port")
    members=$(echo "$added" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/\1/p')
    generation=$((generation + 1)) state=existing
    save settings
    ;;
move) # The stopped member gets another port for its peers.
    load
    id=$(own_id)
    port=$((2380 + (port + 1) % 10))
    ask "$ENDPOINTS" member update "$id" --peer-urls "$scheme://$ADDRESS:$port"
    members=$(echo "$members" | sed "s|//$ADDRESS:238.|//$ADDRESS:$port|")
    save settings
    ;;
back-up) # CLIENT_PORT. The read waits until the member has applied all that was acknowledged.
    ask "$ADDRESS:$2" get nothing
    ask "$ADDRESS:$2" snapshot save "$DATA/operator/backup.db" --command-timeout 20s
    sync "$DATA/operator/backup.db" "$DATA/operator"
    ;;
restore) # PROGRAM URL
    load
    curl --silent --show-error --fail --max-time 10 --output /tmp/backup.db "$3"
    generation=$((generation + 1)) port=2380 state=new members=$(founders)
    rm -rf "${DATA:?}/members/$generation"
    "$2" restore /tmp/backup.db --name "$NAME" --data-dir "$DATA/members/$generation" \
        --initial-cluster "$members" --initial-cluster-token restored
    save restored
    ;;
use-restored)
    [ ! -e "$DATA/operator/restored" ] || mv "$DATA/operator/restored" "$DATA/operator/settings"
    sync "$DATA/operator"
    ;;
esac
