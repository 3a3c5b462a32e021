#!/bin/sh
# Two processes lose an update of a file.
add() {
    before=$(cat /tmp/total)
    sleep 0.01
    echo $((before + 1)) >/tmp/total
}
echo 0 >/tmp/total
add &
add
wait
read -r total </tmp/total
[ "$total" = 2 ]
