#!/usr/bin/env bash
# Makes stand-ins for the shop's images in ../images, in the format of `docker save`.
# It downloads packages of this Debian or Ubuntu, installs nothing, and needs no root.
set -euo pipefail
umask 022
example=$(realpath "$(dirname "$0")/..")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# Unpacks packages and their dependencies into ./root, but for large ones that the shop never uses.
unpack() {
    apt-get --simulate --no-install-recommends -o Dir::State::status=/dev/null install "$@" |
        awk '$1 == "Inst" && $2 !~ /perl|llvm|libz3|locales|l10n/ { print $2 }' |
        xargs apt-get -qq download
    for package in *.deb; do
        dpkg-deb --fsys-tarfile "$package" |
            tar -x -C root --keep-directory-symlink --exclude=./usr/share/{doc,man,locale} --exclude=bitcode
    done
}

# save FILE NAMES CONFIGURATION: writes an image of layer.tar. The last two arguments are JSON.
save() {
    local layers
    layers="{\"type\": \"layers\", \"diff_ids\": [\"sha256:$(sha256sum layer.tar | cut -d ' ' -f 1)\"]}"
    echo "{\"architecture\": \"amd64\", \"os\": \"linux\", \"config\": $3, \"rootfs\": $layers}" >config.json
    echo "[{\"Config\": \"config.json\", \"RepoTags\": $2, \"Layers\": [\"layer.tar\"]}]" >manifest.json
    tar -cf "$example/images/$1" manifest.json config.json layer.tar
    echo "made images/$1"
}

mkdir -p "$example/images" root/usr/{bin,sbin,lib,lib64}
ln -s usr/{bin,sbin,lib,lib64} root
unpack dash libc-bin postgresql python3 python3-psycopg2
install -d -m 1777 root/tmp
printf '%s::/:/bin/sh\n' root:x:0:0 postgres:x:999:999 nobody:x:65534:65534 >root/etc/passwd
cp -r "$example/shop" "$example/without-docker/start-postgres.sh" root
chmod -R a+rX root/shop root/start-postgres.sh
# Otherwise Python would compile its library again at each start.
/usr/bin/python3 -m compileall -q -s root -p / --invalidation-mode unchecked-hash root/usr/lib/python3*

# Both images have the same files. A fixed order and time give the same layer, and so the same runs, each time.
data=var/lib/postgresql/data
mkdir -p "$data"
tar -cf layer.tar --sort=name --mtime=@0 --numeric-owner --owner=0 --group=0 -C root .
tar -rf layer.tar --mtime=@0 --numeric-owner --owner=999 --group=999 "$data"

programs=$(cd root && echo usr/lib/postgresql/*/bin)
save postgres.tar '["postgres:15"]' '{"Entrypoint": ["/start-postgres.sh"], "User": "postgres", "StopSignal": "SIGINT",
    "Env": ["PATH=/'"$programs"':/usr/bin", "PGDATA=/'$data'", "TZ=UTC"]}'
save shop.tar '["shop-migrate:latest", "shop-api:latest", "shop-worker:latest", "shop-payments:latest"]' \
    '{"WorkingDir": "/shop", "User": "nobody", "Env": ["PATH=/usr/bin", "PYTHONUNBUFFERED=1"]}'
