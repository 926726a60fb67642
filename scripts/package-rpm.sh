#!/usr/bin/env bash
# Makes an rpm of the built project for RHEL and SUSE, and prints its path. It needs rpmbuild, on any distribution.
# usage: scripts/package-rpm.sh [--arch amd64|arm64] [--libraries] [--node RELEASE] [FOLDER]
# The defaults are this machine's architecture and dist/. --libraries adds the packages of the C libraries.
# --node includes the unpacked release of Node.js in that folder, and uses it instead of the system's.
# RPM_PACKAGER names the packager, who otherwise is who builds it. RPM_PAYLOAD selects the compression, as in w0.ufdio.

# shellcheck source=scripts/package-common.sh
. "$(dirname "$0")/package-common.sh"

command -v rpmbuild >/dev/null || fail "rpmbuild is missing: install the package rpm-build, or rpm on Debian"
case $cpu in x64) architecture=x86_64 ;; arm64) architecture=aarch64 ;; esac

initconfigdir=/etc/sysconfig
initddir=
stage_package
# The configurations that pcs and crmsh write log to this folder.
mkdir "$root/var/log/cluster"
sed -i '1s|^|/var/log/cluster/corosync.log |' "$root/etc/logrotate.d/corosync"

# Installed even where documents are excluded.
install -D -m 644 -t "$root/usr/share/licenses/$name" "$root$docdir/copyright"
rm "$root$docdir/copyright"

packages=("$name")
libraries=--without
if $has_libraries; then
  stage_library_packages /usr/lib64
  chmod 755 "$work"/libs/usr/lib64/*
  cp -a "$work"/{libs,dev}/. "$root"
  packages+=("$name-libs" "$name-devel")
  libraries=--with
fi

# Every rpm since RHEL 8 and SLES 15 reads xz.
rpmbuild -bb --quiet --target "$architecture-linux" "$libraries" libraries \
  --define "_topdir $work/rpm" --define "_rpmdir $folder" --define '_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' \
  --define "_binary_payload ${RPM_PAYLOAD:-w6.xzdio}" \
  --define "staged $root" --define "package_version $version" --define "corosync_version $corosync" \
  --define "interpreter $interpreter" ${node_version:+--define "node_version $node_version"} \
  --define "packager ${RPM_PACKAGER:-corosync-ts <$(id -un)@$(uname -n)>}" \
  --define "release_date $(LC_ALL=C date -ud "@$SOURCE_DATE_EPOCH" '+%a %b %d %Y')" \
  packaging/rpm/corosync-ts.spec >&2
for package in "${packages[@]}"; do echo "$folder/$package-$version-1.$architecture.rpm"; done
