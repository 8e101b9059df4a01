#!/bin/sh
# Installs or upgrades Balsa from its archive; see docs/guide/installation.md.
set -eu

home=/opt/balsa
# Those of RHEL 8. The archive brings its own glibc, which loads the host's name service modules.
oldest_glibc=2.28
oldest_kernel=4.18

usage() {
    cat <<'END'
Usage: install.sh <archive: file or URL> [--public-key <file>] [--sha256 <sum>] [--no-start] [options of balsad]

Installs Balsa below /opt/balsa, starts it and ends when the node is Ready.
Run it again to upgrade: pods go on running and the options are kept.

  --public-key <file>  install only if <archive>.sig is a signature by this key (PEM)
  --sha256 <sum>       the archive's SHA-256 (default: read from <archive>.sha256, unless a key is given)
  --no-start           install, but do not enable, start or restart the service
  --force              restart a server even if the cluster has no quorum meanwhile

To join a cluster:  install.sh <archive> --join <server> --token <token>
From k3s:           install.sh <archive> --k3s-config /etc/rancher/k3s/config.yaml
                    install.sh <archive> server|agent [flags of k3s]
END
}

say() {
    printf 'install.sh: %s\n' "$1" >&2
}

fail() {
    say "$1"
    exit "${2:-1}"
}

has() {
    command -v "$1" >/dev/null
}

# is_older <version> <version>
is_older() {
    ! printf '%s\n' "$2" "$1" | sort -C -V
}

check_host() {
    [ "$(id -u)" = 0 ] || fail 'this changes the system: run it as root, with sudo'
    [ -d /run/systemd/system ] || fail 'systemd does not run this host, and the archive installs a systemd service'
    for program in tar gzip sha256sum flock; do
        has "$program" || fail "$program is missing: install it with this host's package manager"
    done
    glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null) || fail "this host has no glibc: $oldest_glibc or newer is needed"
    if is_older "${glibc#glibc }" "$oldest_glibc"; then
        fail "this host has $glibc: $oldest_glibc or newer is needed"
    fi
    kernel=$(uname -r)
    if is_older "$kernel" "$oldest_kernel"; then
        fail "this host runs Linux $kernel: $oldest_kernel or newer is needed"
    fi
    machine=$(uname -m)
    case $machine in
    x86_64) architecture=amd64 ;;
    aarch64) architecture=arm64 ;;
    *) fail "this host is $machine: there are archives for amd64 and arm64 only" ;;
    esac
    if [ -e /usr/lib/balsa/balsad.js ]; then
        fail "Balsa is installed in /usr/lib/balsa already. Remove that first with 'balsactl uninstall'; its data and options stay"
    fi
    for link in current nodejs; do
        if [ -e "$home/$link" ] && [ ! -L "$home/$link" ]; then
            fail "$home/$link is in the way: move it elsewhere"
        fi
    done
}

# download <URL> <file>
download() {
    if has curl; then
        curl --fail --silent --show-error --location --globoff --retry 3 --output "$2" "$1"
    elif has wget; then
        wget --no-verbose --tries=3 --output-document="$2" "$1"
    else
        fail 'a URL needs curl or wget: install one, or copy the archive to this host'
    fi
}

# Leaves the archive in $archive.
fetch() {
    archive=$work/archive
    case $source in
    http://* | https://*)
        say "downloading $source"
        download "$source" "$archive" || fail "cannot download $source"
        ;;
    *)
        [ -f "$source" ] || fail "$source is neither a file nor an HTTP(S) URL"
        # A copy, so that what is unpacked is what was verified.
        cp "$source" "$archive" || fail "cannot copy $source into $home: see above, and free some space if the disk is full"
        ;;
    esac
}

# fetch_beside <suffix> <advice if it is missing>: leaves that file in $archive.<suffix>.
fetch_beside() {
    case $source in
    http://* | https://*) download "$source.$1" "$archive.$1" || fail "cannot download $source.$1: $2" ;;
    *)
        [ -f "$source.$1" ] || fail "$source.$1 is missing: $2"
        cp "$source.$1" "$archive.$1"
        ;;
    esac
}

# Reads $key once, as it may be a pipe.
read_key() {
    has openssl || fail "--public-key needs openssl: install it with this host's package manager"
    cat "$key" >"$work/key" || fail "--public-key: cannot read the file $key"
    grep -q 'BEGIN PUBLIC KEY' "$work/key" || fail "--public-key: $key is not a public key in PEM (BEGIN PUBLIC KEY)"
}

verify_signature() {
    fetch_beside sig '--public-key needs the signature beside the archive'
    openssl dgst -sha256 -verify "$work/key" -signature "$archive.sig" "$archive" >/dev/null 2>&1 ||
        fail "$source is not signed by $key: it is damaged or altered, or was signed with another key. Nothing was installed"
    say "$source is signed by $key"
}

