# shellcheck shell=sh
# What an operator of `quorate serve` or etcd does, on a machine of `quorate run`. A fault can end a function at any point.
# It is then repeated, so each can begin anew from whatever it has left.
#
# The start of a program costs a run hundreds of steps. So a command loads this file into its own shell, and that shell
# does what it can without other programs.
#
# The certificates beside this file are for the simulated addresses alone, and their key is no secret.
set -eu

scheme=http client_tls="" server_tls=""
if [ "$SECURITY" != none ]; then
    scheme=https client_tls="--cacert ca.crt --cert machine.crt --key machine.key"
    for side in "" peer-; do
        server_tls="$server_tls --${side}cert-file machine.crt --${side}key-file machine.key"
        server_tls="$server_tls --${side}trusted-ca-file ca.crt --${side}client-cert-auth"
    done
fi
login=""
[ "$SECURITY" != passwords ] || login="--user root:secret"

has_users() {
    [ "$SECURITY" != none ] && [ "$SECURITY" != tls ]
}

# ask ENDPOINTS ARGUMENTS…
ask() {
    # shellcheck disable=SC2086 # The options are several words.
    etcdctl $client_tls $login --dial-timeout 1s --command-timeout 2s --endpoints "$@"
}

# This takes two reads. `read` would take the file byte by byte, and so use up the failing read that is meant for the server.
load() {
    # shellcheck source=/dev/null
    . "$DATA/operator/settings"
}

print_settings() {
    echo "generation=$generation port=$port state=$state members=$members"
}

# save FILE
save() {
    print_settings >"$DATA/operator/new"
    sync "$DATA/operator/new"
    mv "$DATA/operator/new" "$DATA/operator/$1"
    sync "$DATA/operator"
}

# The id of the member on this machine, if the cluster has one.
own_id() {
    list=$(ask "$ENDPOINTS" member list)
    echo "$list" | sed -n "s|,.*//$ADDRESS:238.*||p"
}

# Gives the settings the values of a new cluster.
become_founder() {
    port=2380 state=new members=""
    IFS=,
    for founder in $FOUNDERS; do
        members="${members:+$members,}${founder%=*}=$scheme://${founder#*=}"
    done
    unset IFS
}

# The cluster files call the functions from here on.

client_options() {
    [ "$SECURITY" != roles ] || login="--user app:secret"
    echo "$client_tls $login"
}

prepare() {
    mkdir "$DATA/operator" "$DATA/members"
    generation=0
    become_founder
    print_settings >"$DATA/operator/settings"
    sync "$DATA/operator/settings" "$DATA/operator" "$DATA"
}

# One curl sends all requests to the JSON gateway. AA== is the byte 0, which as a key and as a range's end means all keys.
enable_users() {
    has_users || return 0
    set --
    for request in \
        'role/add {"name":"app"}' \
        'role/grant {"name":"app","perm":{"permType":"READWRITE","key":"AA==","range_end":"AA=="}}' \
        'user/add {"name":"app","password":"secret"}' \
        'user/grant {"user":"app","role":"app"}' \
        'role/add {"name":"root"}' \
        'user/add {"name":"root","password":"secret"}' \
        'user/grant {"user":"root","role":"root"}' \
        'enable {}'; do
        # shellcheck disable=SC2086 # The options are several words.
        set -- "$@" --next $client_tls --http1.1 --fail --data "${request#* }" "https://$ADDRESS:2379/v3/auth/${request%% *}"
    done
    shift
    curl --silent --show-error --fail-early "$@"
}

# Whatever has happened, a wrong password lets nobody in.
check() {
    has_users || return 0
    login="--user root:wrong"
    while ! said=$(ask "$ENDPOINTS" get nothing 2>&1); do
        case $said in *"authentication failed"*) return 0 ;; esac
        sleep 1
    done
    echo "a wrong password was accepted"
    return 1
}

# serve PROGRAM CLIENT_PORT
serve() {
    load
    command=serve clients=$scheme://$ADDRESS:$2 peers=$scheme://$ADDRESS:$port
    [ "$1" != etcd ] || command="--advertise-client-urls $clients --initial-advertise-peer-urls $peers"
    # shellcheck disable=SC2086 # The options are several words.
    exec "$1" $command --name "$NAME" --data-dir "$DATA/members/$generation" \
        --listen-client-urls "$clients" --listen-peer-urls "$peers" \
        --initial-cluster "$members" --initial-cluster-state "$state" $OPTIONS $server_tls
}

# The stopped member is removed, and a new one with an empty directory takes its place.
replace() {
    load
    id=$(own_id)
    [ -z "$id" ] || ask "$ENDPOINTS" member remove "$id"
    rm -rf "${DATA:?}/members/$generation"
    added=$(ask "$ENDPOINTS" member add "$NAME" --peer-urls "$scheme://$ADDRESS:$port")
    members=${added#*ETCD_INITIAL_CLUSTER=\"}
    members=${members%%\"*}
    generation=$((generation + 1)) state=existing
    save settings
}

# The stopped member gets another port for its peers.
move() {
    load
    id=$(own_id)
    old=//$ADDRESS:$port
    port=$((2380 + (port + 1) % 10))
    ask "$ENDPOINTS" member update "$id" --peer-urls "$scheme://$ADDRESS:$port"
    members=${members%"$old"*}//$ADDRESS:$port${members#*"$old"}
    save settings
}

# back_up CLIENT_PORT. The read waits until the member has applied all that was acknowledged.
back_up() {
    ask "$ADDRESS:$1" get nothing
    ask "$ADDRESS:$1" snapshot save "$DATA/operator/backup.db" --command-timeout 20s
    sync "$DATA/operator/backup.db" "$DATA/operator"
}

# restore PROGRAM [URL]. Without a URL, the backup is this machine's own.
restore() {
    load
    backup=$DATA/operator/backup.db
    if [ $# = 2 ]; then
        backup=/tmp/backup.db
        curl --silent --show-error --fail --max-time 10 --output "$backup" "$2"
    fi
    generation=$((generation + 1))
    become_founder
    [ ! -e "$DATA/members/$generation" ] || rm -r "${DATA:?}/members/$generation"
    "$1" restore "$backup" --name "$NAME" --data-dir "$DATA/members/$generation" \
        --initial-cluster "$members" --initial-cluster-token restored
    save restored
}

use_restored() {
    [ ! -e "$DATA/operator/restored" ] || mv "$DATA/operator/restored" "$DATA/operator/settings"
    sync "$DATA/operator"
}
