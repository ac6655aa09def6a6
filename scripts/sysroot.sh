# Packages of another architecture or release, unpacked into folders: nothing on this machine
# changes. Sourced by scripts/package, after lib.sh.
#
#   make_sysroot ARCH FOLDER       root/             what a build links with
#                                  toolchain.cmake   how CMake builds with it
#                                  admin/            what dpkg-shlibdeps asks about it
#                                  apt/              apt's state, for apt_for
#   make_image_root ARCH FOLDER    the same without the toolchain, from $IMAGE_RELEASE

# shellcheck shell=bash

IMAGE_RELEASE=trixie # Its OpenSSL 3.5 uses the widest vectors for AES.

# apt-get with the sources in STATE/sources, or else this machine's: apt_for ARCH STATE COMMAND...
apt_for() {
    local arch=$1 state=$2 sources=()
    shift 2
    [ ! -d "$state/sources" ] ||
        sources=(-o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$state/sources")
    mkdir -p "$state/lists/partial" "$state/archives/partial"
    touch "$state/status"
    apt-get -q -o "APT::Architecture=$arch" -o "APT::Architectures::=$arch" \
        -o "Dir::State::lists=$state/lists" -o "Dir::State::status=$state/status" \
        -o "Dir::Cache::archives=$state/archives" -o Dir::Cache::pkgcache= \
        -o Dir::Cache::srcpkgcache= -o APT::Sandbox::User=root "${sources[@]}" "$@"
}

# What the build's packages bring for linking, in the versions that this machine has.
sysroot_packages() {
    local package
    for package in "${BUILD_PACKAGES[@]}"; do
        case $package in
        libraft-dev) echo "libraft-dev=$(raft_installed) libraft0=$(raft_installed)" ;;
        *-dev) echo "$package" ;;
        esac
    done
}

# Notes a package as dpkg does, with its files where they lie in $root.
note_package() {
    local deb=$1 root=$2 admin=$3 name file
    name=$(dpkg-deb -f "$deb" Package)
    [ "$(dpkg-deb -f "$deb" Multi-Arch)" != same ] || name+=:$(dpkg-deb -f "$deb" Architecture)
    dpkg-deb --fsys-tarfile "$deb" | tar -t | sed -n "s,^\./\(.*[^/]\)$,$root/\1,p" \
        >"$admin/info/$name.list"
    rm -rf "$admin/control"
    dpkg-deb -e "$deb" "$admin/control"
    for file in shlibs symbols; do
        [ ! -f "$admin/control/$file" ] || cp "$admin/control/$file" "$admin/info/$name.$file"
    done
    { dpkg-deb -f "$deb" Package Source Version Architecture Multi-Arch Maintainer Description
      printf 'Status: install ok installed\n\n'; } >>"$admin/status"
}

write_toolchain() {
    local triplet=$1 root=$2
    cat <<END
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${triplet%%-*})
set(CMAKE_C_COMPILER $triplet-gcc)
set(CMAKE_LIBRARY_ARCHITECTURE $triplet)
set(CMAKE_SYSROOT $root)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} $root)
set(ENV{PKG_CONFIG_LIBDIR} $root/usr/lib/$triplet/pkgconfig:$root/usr/share/pkgconfig)
# The build runs programs that it has made: they write code, manuals and completion.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${triplet%%-*}-static;-L;$root)
END
}

# unpack_packages ARCH FOLDER PACKAGE...
unpack_packages() {
    local arch=$1 folder=$2 deb link
    local root=$folder/root admin=$folder/admin
    rm -rf "$root" "$admin" "$folder/apt/archives"
    mkdir -p "$root" "$admin/info" "$admin/updates" "$admin/triggers"
    printf '%s\n' "$(dpkg --print-architecture)" "$arch" >"$admin/arch"
    echo 1 >"$admin/info/format"
    apt_for "$arch" "$folder/apt" update >/dev/null
    apt_for "$arch" "$folder/apt" install -y --download-only --no-install-recommends "${@:3}" \
        >/dev/null
    for deb in "$folder"/apt/archives/*.deb; do
        dpkg-deb -x "$deb" "$root"
        note_package "$deb" "$root" "$admin"
    done
    # Links that name a place on the machine, not in the folder.
    find "$root" -type l -lname '/*' | while read -r link; do
        ln -sfn "$root$(readlink "$link")" "$link"
    done
}

make_sysroot() {
    local arch=$1 folder=$2 triplet packages
    triplet=$(dpkg-architecture -a "$arch" -q DEB_HOST_MULTIARCH 2>/dev/null)
    need_packages "g++-${triplet/_/-}" qemu-user-static
    [ ! -f "$folder/toolchain.cmake" ] || return 0
    say "unpacking libraries for $arch"
    read -rd '' -a packages < <(sysroot_packages) || true
    unpack_packages "$arch" "$folder" "${packages[@]}"
    write_toolchain "$triplet" "$folder/root" >"$folder/toolchain.cmake"
}

# The packages are unpacked anew each time, so that an image has the latest security updates.
make_image_root() {
    local arch=$1 folder=$2 packages
    local copies=$folder/apt/sources
    say "unpacking the libraries of Debian $IMAGE_RELEASE for $arch"
    mkdir -p "$copies"
    write_source "$copies" $IMAGE_RELEASE main ||
        die "apt has no source of Debian: use --own-libraries"
    write_source "$copies" $IMAGE_RELEASE-security main -security ||
        say "apt has no source of security updates, so the image lacks them"
    read -rd '' -a packages < <(sysroot_packages | grep -v ^libraft) || true
    unpack_packages "$arch" "$folder" "${packages[@]}"
}
