#!/usr/bin/env bash
# Makes a Debian package of the built project, and prints its path.
# usage: scripts/package-deb.sh [--arch amd64|arm64] [--libraries] [FOLDER]
# The defaults are this machine's architecture and dist/. --libraries adds the packages of the C libraries.
# DEBFULLNAME and DEBEMAIL name the maintainer, who otherwise is who builds it.

# shellcheck source=scripts/package-common.sh
. "$(dirname "$0")/package-common.sh"

architecture=${cpu/x64/amd64}

# dpkg knows files by name: a unit has to lie where the corosync of this release has its own, since Debian 13 below
# /usr.
units=/lib/systemd/system
if dpkg --compare-versions "$(dpkg-query -W -f '${Version}' base-files)" ge 13; then units=/usr$units; fi
stage_units "$units" /etc/default
for path in packaging/*.init; do install -D -m 755 "$path" "$root/etc/init.d/$(basename "$path" .init)"; done

maintainer="${DEBFULLNAME:-corosync-ts} <${DEBEMAIL:-$(id -un)@$(hostname -f 2>/dev/null || hostname)}>"
printf '%s (%s) unstable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' \
  "$name" "$version" "$version" "$maintainer" "$(date -uRd "@$SOURCE_DATE_EPOCH")" | gzip -9n >"$documents/changelog.gz"

# build_package TREE NAME CONTROL
build_package() {
  local package=$folder/${2}_${version}_$architecture.deb
  sed -e "s|@VERSION@|$version|; s|@ARCHITECTURE@|$architecture|; s|@MAINTAINER@|$maintainer|" \
    -e "s|@SIZE@|$(du -sk --exclude=DEBIAN "$1" | cut -f1)|" \
    -e "s|@COROSYNC@|$corosync|g; s|@GLIBC@|${glibc:-}|" \
    "$3" >"$1/DEBIAN/control"
  (cd "$1" && find . \( -path ./DEBIAN -o -path ./etc \) -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
  dpkg-deb --root-owner-group --build "$1" "$package" >/dev/null
  echo "$package"
}

mkdir "$root/DEBIAN"
example_sum=$(grep -v '^#' conf/corosync.conf.example.one-node | md5sum)
for script in preinst postinst prerm postrm; do
  sed -e '/^#COMMON#$/{r packaging/deb/common.sh' -e 'd}' "packaging/deb/$script" | sed "s|@EXAMPLE_SUM@|$example_sum|" >"$root/DEBIAN/$script"
  chmod 755 "$root/DEBIAN/$script"
done
(cd "$root" && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles)
build_package "$root" "$name" packaging/deb/control
$has_libraries || exit 0

stage_libraries "/usr/lib/$triplet" "$units"
libraries=("$work/libs/usr/lib/$triplet"/*)
chmod 644 "${libraries[@]}"
glibc=$(readelf --version-info "${libraries[@]}" | grep -oP 'GLIBC_\K[\d.]+' | sort -V | tail -n 1)
install -D -m 755 -t "$work/libs/DEBIAN" packaging/deb/libs/post{inst,rm}
install -m 644 packaging/deb/libs/triggers "$work/libs/DEBIAN/"
printf '%s\n' "${libraries[@]##*/}" | sed -En "s/^(.*)\.so\.([0-9]+)$/\1 \2 $name-libs (>= $version)/p" >"$work/libs/DEBIAN/shlibs"
for part in libs dev; do
  mkdir -p "$work/$part"/{DEBIAN,usr/share/doc}
  ln -s "$name" "$work/$part/usr/share/doc/$name-$part"
  build_package "$work/$part" "$name-$part" "packaging/deb/$part/control"
done
