# shellcheck shell=bash
# What the scripts of this folder and of tests/ share. They read it from the repository's root.

# The last release: 0.7.0.
release=839594cf
# The libraries keep the API of this commit: the release, or the last commit since then that has broken it on purpose.
# Before you move it, run `.ci/run api`, and give each break that the manual shows an upgrade step in CHANGELOG.md.
# shellcheck disable=SC2034 # .ci/api uses it.
api_baseline=20d820a30

# The seed of the steps that run campaigns comes from the last commit of code, so a run can be repeated and each such
# commit explores other schedules. `cargo test` has its own from the sources. QUORATE_SEED sets both.
if [ "${QUORATE_SEED:-}" = random ]; then
    QUORATE_SEED=$((RANDOM << 30 | RANDOM << 15 | RANDOM))
fi
# shellcheck disable=SC2034 # The scripts use it.
seed=$((${QUORATE_SEED:-16#$(git log -1 --format=%H -- . ':!*.md' | cut -c 1-12)}))

# Nor do they depend on the real day.
export QUORATE_TODAY=${QUORATE_TODAY:-2033-01-12}

build_tests() {
    cargo test --locked --workspace --quiet --no-run
}

# Sets `quorate` to an optimised program: the one in QUORATE, or else the one with the canaries in it, which makes
# a mistake only if it is told to. So one release build serves all steps.
build_optimised_program() {
    [ -n "${QUORATE:-}" ] || .ci/xtask program
    # shellcheck disable=SC2034 # The scripts use it.
    quorate=${QUORATE:-$PWD/target/canaries/release/quorate}
}

# Prints cargo's option for each library of the manual. They are bold in the map of the crates.
library_options() {
    grep '^|' crates/README.md | grep -oE '\*\*.[a-z]+.\*\*' | tr -cd 'a-z\n' | sed 's/^/--package=quorate-/'
}

# write_tutorial_files FOLDER
write_tutorial_files() {
    # With the whole workspace, its dependencies have the features with which the tests use them.
    cargo build --locked --quiet --workspace --example tutorial_files
    "${CARGO_TARGET_DIR:-target}/debug/examples/tutorial_files" "$1"
}

# not_run REASON: ends a script that cannot do its work. That passes, except with CI=true.
not_run() {
    if [ "${CI:-}" = true ]; then
        echo "CI=true leaves nothing out, but $1" >&2
        exit 1
    fi
    echo "NOT RUN: $1"
    exit 0
}

# Ends as `not_run` does, if $quorate cannot run programs on this machine.
need_host_for_programs() {
    local said
    said=$("$quorate" doctor) || not_run "this machine lacks something:"$'\n'"$said"
}

# expect STATUS PATTERN ARGUMENT…: runs $quorate, which has to end with the status and to print the pattern.
expect() {
    local said status=0
    said=$("$quorate" "${@:3}" 2>&1) || status=$?
    if [ "$status" != "$1" ] || ! grep -qE "$2" <<<"$said"; then
        echo "$said"
        need_host_for_programs
        echo "expected the status $1 and '$2' of: quorate ${*:3}" >&2
        exit 1
    fi
}

may_install() {
    [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null
}

# Runs apt-get, which may have no lists of packages yet. It shows the errors of its last attempt.
apt_get() {
    local -x DEBIAN_FRONTEND=noninteractive
    # Steps run side by side, and a second apt-get would give up at once.
    local command=(flock /var/lib/apt apt-get --yes --no-install-recommends "$@")
    "${command[@]}" >/dev/null 2>&1 || { flock /var/lib/apt apt-get update && "${command[@]}"; } >/dev/null
}

# need PROGRAM[:PACKAGE]…: installs Debian's package of each program that is missing, or ends as `not_run` does.
need() {
    local tool
    # Another step may have unpacked a package, but not set it up yet.
    ! may_install || flock /var/lib/apt true
    for tool; do
        if ! command -v "${tool%:*}" >/dev/null && may_install; then
            apt_get install "${tool#*:}" || true
        fi
        command -v "${tool%:*}" >/dev/null || not_run "${tool%:*} is missing; Debian has it in ${tool#*:}"
    done
}

# install_from_conda_forge PACKAGE=VERSION FOLDER [PACKAGE=VERSION…]
install_from_conda_forge() {
    micromamba create --quiet --yes --prefix "$2" --override-channels --channel conda-forge "$1" "${@:3}"
}

# use_from_conda_forge PROGRAM VERSION: puts it on the PATH. Without micromamba, the machine's own has to do.
use_from_conda_forge() {
    local prefix=$PWD/target/ci/tools/$1-$2
    PATH=$prefix/bin:$PATH
    if [ ! -x "$prefix/bin/$1" ] && command -v micromamba >/dev/null; then
        install_from_conda_forge "$1=$2" "$prefix"
    fi
}

make_venv() {
    if ! python3 -m venv "$1" >/dev/null; then
        { may_install && apt_get install python3-venv && python3 -m venv "$1"; } || not_run "python3 lacks venv"
    fi
}

need_commit() {
    git cat-file -e "$1^{commit}" 2>/dev/null || not_run "this clone lacks the commit $1; fetch the whole history"
}

# cargo_of_release COMMAND ARGUMENT…: runs cargo on the release's code, with its results in target/released/target.
# The release gets our profiles and our build folder, so the dependencies that we have built serve it too. Cargo
# keeps its crates apart from ours by their version.
cargo_of_release() {
    local source=$PWD/target/released/$release
    if [ ! -d "$source" ]; then
        rm -rf "$source.new"
        mkdir -p "$source.new"
        git archive "$release" | tar -x -C "$source.new"
        mv "$source.new" "$source"
    fi
    {
        git show "$release:Cargo.toml" | sed '/^\[profile\./,$d'
        sed -n '/^\[profile\./,$p' Cargo.toml
    } >"$source/Cargo.toml"
    CARGO_INCREMENTAL=0 CARGO_TARGET_DIR=$PWD/target/released/target CARGO_BUILD_BUILD_DIR=$PWD/target \
        cargo "$1" --locked --manifest-path "$source/Cargo.toml" "${@:2}"
}
