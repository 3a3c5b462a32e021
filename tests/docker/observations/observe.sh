# shellcheck shell=sh disable=SC2016 # `see` expands its command.
# observe.sh FUNCTION: prints what a container sees, one observation on each line.

see() {
    echo "SEEN $1: $(eval "$2" 2>&1 | tr '\n\t' '  ' | tr -s ' ')"
}

owners() { stat -c '%u:%g %a' "$@"; }
works() { if "$@" >/dev/null 2>&1; then echo yes; else echo no; fi; }
resolves() { works getent hosts "$1"; }

layers() {
    see root-folder 'ls -A /'
    see removed-file 'works test -e /removed'
    see replaced-folder 'ls /gone'
    see folder-becomes-file 'cat /becomes-file'
    see hard-link 'stat -c %h /first; works test /first -ef /second'
    see symbolic-link 'readlink /shortcut'
    see special-bits 'owners /special'
    see owners-in-image 'owners /stock /stock/list'
    see time-in-image 'stat -c %Y /dated'
    see pipe-in-image 'works test -p /queue'
    see write-to-hard-link 'echo more >>/first; cat /second'
    # Where a rename fails, `mv` makes a copy, whose file is a new one.
    see rename-of-folder 'exec 3>>/movable/file; mv /movable /moved; echo same >&3; cat /moved/file'
    see root-file-system 'stat -f -c %T /'
}

process() {
    see own-pid 'echo $$'
    see default-user 'id; echo $HOME $PWD'
    see variable-names 'env | cut -d = -f 1 | sort'
    see variable-values 'echo $FROM_IMAGE $OVERRIDDEN ${UNSET-unset}'
    see default-host-name 'hostname | tr 0-9a-f x; works test "$HOSTNAME" = "$(cat /etc/hostname)"'
    see default-domain-name 'cat /proc/sys/kernel/domainname'
    see mask umask
    see own-limits 'ulimit -Sn; ulimit -Hn; ulimit -c'
    see capabilities 'grep -E "^(CapEff|CapBnd|NoNewPrivs)" /proc/1/status'
    see standard-input 'readlink /proc/1/fd/0'
    see standard-output 'stat -L -c %F /proc/1/fd/1'
    see signal-to-init 'kill -TERM 1; echo survived'
    see devices 'ls /dev'
    see new-device 'works mknod /tmp/null c 1 3'
    see cgroup 'grep ^0: /proc/1/cgroup'
    see marker-file 'works test -e /.dockerenv'
}

mounts() {
    see new-volume 'owners /deep /deep/in /deep/in/here; ls -A /deep/in/here'
    see volume-from-image 'owners /stock /stock/list; cat /stock/list'
    see volume-on-empty-folder 'owners /vacant'
    see link-across-mounts 'ln /stock/list /list'
    see removal-of-mount 'rmdir /deep/in/here'
    see bound-file 'head -n 1 /bound'
    see write-to-read-only-bind 'works touch /observe.sh'
    see tmpfs-contents 'ls -A /hidden; stat -f -c %T /hidden'
    see tmpfs-mode 'owners /memory'
    see tmpfs-mode-over-folder 'owners /hidden'
    see program-in-tmpfs 'cp /bin/busybox /memory/true; works /memory/true'
    see shared-memory-size 'df -k /dev/shm | awk "END { print \$2 }"'
    see secret 'owners /run/secrets/token'
    see config 'owners /etc/motto; cat /etc/motto'
    see replacement-of-hosts 'cp /etc/hosts /etc/hosts.new; mv /etc/hosts.new /etc/hosts'
}

uncopied() { see volume-without-copy 'owners /stock; ls -A /stock'; }
linked() { see volume-behind-link 'touch /shortcut/new; ls /stock; stat -c %F /shortcut'; }
second() { see volume-filled-by-second-image 'owners /common; ls /common'; }
frozen() { see read-only-root 'for path in /new /tmp/new /dev/shm/new; do works touch $path; done'; }

worker() {
    see user-of-image 'id; echo $HOME $PWD'
    see folder-of-image 'owners .'
    see volumes-of-image 'owners /stock /scratch; ls /stock'
    see health-check 'until [ -e /tmp/checked ]; do sleep 1; done; cat /tmp/checked'
}

stranger() {
    see unknown-user 'id; echo $HOME'
    see missing-folder 'pwd; owners . ..'
    see capabilities-of-user 'grep ^CapEff /proc/self/status'
    see reopened-output 'works sh -c ": >/proc/1/fd/1"'
    see file-of-another-user 'works cat /stock/list'
}

regrouped() { see chosen-groups 'id -u; id -g; id -G | tr " " "\n" | sort -n; echo $HOME'; }
limited() { see chosen-capabilities 'grep ^CapEff /proc/self/status; works chown 500 /dated'; }

supervised() {
    see init-command 'tr "\0" " " </proc/1/cmdline'
    see init-program 'works test -e /sbin/docker-init'
}

terminal() {
    see terminal-variable 'echo $TERM'
    see terminal-input 'works test -t 0'
}

arguments() {
    echo "SEEN $NAME: $# $*"
}

mail() {
    see short-name 'hostname; echo $HOSTNAME; cat /etc/hostname'
    see full-name 'hostname -f; hostname -d'
    see domain-name 'cat /proc/sys/kernel/domainname'
    see own-line-of-hosts 'tail -n 1 /etc/hosts | cut -f 2'
    exec sleep 9999
}

network() {
    see name-of-service 'resolves mail; resolves MAIL'
    see name-of-container 'resolves seen-mail-1; resolves seen-pool-3'
    see name-of-host 'resolves relay'
    see name-with-domain 'resolves relay.corp.test'
    see name-with-network 'resolves mail.seen_default'
    see name-of-replica 'resolves pool-3'
    see aliases 'resolves smtp.corp.test; resolves post'
    see unknown-name 'resolves nobody'
    see replicas 'getent ahostsv4 pool | grep -c STREAM'
    see reverse-lookup 'getent hosts "$(getent hosts mail | cut -d " " -f 1)" | awk "{ print \$2 }"'
    see hosts-file 'grep -v "$HOSTNAME" /etc/hosts'
    see resolver-file 'grep "^[a-z]" /etc/resolv.conf'
    see interfaces 'ls /sys/class/net; cat /sys/class/net/eth0/mtu'
    see closed-port 'nc mail 25 2>&1 | sed "s/.*: //"'
    see usual-sysctls 'cd /proc/sys/net; cat core/somaxconn ipv4/tcp_keepalive_* ipv4/ip_unprivileged_port_start'
}

tuned() {
    see keepalive-sysctls 'cat /proc/sys/net/ipv4/tcp_keepalive_*'
    see retry-sysctls 'cd /proc/sys/net/ipv4; cat tcp_retries2 tcp_syn_retries'
    see backlog-sysctl 'cat /proc/sys/net/core/somaxconn'
    see other-sysctl 'cat /proc/sys/net/ipv4/tcp_fin_timeout'
    see change-of-sysctl 'works sysctl -w net.core.somaxconn=5'
}

isolated() {
    see isolated-interfaces 'ls /sys/class/net; tail -n +2 /proc/net/route'
    see isolated-names 'resolves mail; resolves "$HOSTNAME"; resolves localhost'
    see isolated-resolver 'grep -c 127.0.0.11 /etc/resolv.conf'
}

"$@"
