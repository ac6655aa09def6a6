# What the scripts share: packages and builds. Sourced by bash scripts, with ROOT set.
#
#   need_packages PACKAGE...         installs what is missing, with apt, as root or through sudo
#   build NAME TARGETS [OPTION...]   configures build/NAME and builds these in it: all, or a list
#
# Debian 12 and Ubuntu 24.04 lack the right version of libraft-dev (docs/decisions/raft.md), so it
# comes from another suite of the machine's own apt source.

# shellcheck shell=bash disable=SC2034

# g++ for libsnappy's C++ library, make for the parallel half of link-time optimization, esbuild for
# the console's page.
BUILD_PACKAGES=(
    gcc g++ libc6-dev make cmake ninja-build pkg-config python3 libuv1-dev liburing-dev libraft-dev
    libzstd-dev liblz4-dev libsnappy-dev zlib1g-dev libisal-dev libxxhash-dev
    libssl-dev libpcre2-dev libjansson-dev libyaml-dev libcmocka-dev librdkafka-dev
    libcurl4-openssl-dev libkrb5-dev esbuild
)
RUN_PACKAGES=(kcat)
LINT_PACKAGES=(git clang-format clang-tidy shellcheck flake8 mypy codespell node-typescript)
# The README's quick pass needs only these. None of them has a service.
QUICK_PACKAGES=(kcat e2fsprogs mount openssl ca-certificates)
TEST_PACKAGES=(
    "${QUICK_PACKAGES[@]}" python3-kafka python3-lz4 python3-snappy python3-zstandard strace file
    dpkg-dev libfaketime clang lld python3-yaml valgrind busybox git iproute2 procps spin
    krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit iptables nftables
    patchelf xz-utils ntfs-3g tinyproxy-bin
    libmicrohttpd-dev # for the earlier releases that upgrade tests build
)

# How build/fuzzing is configured. Lines are enough for a sanitizer's report, and cost the compiler
# less than variables.
FUZZING=(
    -DCMAKE_C_COMPILER=clang -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-g1 -DCHRONIK_FUZZ=ON
    -DCHRONIK_UNITY=ON -DBUILD_TESTING=ON
    -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld
    '-DCHRONIK_SANITIZE=fuzzer-no-link,address,undefined'
)
# build/sanitized, for unit tests and short runs of the fuzzers, traces no comparisons: those guide
# a long search, and would take most of a test's time.
SANITIZED=(
    "${FUZZING[@]}" '-DCMAKE_C_FLAGS=-fno-sanitize-coverage=trace-cmp,stack-depth,indirect-calls'
)
# Before clang 17, the leak check crashes if a thread-local block of a loaded library, such as
# libcurl, happens to begin 16 bytes into a page (bug 1322 of google/sanitizers). The check also
# finds those blocks without this interceptor, as allocations of the dynamic linker.
ASAN_WORKAROUND=intercept_tls_get_addr=0
ASAN_CHECKS=$ASAN_WORKAROUND:detect_stack_use_after_return=1:strict_string_checks=1
# build/threads has ThreadSanitizer.
THREADS=(
    -DCMAKE_C_COMPILER=clang -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-g1 -DCHRONIK_UNITY=ON
    -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld -DCHRONIK_SANITIZE=thread
)

RAFT_VERSION=0.22.1
# The releases that lack this version, each with a suite and a component that have it.
declare -gA RAFT_SUITES=([bookworm]='bookworm-backports main' [noble]='resolute universe')

CACHE=${CHRONIK_CACHE:-~/.cache/chronik}
# Where scripts/install-test-tools puts the programs of conda-forge.
TEST_TOOLS=$CACHE/tools

say() {
    printf '==> %s\n' "$*"
}

die() {
    printf 'error: %s\n' "$*" >&2
    exit 1
}

# Ends a test that cannot run on this machine: skip_test REASON
skip_test() {
    printf 'SKIPPED: %s: %s\n' "${0##*/}" "$1"
    exit 77
}

as_root() {
    if [ "$(id -u)" = 0 ]; then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        die "run this as root, or install sudo: packages are missing"
    fi
}

apt_get() {
    as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o Dpkg::Use-Pty=0 \
        -o DPkg::Lock::Timeout=300 "$@"
}

