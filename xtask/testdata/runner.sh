#!/bin/sh
# Stands in for mutant-runner, whose build takes minutes. The number of a mutant decides what it does.
for schedule; do
    hash=same violation=null
    # Only "swarm" reaches mutant 1, and nothing reaches 6. Mutant 8 is a comparison without a tie.
    hits=101111011
    [ "${schedule%:*}" = alone ] || hits=111111011
    case "$QUORATE_MUTANT $schedule" in
    *' alone:9') violation='"FalseAlarm"' ;;
    '1 alone:'*) exit 1 ;;
    '1 swarm:11') violation='"ReadSafety"' ;;
    2*) kill -ABRT $$ ;;
    3*) exit 101 ;;
    4*) while :; do :; done ;;
    5*) violation='"Panic"' ;;
    7*:2) hash=other ;;
    esac
    printf '{"scenario":"%s","seed":%s,"hash":"%s","violation":%s,"cpu_us":10000,"hits":"%s"}\n' \
        "${schedule%:*}" "${schedule#*:}" "$hash" "$violation" "$hits"
    [ "$violation" = null ] || [ -z "$QUORATE_MUTANT" ] || exit 0
done
