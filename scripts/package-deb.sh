#!/usr/bin/env bash
# Makes a Debian package of the built project, and prints its path.
# usage: scripts/package-deb.sh [--arch amd64|arm64] [--libraries] [--node RELEASE] [FOLDER]
# The defaults are this machine's architecture and dist/. --libraries adds the packages of the C libraries.
# --node includes the unpacked release of Node.js in that folder, and uses it instead of the system's.
# DEBFULLNAME and DEBEMAIL name the maintainer, who otherwise is who builds it.

# shellcheck source=scripts/package-common.sh
. "$(dirname "$0")/package-common.sh"

architecture=${cpu/x64/amd64}

# dpkg knows files by name: a unit has to lie where the corosync of this release has its own, since Debian 13 below
# /usr.
if dpkg --compare-versions "$(dpkg-query -W -f '${Version}' base-files)" lt 13; then systemddir=/lib/systemd/system; fi
stage_package

maintainer="${DEBFULLNAME:-corosync-ts} <${DEBEMAIL:-$(id -un)@$(hostname -f 2>/dev/null || hostname)}>"
printf '%s (%s) unstable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' \
  "$name" "$version" "$version" "$maintainer" "$(date -uRd "@$SOURCE_DATE_EPOCH")" |
  gzip -9n >"$root$docdir/changelog.gz"

# newest_symbol_version PREFIX FILE...: 2.28 if the files need GLIBC_2.17 and GLIBC_2.28.
newest_symbol_version() {
  readelf --version-info "${@:2}" | grep -oP "$1"'_\K[\d.]+' | sort -V | tail -n 1
}

runtime='nodejs (>= 20.19), nodejs (<< 21) | nodejs (>= 22.3), libc6 (>= 2.25), libstdc++6'
if [ -n "$node_version" ]; then
  # dpkg-shlibdeps would need the libraries of the package's architecture on this machine.
  mapfile -t binaries < <(find "$root$programdir" -type f \( -name node -o -name '*.node' \))
  symbol=GLIBCXX_$(newest_symbol_version GLIBCXX "${binaries[@]}")
  gcc=$(dpkg-query --control-show "libstdc++6:$(dpkg --print-architecture)" symbols | sed -n "s/^ $symbol@$symbol //p")
  [ -n "$gcc" ] || fail "--node: this Node.js needs $symbol; build the package on a Debian release that has it"
  runtime="libc6 (>= $(newest_symbol_version GLIBC "${binaries[@]}")), libstdc++6 (>= $gcc), libgcc-s1 | libgcc1"
  [[ $(needed_libraries "$root$interpreter") != *libatomic* ]] || runtime+=', libatomic1'
fi

# build_package TREE NAME CONTROL
build_package() {
  local package=$folder/${2}_${version}_$architecture.deb
  sed -e "s|@VERSION@|$version|; s|@ARCHITECTURE@|$architecture|; s|@MAINTAINER@|$maintainer|" \
    -e "s|@SIZE@|$(du -sk --exclude=DEBIAN "$1" | cut -f1)|" \
    -e "s|@COROSYNC@|$corosync|g; s|@GLIBC@|${glibc:-}|; s/@RUNTIME@/$runtime/" \
    "$3" >"$1/DEBIAN/control"
  (cd "$1" && find . \( -path ./DEBIAN -o -path ./etc \) -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
  dpkg-deb --root-owner-group --build "$1" "$package" >/dev/null
  echo "$package"
}

mkdir "$root/DEBIAN"
example_sum=$(grep -v '^#' conf/corosync.conf.example.one-node | md5sum)
for script in preinst postinst prerm postrm; do
  sed -e '/^#COMMON#$/{r packaging/deb/common.sh' -e 'd}' "packaging/deb/$script" \
    | sed "s|@EXAMPLE_SUM@|$example_sum|; s|/usr/bin/node|$interpreter|" >"$root/DEBIAN/$script"
  chmod 755 "$root/DEBIAN/$script"
done
(cd "$root" && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles)
build_package "$root" "$name" packaging/deb/control
$has_libraries || exit 0

stage_library_packages "/usr/lib/$triplet"
libraries=("$work/libs/usr/lib/$triplet"/{,"$name"/}*.so.*)
chmod 644 "${libraries[@]}" "$work/libs/usr/lib/$triplet/$name"/standard/*
glibc=$(newest_symbol_version GLIBC "${libraries[@]}")
install -D -m 755 -t "$work/libs/DEBIAN" packaging/deb/libs/post{inst,rm}
install -m 644 packaging/deb/libs/triggers "$work/libs/DEBIAN/"
printf '%s\n' "${libraries[@]##*/}" | sed -En "s/^(.*)\.so\.([0-9]+)$/\1 \2 $name-libs (>= $version)/p" >"$work/libs/DEBIAN/shlibs"
for part in libs dev; do
  mkdir -p "$work/$part"/{DEBIAN,usr/share/doc}
  ln -s "$name" "$work/$part/usr/share/doc/$name-$part"
  build_package "$work/$part" "$name-$part" "packaging/deb/$part/control"
done