# Those of the packages that are not installed. An unusable libraft counts as missing.
missing_packages() {
    local installed
    installed=$(dpkg-query -W -f '${Package} ${db:Status-Status}\n' "$@" 2>/dev/null |
        sed -n 's/ installed$//p') || true
    is_usable_raft "$(raft_installed)" || installed=${installed//libraft-dev/}
    printf '%s\n' "$@" | grep -vxF "$installed" || true
}

raft_installed() {
    dpkg-query -W -f '${Version}' libraft-dev 2>/dev/null
}

# A package of libraft's later sources (0.22.1+git…) has the same number in its header, and other
# rules of who owns memory.
is_usable_raft() {
    [[ $1 = "$RAFT_VERSION"-* ]]
}

# Where apt has the release $1 from.
release_uri() {
    LC_ALL=C apt-cache policy |
        awk -v suite="$1/main" '$3 == suite { sub(/\/$/, "", $2); print $2; exit }'
}

os_release() {
    # shellcheck source=/dev/null
    (. /etc/os-release && echo "${!1:-}")
}

# A system that is derived from Ubuntu has Ubuntu's packages, but a name of its own.
codename() {
    local name
    name=$(os_release UBUNTU_CODENAME)
    echo "${name:-$(os_release VERSION_CODENAME)}"
}

# write_source FOLDER SUITE COMPONENT [SUFFIX]: copies this machine's apt source of its release, or
# of the suite with that suffix, with another suite.
write_source() {
    local release uri file form
    release=$(codename)${4:-}
    uri=$(release_uri "$release")
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.{sources,list}; do
        [ -e "$file" ] || continue
        form=${file##*.}
        awk -v release="$release" -v uri="$uri" -v suite="$2" -v component="$3" \
            -f "$ROOT/scripts/suite-$form.awk" "$file" >"$1/$2.$form" && return 0
        rm "$1/$2.$form"
    done
    return 1
}

debian_source() {
    release_uri "$(os_release VERSION_CODENAME)"
}

# Makes a minimal system from this machine's apt source: new_debian RELEASE FOLDER [OPTION...]
new_debian() {
    debootstrap --variant=minbase "${@:3}" "$1" "$2" "$(debian_source)" >"$2.log" ||
        { tail -n 5 "$2.log"; die "debootstrap failed"; }
    cp /etc/{resolv.conf,hosts} "$2/etc/"
}

# Prints a usable version of libraft-dev that apt knows, of whatever suite, or fails:
# raft_offered [APT_OPTION...]
raft_offered() {
    local version
    for version in $(LC_ALL=C apt-cache "$@" madison libraft-dev | awk '{ print $3 }'); do
        if is_usable_raft "$version"; then
            echo "$version"
            return
        fi
    done
    return 1
}

# install_raft_from SUITE COMPONENT: apt's own sources stay as they are, so that no other package
# can come from that suite.
install_raft_from() (
    folder=$(mktemp -d)
    trap 'rm -rf "$folder"' EXIT
    mkdir -p "$folder"/{sources,lists/partial,cache}
    chmod -R a+rX "$folder"
    write_source "$folder/sources" "$@" || return 1
    apart=(-q -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$folder/sources"
        -o "Dir::State::Lists=$folder/lists" -o "Dir::Cache=$folder/cache"
        -o Acquire::Languages=none)
    say "taking libraft-dev $RAFT_VERSION from the suite $1"
    cd "$folder" && apt-get "${apart[@]}" update && version=$(raft_offered "${apart[@]}") &&
        apt-get "${apart[@]}" download "libraft-dev=$version" "libraft0=$version" &&
        apt_get install --no-install-recommends --allow-downgrades ./libraft*.deb
)

# Where apt has no usable version, the user may have built one: CMake looks for it.
install_raft() {
    local version suite
    read -ra suite <<<"${RAFT_SUITES[$(codename)]:-}"
    if version=$(raft_offered); then
        apt_get install --no-install-recommends "libraft-dev=$version" "libraft0=$version"
    elif [ ${#suite[@]} = 2 ] && install_raft_from "${suite[@]}"; then
        return
    elif [[ $(raft_installed) = "$RAFT_VERSION"* ]]; then
        die "libraft-dev $(raft_installed) is not the release $RAFT_VERSION. Remove it, and see" \
            '"Building from source" in docs/operate/install.md'
    else
        say "apt does not offer libraft-dev $RAFT_VERSION, so it has to be installed by hand"
    fi
}

# On a system without apt, CMake names all missing libraries in one message.
need_packages() {
    local missing others
    if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
        say "this system has no apt, so nothing is installed." \
            "It needs the equivalents of these Debian packages: $*"
        return
    fi
    mapfile -t missing < <(missing_packages "$@")
    [ ${#missing[@]} -gt 0 ] || return 0
    say "installing ${missing[*]}"
    apt_get update
    mapfile -t others < <(printf '%s\n' "${missing[@]}" | grep -vx libraft-dev)
    [ ${#others[@]} = ${#missing[@]} ] || install_raft
    apt_get install --no-install-recommends "${others[@]}" ||
        die "apt cannot install all of these packages: ${others[*]}." \
            "On Ubuntu, enable the component universe. On other systems, see" \
            '"Building from source" in docs/operate/install.md'
}

need_programs() {
    local program
    for program in "$@"; do
        command -v "$program" >/dev/null || die "the program $program is missing: see" \
            '"Building from source" in docs/operate/install.md'
    done
}

# What sanitizers and fuzzers are linked with: a package that has the version of clang in its name.
need_clang_runtime() {
    local version
    need_programs clang ld.lld
    version=$(clang --version | sed -nE '1s/.* version ([0-9]+).*/\1/p')
    need_packages "libclang-rt-$version-dev"
}

# parallelism [TESTS_PER_PROCESSOR]
# shellcheck disable=SC2120
parallelism() {
    "$ROOT/scripts/parallelism" "$@"
}

# is_configured FOLDER -DNAME=VALUE...: CMake saves a compiler's name with its directory.
is_configured() {
    local option saved
    [ -f "$1/build.ninja" ] || return 1
    for option in "${@:2}"; do
        option=${option#-D}
        saved=$(sed -n "s/^${option%%=*}:[A-Z]*=//p" "$1/CMakeCache.txt")
        [[ $saved = "${option#*=}" || $saved = /*/"${option#*=}" ]] || return 1
    done
}

# configure NAME [-DNAME=VALUE...]. CMake runs only if an option or one of its files has changed.
# Warnings are errors only if $CHRONIK_WERROR is ON, as in .ci/run. An empty value leaves the build
# as it is.
configure() {
    local folder=$ROOT/build/$1 log=$ROOT/build/$1.log werror=${CHRONIK_WERROR-OFF}
    local options=("-DCHRONIK_CASES=$ROOT/build/cases" "${@:2}")
    [ -z "$werror" ] || options=("-DCHRONIK_WERROR=$werror" "${options[@]}")
    need_programs cmake ninja
    mkdir -p "$ROOT/build"
    if is_configured "$folder" "${options[@]}"; then
        ninja -C "$folder" build.ninja
    else
        cmake -S "$ROOT" -B "$folder" -G Ninja "${options[@]}"
    fi >"$log" 2>&1 || { cat "$log" >&2; die "cmake failed"; }
}

# The version of build/check names no commit, because each commit would otherwise change all
# programs.
configure_check() {
    local options=(-DCMAKE_BUILD_TYPE=Debug -DCHRONIK_UNITY=ON -DBUILD_TESTING=ON)
    if [ ! -f "$ROOT/build/check/build.ninja" ]; then
        options+=(-DCMAKE_C_FLAGS_DEBUG=-g1) # variables would double the size of 300 programs
        ! command -v ccache >/dev/null || options+=(-DCMAKE_C_COMPILER_LAUNCHER=ccache)
        ! command -v ld.lld >/dev/null || options+=(-DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=lld)
    fi
    CHRONIK_VERSION=$(sed -n 's/^project(.* VERSION \([0-9.]*\).*/\1/p' "$ROOT/CMakeLists.txt")
    CHRONIK_VERSION+=+check
    export CHRONIK_VERSION
    CHRONIK_WERROR=${CHRONIK_WERROR-} configure check "${options[@]}"
}

# compile NAME TARGET...
compile() {
    local name=$1 quiet=()
    shift
    say "building build/$name"
    [ -t 1 ] || quiet=(-- --quiet)
    cmake --build "$ROOT/build/$name" -j "$(parallelism)" --target "$@" "${quiet[@]}"
}

build() {
    local targets
    read -ra targets <<<"$2"
    configure "$1" "${@:3}"
    compile "$1" "${targets[@]}"
}

# Is there a gigabyte in memory, in a file system that is like a disk's?
memory_serves() {
    local file free
    free=$(df --output=avail /dev/shm 2>/dev/null | tail -n 1)
    [ "${free:-0}" -gt 1048576 ] && file=$(mktemp -p /dev/shm) || return 1
    dd if=/dev/zero of="$file" bs=4096 count=1 oflag=direct status=none 2>/dev/null
    local code=$?
    rm -f "$file"
    return $code
}

# From now on tests of single parts need not wait for a disk to sync.
use_memory() {
    if [ -z "${TMPDIR:-}" ] && memory_serves; then
        export TMPDIR=/dev/shm
    fi
}
