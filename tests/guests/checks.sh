# shellcheck shell=bash
# What tests/scripts/guests runs both here and in its guests. A check that fails leaves a file named
# `failed`, and the others go on, since a boot takes long.

# check STATUS PATTERN ARGUMENT…: quorate has to end with the status, to print the pattern, and not to
# warn of another machine.
check() {
    local said status=0 begun=$SECONDS
    said=$("$QUORATE" "${@:3}" 2>&1) || status=$?
    if [ "$status" = "$1" ] && grep -qE "$2" <<<"$said" && [[ $said != *'this machine differs'* ]]; then
        echo "ok in $((SECONDS - begun)) s: quorate ${*:3}"
    else
        echo "$said"
        echo "FAILED: expected the status $1 and '$2' of: quorate ${*:3}" | tee -a failed
    fi
}

# pack_failure NAME COMMAND: the command has to fail.
pack_failure() {
    printf '%s\n' 'length = "10ms"' 'fails_on = "^has failed"' '[faults]' '[nodes]' 'coverage = false' \
        "command = '$2 || echo has failed; echo is up; exec sleep 999'" 'ready = "is up"' >"$1.toml"
    check 1 'has printed: has failed' replay "$1.toml" --seed 1 --out "out/$1"
    check 0 '^archive' pack "out/$1" --out "$1.tar.gz"
}

# replay_exactly NAME…
replay_exactly() {
    local name
    for name; do
        check 1 '^trace +the same' replay --no-search "$name.tar.gz"
    done
}
