#!/bin/sh
# Notes how a test runner starts a program, and does not start it. recorder.rs reads the notes.
set -eu
folder=${0%/*}
# This defines `pass_through`, which executes the programs that are no tests.
# shellcheck source=/dev/null
. "$folder/settings"
pass_through "$@"
call=$(mktemp -d "$folder/calls/XXXXXXXX")
echo "$call" >>"$folder/order"
printf '%s\0' "$@" >"$call/words"
cat "/proc/$$/environ" >"$call/environment"
ln -s "$(pwd -P)" "$call/directory"
tail -n 1 "$folder/log" >"$call/announcement"
# The runner may remove the program as soon as this script ends.
[ ! -f "$1" ] || ln "$1" "$call/program" 2>/dev/null || cp "$1" "$call/program"
