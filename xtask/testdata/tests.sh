#!/bin/sh
# Stands in for a program of tests. "torn" would fail with each mutant, but reaches only the second.
case "$1 $2 ${QUORATE_MUTANT:-original}" in
--list*) printf 'sound: test\ntorn: test\n' ;;
*'sound original') printf '2\n1\n' >>"$QUORATE_REACHED" ;;
*'torn original') echo 2 >>"$QUORATE_REACHED" ;;
*torn*) exit 101 ;;
esac
