# shellcheck shell=bash
# Plays the second terminal of docs/guides/gdb.md. Once this is sourced, `quorate replay … --gdb`
# also connects gdb, enters each command that the page shows after `(gdb)`, and prints the transcript.

quorate() {
    : >replay.log
    command quorate "$@" >>replay.log 2>&1 &
    local replay=$!
    while kill -0 "$replay" && ! grep -q '^connect' replay.log; do
        sleep 0.1
    done
    cat replay.log

    local target
    target=$(grep -o "target remote [^']*" replay.log)
    sed -n 's/^(gdb) //p' "$REPOSITORY/docs/guides/gdb.md" >commands.gdb
    # gdb echoes a traced command after a `+`, where a reader sees the prompt.
    gdb -batch -nx -ex "$target" -ex 'set trace-commands on' -x commands.gdb 2>&1 |
        sed 's/^+/(gdb) /'
    wait "$replay"
}
