# Built by scripts/package-rpm.sh, which stages the files and defines the macros that are not defined here.
# One package serves RHEL and SUSE, so it uses no macro of either distribution.

%bcond_with libraries

%global program /usr/lib/%{name}
%global daemon_units corosync.service corosync-notifyd.service corosync-services.service
%global units %{daemon_units} corosync-node.service
%global no_restart corosync-ts-no-restart.conf

# The files are final: no stripping, no debug package, no rewritten interpreter lines.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The binding, Node.js and the libraries with the standard names are private, and the documents need nothing.
# rpm expands this for each package, with that package's name.
%global __provides_exclude_from ^/usr/(lib/corosync-ts|lib64/corosync-ts/standard)/
%global __requires_exclude_from ^/usr/share/doc/

Name:           corosync-ts
Version:        %{package_version}
Release:        1
Summary:        Cluster engine: membership, ordered messages and quorum
License:        BSD-3-Clause AND MIT
Group:          Productivity/Clustering/HA

%if %{defined node_version}
Provides:       bundled(nodejs) = %{node_version}
%else
# The second name is that of NodeSource's packages.
Requires:       ((nodejs(engine) >= 20.19 with nodejs(engine) < 21) or nodejs(engine) >= 22.3 or (nodejs >= 2:20.19 with nodejs < 2:21) or nodejs >= 2:22.3)
Requires(post): %{interpreter}
%endif
Recommends:     logrotate
# Loaded at run time for knet compression. Their package names differ between the distributions.
Recommends:     libz.so.1()(64bit)
Recommends:     liblz4.so.1()(64bit)
Recommends:     liblzo2.so.2()(64bit)
Recommends:     liblzma.so.5()(64bit)
Recommends:     libbz2.so.1()(64bit)
Recommends:     libzstd.so.1()(64bit)
# Loaded by corosync-notifyd.
Recommends:     libdbus-1.so.3()(64bit)
Provides:       corosync = %{corosync_version}
Provides:       corosync%{?_isa} = %{corosync_version}
# Not Obsoletes: an ordinary update must never replace the daemon of a cluster.
Conflicts:      corosync

%description
The Corosync Cluster Engine, rewritten in TypeScript. It reads the same
corosync.conf, speaks the wire protocol of corosync 3 and serves the same
client libraries, so its nodes and those of the C engine form one cluster,
and Pacemaker runs on either.

This package contains the daemon, its tools and a simulator of clusters.

%if %{with libraries}
%package libs
Summary:        C client libraries for corosync-ts
License:        BSD-3-Clause
Group:          System/Libraries
Requires:       %{name}%{?_isa} = %{version}

%description libs
The C libraries for process groups, quorum, the configuration database and
process supervision. They are in a private directory, and do not replace the
distribution's.

Also those for cluster membership, checkpoints, events, messages, locks,
timers, availability management and extended virtual synchrony.
These need the coordination server, which this package enables.

%package devel
Summary:        Development files of the C client libraries
License:        BSD-3-Clause
Group:          Development/Libraries/C and C++
Requires:       %{name}-libs%{?_isa} = %{version}
Recommends:     pkgconfig(corosync)

%description devel
The headers and pkg-config files for programs that use corosync-ts-libs.
%endif

%prep

%build

%install
cp -a '%{staged}/.' '%{buildroot}'
# rpm looks for the libraries that a file needs only if it is executable.
find '%{buildroot}' -name '*.node' -exec chmod 755 {} +

%pre
# Notes for may-restart that the replaced daemon did not encrypt by default. The releases that do have that script.
if [ "$1" -ge 2 ]; then
    [ -e %{program}/may-restart ] || touch /run/corosync-ts-old-defaults
else
    case $(/usr/sbin/corosync -v 2>/dev/null) in *"version '3."[01].*) touch /run/corosync-ts-old-defaults ;; esac
fi

%post
# Builds the compile cache for this host's Node.js. Without it, the commands start more slowly.
%{interpreter} %{program}/bin/compile.cjs || :
# In an upgrade, the script of the old package restarts the units next, unless systemd refuses that until %%posttrans.
if ! %{program}/may-restart && [ "$1" -ge 2 ] && [ -d /run/systemd/system ]; then
    for unit in %{daemon_units}; do
        mkdir -p "/run/systemd/system/$unit.d"
        printf '[Unit]\nRefuseManualStart=yes\n' >"/run/systemd/system/$unit.d/%{no_restart}"
    done
fi

%preun
if [ "$1" -eq 0 ]; then
    # rpm does not track these generated files.
    rm -f %{program}/dist/programs/*.code*
    if [ -d /run/systemd/system ]; then systemctl stop %{units} || :; fi
    systemctl --no-reload disable %{units} >/dev/null 2>&1 || :
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    if [ "$1" -ge 1 ]; then
        # After a downgrade, the check is gone.
        if [ ! -e %{program}/may-restart ] || %{program}/may-restart; then systemctl try-restart %{daemon_units} || :; fi
        systemctl try-restart corosync-node.service || :
    fi
fi

%posttrans
rm -f /run/systemd/system/corosync*.service.d/%{no_restart}
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%files
%{program}
/usr/bin/*
/usr/sbin/*
/usr/lib/systemd/system/*.service
%dir /etc/corosync
%dir /etc/corosync/uidgid.d
%config(noreplace) /etc/logrotate.d/corosync
%config(noreplace) /etc/sysconfig/corosync
%config(noreplace) /etc/sysconfig/corosync-notifyd
%dir /var/lib/corosync
%dir /var/log/cluster
%dir /var/log/corosync
/usr/share/augeas
/usr/share/dbus-1/system.d/org.corosync.conf
/usr/share/snmp
%doc /usr/share/man/man[1578]/*
%doc /usr/share/doc/%{name}
%license /usr/share/licenses/%{name}

%if %{with libraries}
%post libs
/sbin/ldconfig
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    if [ "$1" -eq 1 ] && systemctl --quiet is-active corosync.service; then systemctl start corosync-services.service || :; fi
fi

%postun libs
/sbin/ldconfig
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%files libs
/usr/lib64/*.so.*
%dir /usr/lib64/%{name}
/usr/lib64/%{name}/*.so.*
/usr/lib64/%{name}/standard
/usr/lib/systemd/system/corosync.service.wants

%files devel
/usr/include/*
/usr/lib64/*.so
/usr/lib64/%{name}/*.so
/usr/lib64/pkgconfig/*.pc
%doc /usr/share/man/man3/*
%endif

%changelog
* %{release_date} %{packager} - %{version}-%{release}
- Release %{version}.