verify_sum() {
    if [ -z "$sum" ]; then
        fetch_beside sha256 'put it beside the archive, or give the sum with --sha256'
        sum=$(head -n 1 "$archive.sha256" | cut -d ' ' -f 1)
    fi
    sum=$(printf %s "$sum" | tr A-F a-f)
    printf %s "$sum" | grep -Eqx '[0-9a-f]{64}' || fail 'the expected SHA-256 is not 64 hexadecimal digits'
    actual=$(sha256sum <"$archive" | cut -d ' ' -f 1)
    [ "$actual" = "$sum" ] || fail "$source has the SHA-256 $actual, not $sum: download it again"
}

# Unpacks the archive beside what is installed, as $home/$release.
unpack() {
    facts=$(tar -xzO --occurrence=1 balsa/RELEASE <"$archive" 2>/dev/null) || fail "$source is not an archive of Balsa"
    built_for=$(printf '%s\n' "$facts" | sed -n 's/^architecture=//p')
    [ "$built_for" = "$architecture" ] || fail "$source is for $built_for, and this host needs the archive for $architecture"
    tar -xz --no-same-owner -C "$work" <"$archive" || fail "cannot unpack into $home: see above, and free some space if the disk is full"
    # balsactl upgrade knows a release by this.
    sha256sum <"$archive" | cut -d ' ' -f 1 >"$work/balsa/SHA256"
    # On the disk before anything points at it.
    sync -f "$work"
    release=release-${work##*-}
    mv -T "$work/balsa" "$home/$release"
    # With SELinux, systemd starts only what has the label of a program.
    if has restorecon; then restorecon -R "$home/$release"; fi
}

# point_at <release>: in one step, as containerd's shims call runc through this link at any time.
point_at() {
    ln -s "$1" "$work/current"
    mv -T "$work/current" "$home/current"
}

# Until the new release is accepted, any exit leaves the host as it was.
clean_up() {
    if [ -n "$release" ] && [ -z "$accepted" ]; then
        if [ -n "$previous" ]; then point_at "$previous"; else rm -f "$home/current"; fi
        rm -rf "${home:?}/$release"
    fi
    [ -z "$work" ] || rm -rf "$work"
    # A link or a mount point is the administrator's.
    [ -L "$home" ] || mountpoint -q "$home" || rmdir --ignore-fail-on-non-empty "$home"
}

main() {
    source='' sum='' key='' work='' release='' accepted=''
    case ${1-} in
    -h | --help) usage && exit 0 ;;
    server | agent) [ -f "$1" ] || fail "the archive comes first: install.sh <archive> $1 [flags of k3s]" 2 ;;
    '' | -*) usage >&2 && exit 2 ;;
    esac
    source=$1
    shift
    # Takes this script's options out of the list; the rest is for balsactl.
    remaining=$#
    while [ "$remaining" -gt 0 ]; do
        case $1 in
        -h | --help) usage && exit 0 ;;
        --root | --root=*) fail "--root: the archive runs from $home only" 2 ;;
        --sha256=?*) sum=${1#*=} ;;
        --sha256 | --sha256=)
            if [ "$1" != --sha256 ] || [ "$remaining" -lt 2 ] || [ -z "$2" ]; then fail '--sha256 needs the sum' 2; fi
            shift
            remaining=$((remaining - 1))
            sum=$1
            ;;
        --public-key=?*) key=${1#*=} ;;
        --public-key | --public-key=)
            if [ "$1" != --public-key ] || [ "$remaining" -lt 2 ] || [ -z "$2" ]; then fail '--public-key needs a file' 2; fi
            shift
            remaining=$((remaining - 1))
            key=$1
            ;;
        *) set -- "$@" "$1" ;;
        esac
        shift
        remaining=$((remaining - 1))
    done

    check_host
    umask 022
    mkdir -p "$home" || fail "$home cannot be made: /opt must be writable"
    exec 9<"$home"
    flock -n 9 || fail 'another install.sh runs on this host, or balsactl upgrade does: wait until it has ended'
    trap clean_up EXIT
    trap 'exit 1' HUP INT TERM
    previous=$(readlink "$home/current" || true)
    # Left by a run that was killed.
    rm -rf "$home"/.unpack-*
    work=$(mktemp -d "$home/.unpack-XXXXXX")

    [ -z "$key" ] || read_key
    fetch
    [ -z "$key" ] || verify_signature
    if [ -n "$sum" ] || [ -z "$key" ]; then verify_sum; fi
    unpack
    point_at "$release"
    balsactl=$home/current/bin/balsactl
    "$balsactl" --version >/dev/null || fail "the archive's programs do not run from $home (mounted noexec?): nothing was changed"
    # Checks the options before it writes anything. The second run repeats the warnings.
    said=$("$balsactl" install --no-start "$@" 2>&1 >/dev/null) || {
        status=$?
        printf '%s\n' "$said" >&2
        fail 'nothing was changed' "$status"
    }
    accepted=yes
    rm -rf "$work" "$home/.upgrade"
    "$balsactl" install "$@"
}

# Last, so that a download of this script that was cut short runs nothing.
main "$@"
