#!/usr/bin/env bash
# run.sh [OPTION of record.py]...
# Starts a PostgreSQL of its own, records a history at each of its isolation levels, and has quorate judge them.
# It exits with 1 if a verdict is not the expected one. README.md has the variables that it reads.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
quorate=${QUORATE:-quorate}
python=${PYTHON:-/usr/bin/python3}
out=${OUT:-out/postgres}
bin=${POSTGRES_BIN:-$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}
options=("$@")
status=0

refuse() {
    echo "$*" >&2
    exit 2
}

start_server() {
    # None of the caller's settings may lead the clients to another server.
    unset "${!PG@}"
    work=$(mktemp -d)
    trap stop_server EXIT
    local as_owner=(env --chdir "$work")
    if [ "$(id -u)" = 0 ]; then
        # PostgreSQL refuses to run as root.
        chown nobody "$work"
        as_owner+=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups)
    fi
    export PGHOST=$work PGUSER=quorate PGDATABASE=postgres
    "${as_owner[@]}" "$bin/initdb" --pgdata data --username "$PGUSER" --auth trust --no-locale --no-sync >/dev/null
    # Deadlocks are frequent here. At SERIALIZABLE a scan of the table would conflict with every write.
    "${as_owner[@]}" "$bin/postgres" -D data -k "$work" -c listen_addresses= -c fsync=off \
        -c deadlock_timeout=10ms -c enable_seqscan=off >"$out/postgres.log" 2>&1 &
    server=$!
    until "$bin/pg_isready" --quiet; do
        kill -0 "$server" 2>/dev/null || refuse "PostgreSQL has not started; see $out/postgres.log"
        sleep 0.1
    done
}

stop_server() {
    if [ -n "$server" ] && kill -INT "$server" 2>/dev/null; then
        wait "$server" || true
    fi
    rm -rf "$work"
}

record() {
    history=$out/$1.json
    printf '\nPostgreSQL at %s: ' "$1"
    { "$python" "$here/record.py" "$1" "${options[@]}" >"$history"; } 2>&1
}

# judge LEVEL [EXPECTED]: prints the verdict on the last history.
judge() {
    local verdicts=(valid invalid error unknown) code=0 report=${history%.json}.as-$1.txt
    "$quorate" check "$history" --consistency "$1" >"$report" || code=$?
    local verdict=${verdicts[code]:-error}
    printf '  %-20s %-8s %s\n' "$1" "$verdict" "$report"
    if [ "$verdict" != "${2:-$verdict}" ] || [ "$verdict" = error ]; then
        echo "  That is not the expected verdict." | cat - "$report" >&2
        status=1
    fi
}

command -v "$quorate" >/dev/null || refuse "there is no program '$quorate'; install it, or name it in QUORATE"
[ -x "$bin/postgres" ] || refuse "there is no PostgreSQL in $bin; install postgresql, or set POSTGRES_BIN"
"$python" -c 'import psycopg2' 2>/dev/null || refuse "$python lacks psycopg2; install python3-psycopg2, or set PYTHON"
mkdir -p "$out"
"$bin/postgres" --version
server=
start_server

record read-committed
judge read-committed valid
judge snapshot-isolation invalid

record repeatable-read
judge snapshot-isolation valid
judge serializable invalid

record serializable
judge serializable valid
# PostgreSQL does not promise the order of real time, so any verdict will do.
judge strict-serializable

[ "$status" = 0 ]
