# shellcheck shell=bash
# What the tests of the packages share. `run` starts them in the repository's root, with the folder in PACKAGES.
. .ci/common.sh
repository=$PWD

# `expect` calls this after a surprise. The package may be why a facility is missing, so that excuses nothing here.
need_host_for_programs() {
    "$quorate" doctor || true
}

# package PATTERN: the file of the release whose name matches. So a file without a checksum is not found.
package() {
    echo "$PACKAGES/$(cut -d ' ' -f 3 "$PACKAGES/SHA256SUMS" | grep -E "$1")"
}

# Changes to an empty project in `work`. The PATH gets the system's programs and Node, without those of Rust.
leave_checkout() {
    work=$(mktemp -d)
    trap 'jobs -p | xargs -r kill; rm -rf "$work"' EXIT
    mkdir "$work"/{bin,home,'my project'}
    ln -s /usr/bin/* "$work/bin"
    ln -sf /usr/sbin/* "$(command -v node)" "$(command -v npm)" "$work/bin"
    rm -f "$work"/bin/{cargo,rust,quorate}*
    export PATH=$work/bin HOME=$work/home
    cd "$work/my project" || exit
}

# expect_same_binary FILE
expect_same_binary() {
    tar -xzOf "$(package 'tar.gz$')" usr/bin/quorate | cmp - "$1"
}

# expect_notices FOLDER
expect_notices() {
    grep -q 'GNU LESSER GENERAL PUBLIC LICENSE' "$1/THIRD-PARTY-NOTICES"
    grep -q '^======== .*mimalloc' "$1/THIRD-PARTY-NOTICES"
}

expect_sim() {
    expect 0 'no violation' sim smoke --from 1 --runs 5
}

# No system call lies between the racing lines, so this needs the hooks that the binary carries.
expect_python_race() {
    cp "$repository/tests/dist/race.py" .
    expect 1 'connected twice' test --from 1 --runs 500 --no-shrink -- python3 race.py
    expect 1 'trace +the same' replay out/python3-*/
}
