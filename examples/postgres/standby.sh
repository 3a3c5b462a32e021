#!/bin/sh
# Runs a primary and its synchronous standby, and lets them change places. A fault can end a command at any point,
# so files beside the data say what is left to do.
set -eu
# Debian keeps the server's programs off the PATH.
for folder in /usr/lib/postgresql/*/bin; do PATH=$PATH:$folder; done
export PGDATA="$DATA/pg" PGUSER=postgres PGCONNECT_TIMEOUT=2 PGGSSENCMODE=disable
other="host=$(echo "$ADDRESSES" | cut -d , -f $((2 - ID))) tcp_user_timeout=2000 keepalives_idle=1"
primary="$other target_session_attrs=primary"

mark() {
    touch "$DATA/$1"
    sync "$DATA"
}

unmark() {
    rm -f "$DATA/$1"
    sync "$DATA"
}

# A rewind that was interrupted leaves nothing to build on.
follow() {
    until psql "$primary" --quiet --command CHECKPOINT; do sleep 0.5; done
    if [ -e "$DATA/copy" ] || ! { mark copy && pg_rewind --target-pgdata "$PGDATA" --source-server "$primary"; }; then
        until rm -rf "$PGDATA" && pg_basebackup --pgdata "$PGDATA" --dbname "$primary" --checkpoint fast; do
            sleep 0.5
        done
    fi
    touch "$PGDATA/standby.signal"
    sync "$PGDATA"
    unmark follow
    unmark copy
}

case $1 in
prepare)
    if [ "$ID" = 0 ]; then
        initdb --no-sync --no-locale --username postgres --auth trust --data-checksums --wal-segsize 1
        printf 'host %s all all trust\n' all replication >>"$PGDATA/pg_hba.conf"
        echo 'CREATE TABLE lists (key text PRIMARY KEY, value text)' | postgres --single postgres
    else
        mark copy
        mark follow
    fi
    ;;
serve)
    # cluster.toml explains this.
    grep -qs '^[0-9]' "$PGDATA/postmaster.pid" || rm -f "$PGDATA/postmaster.pid"
    [ ! -e "$DATA/follow" ] || follow
    exec postgres -h '*' -k /tmp -c shared_buffers=2MB -c max_connections=40 -c deadlock_timeout=20ms \
        -c synchronous_standby_names='*' -c synchronous_commit="$COMMIT" -c primary_conninfo="$other" \
        -c wal_keep_size=256MB -c wal_retrieve_retry_interval=200ms -c wal_sender_timeout=2s -c wal_receiver_timeout=2s \
        -c tcp_user_timeout=2000 -c tcp_keepalives_idle=1 -c client_connection_check_interval=1s
    ;;
assign) # After the next step the primary serves no more.
    if [ -e "$PGDATA/standby.signal" ]; then mark promote; else mark follow; fi
    ;;
take-over)
    if [ -e "$DATA/promote" ]; then
        psql --host /tmp --command 'SELECT NOT pg_is_in_recovery() OR pg_promote()' --tuples-only | grep --quiet t
        unmark promote
    fi
    [ ! -e "$DATA/follow" ] && pg_isready --host /tmp
    ;;
esac
