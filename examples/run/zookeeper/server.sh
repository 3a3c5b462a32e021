#!/bin/sh
# Starts Debian's ZooKeeper. Each argument is a line of its zoo.cfg, or several that commas join.
printf '%s\n' "$@" clientPort=2181 tickTime=200 initLimit=10 syncLimit=3 preAllocSize=16 admin.enableServer=false |
    tr , '\n' >/tmp/zoo.cfg
# Starts are most of the cost of a run, and these options make them cheaper.
exec java -Xint -Xmx64m -XX:+UseSerialGC -XX:-UsePerfData \
    -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -Dzookeeper.jmx.log4j.disable=true \
    -cp /usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar \
    org.apache.zookeeper.server.quorum.QuorumPeerMain /tmp/zoo.cfg
