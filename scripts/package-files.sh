# shellcheck shell=bash disable=SC2154 # The caller sets root and cpu.
# The files of an installation, for the Debian package, the rpm and `make install`. The functions run in the folder of
# the built project, and copy them below $root, an absolute path. A caller first changes the variables below as needed.

name=corosync-ts
interpreter=/usr/bin/node
prefix=/usr
bindir=/usr/bin
sbindir=/usr/sbin
programdir=/usr/lib/$name
libdir=/usr/lib
includedir=/usr/include
datadir=/usr/share
mandir=/usr/share/man
docdir=/usr/share/doc/$name
sysconfdir=/etc
localstatedir=/var
systemddir=/usr/lib/systemd/system
initconfigdir=/etc/default
# Empty for no init scripts.
initddir=/etc/init.d
# The folders of the binding that are left out, because they are for another C library.
foreign_bindings='musl_*'

fail() {
  echo "$(basename "$0"): $1" >&2
  exit "${2:-1}"
}

# The commands, and every entry point that package.json exports.
stage_program() {
  local program=$root$programdir
  mkdir -p "$program"/{conf,dist/programs}
  cp -r bin package.json "$program/"
  install -m 755 packaging/{kill-leftovers,may-restart} "$program/"
  cp conf/*.html conf/corosync.conf.example.one-node "$program/conf/"
  cp -r --parents dist/{exports,types,src/sim/timeline/page} "$program/"
  # A daemon that runs as root must not take the first Node.js on the caller's PATH.
  sed -i '1s|^#!.*|#!/usr/bin/node|' "$program"/bin/*
}

# stage_dependencies FOLDER: what Node.js loads of the run-time dependencies in FOLDER, with the binding for $cpu alone.
stage_dependencies() (
  cd "$1" || exit
  mapfile -t modules < <(node -e '
    for (const [path, { dev, os, cpu }] of Object.entries(require("./package-lock.json").packages)) {
      const isForTarget = (os?.includes("linux") ?? true) && (cpu?.includes(process.argv[1]) ?? true)
      if (path !== "" && !dev && isForTarget && !/@types\/|undici-types/.test(path)) console.log(path)
    }' "$cpu")
  # npm does not fail when it cannot fetch an optional package, such as the binding.
  for module in "${modules[@]}"; do [ -d "$module" ] || fail "npm has not installed $module"; done
  find "${modules[@]}" -mindepth 1 \( -name node_modules -o -name vendor -o -name test -o -name example \
    -o -name "$foreign_bindings" -o -name cnoke.cjs -o -name trampolines.cjs \) -prune \
    -o \( -name '*.js' -o -name '*.cjs' -o -name '*.mjs' -o -name package.json -o -name '*.node' \) -print0 |
    xargs -0 cp --parents -t "$root$programdir"
  find "$root$programdir/node_modules" -type f -exec chmod 644 {} +
  for module in "${modules[@]}"; do
    license=$(node -p 'require(process.argv[1]).license' "./$module/package.json")
    printf '\n\n%s: %s\n\n' "$programdir/$module" "$license"
    find "$module" -maxdepth 1 -iname 'LICENSE*' -exec cat {} +
  done >>"$root$docdir/copyright"
)

stage_commands() {
  local path command page to target
  mkdir -p "$root$bindir" "$root$sbindir" "$root$mandir"/man{1,5,7,8}
  for path in bin/*; do
    command=$(basename "$path")
    # What the programs share.
    case $command in *.*) continue ;; esac
    page=$(echo man/"$command".[18])
    cp "$page" "$root$mandir/man${page##*.}/"
    # The same paths as in the distributions' packages, because scripts call tools by their paths.
    case $page in */corosync-blackbox.8 | */corosync-node.8 | *.1) to=$bindir ;; *) to=$sbindir ;; esac
    # Other relative links could break, because /sbin may be a link to /usr/sbin.
    if [ "$programdir" = "${to%/*}/lib/$name" ]; then target=../lib/$name; else target=$programdir; fi
    ln -s "$target/bin/$command" "$root$to/$command"
  done
  cp man/*.5 "$root$mandir/man5/"
  # Section 7, because the -dev packages of the C libraries have pages with some of these names in section 3.
  cp man/*.7 "$root$mandir/man7/"
  cp man/*_overview.8 "$root$mandir/man8/"
}

# corosync.conf is not among them: see packaging/deb/common.sh.
stage_system_files() {
  mkdir -p "$root$sysconfdir/corosync/uidgid.d" "$root$localstatedir"/{lib,log}/corosync
  install -D -m 644 packaging/corosync.logrotate "$root$sysconfdir/logrotate.d/corosync"
  install -D -m 644 -t "$root$datadir/snmp/mibs" conf/COROSYNC-MIB.txt
  install -D -m 644 -t "$root$datadir/dbus-1/system.d" conf/org.corosync.conf
  install -D -m 644 -t "$root$datadir/augeas/lenses" packaging/augeas/corosync.aug
  install -D -m 644 -t "$root$datadir/augeas/lenses/tests" packaging/augeas/test_corosync.aug
}

stage_documents() {
  local documents=$root$docdir
  mkdir -p "$documents/examples"
  cp -r conf/corosync.conf.example* examples/* "$documents/examples/"
  rm -rf "$documents/examples/languages/__pycache__"
  # Distributions forbid env as an interpreter.
  sed -i '1s|^#!/usr/bin/env bash$|#!/bin/bash|' "$documents"/examples/*/*.sh
  cp -r docs/* "$documents/"
  find "$documents" -name '*.md' -exec sed -Ei 's#\]\(\.\./((\.\./)*spec/)#](\1#g' {} +
  cp -r spec "$documents/"
  sed -Ei 's#\]\(\.\./conf/(COROSYNC-MIB)#](../../../snmp/mibs/\1#g
    s#\]\(\.\./docs/#](../#g; s#\]\(\.\./conf/#](../examples/#g' "$documents"/spec/*.md
  mv "$documents/README.md" "$documents/index.md"
  cp README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE NOTICE "$documents/"
  # The package has the contents of docs/ beside the top-level pages, and conf/ merged into examples/.
  sed -i 's#](docs/README\.md#](index.md#g' "$documents"/*.md
  sed -Ei 's#\]\(docs/#](#g; s#\]\((\.\./)?(conf|examples)/#](examples/#g
    s#\]\(\.\./([A-Z]+\.md)#](\1#g' "$documents"/*.md
  sed -Ei 's#\]\(\.\./\.\./conf/(COROSYNC-MIB)#](../../../snmp/mibs/\1#g
    s#\]\(\.\./\.\./(conf|examples)/#](../examples/#g
    s#\]\(\.\./\.\./([A-Z]+\.md)#](../\1#g' "$documents"/{how-to,reference,internals}/*.md
  { cat LICENSE && printf '\n\n' && cat NOTICE; } >"$documents/copyright"
}

# The systemd units, the init scripts, and the files with their options.
stage_services() {
  local path
  install -D -m 644 -t "$root$systemddir" packaging/*.service
  # systemd creates these directories in /var, and the daemon would prefer them to its own.
  [ "$localstatedir" = /var ] || sed -Ei '/^(State|Logs)Directory=corosync$/d' "$root$systemddir"/*.service
  for path in packaging/*.default; do
    install -D -m 644 "$path" "$root$initconfigdir/$(basename "$path" .default)"
  done
  # corosync-notifyd has two files of options, unless both would have the same path.
  if [ "$initconfigdir" = "$sysconfdir/sysconfig" ]; then
    sed -i '\|/etc/sysconfig/|d' "$root$systemddir/corosync-notifyd.service" "$root$initconfigdir/corosync-notifyd"
    sed -i '\|^\.It Pa /etc/sysconfig/|,+1d' "$root$mandir/man8/corosync-notifyd.8"
  fi
  if [ -z "$initddir" ]; then
    sed -i 's|, and by /etc/init.d/corosync||; /^# yes: the init script/,/^$/d' "$root$initconfigdir/corosync"
  else
    for path in packaging/*.init; do install -D -m 755 "$path" "$root$initddir/$(basename "$path" .init)"; done
    [ "$sbindir" = /usr/sbin ] || sed -i "s|^PATH=|&$sbindir:|" "$root$initddir"/corosync{,-notifyd}
  fi
}

# Replaces the default paths in the staged programs, units, scripts, examples and manual pages with the chosen ones.
# The programs have them as constants, because the code that reads the configuration does no I/O of its own.
relocate() {
  local i file patterns=() marks='' paths=''
  local pairs=(
    /usr/bin/node "$interpreter"
    /usr/bin/corosync "$bindir/corosync"
    /usr/sbin/corosync "$sbindir/corosync"
    "/usr/lib/$name" "$programdir"
    "/usr/share/doc/$name" "$docdir"
    /etc/corosync "$sysconfdir/corosync"
    /etc/ais "$sysconfdir/ais"
    /etc/default/corosync "$initconfigdir/corosync"
    /etc/sysconfig/corosync "$sysconfdir/sysconfig/corosync"
    /etc/init.d/corosync "${initddir:-/etc/init.d}/corosync"
    /lib/systemd/system/corosync "$systemddir/corosync"
    /var/lib/corosync "$localstatedir/lib/corosync"
    /var/log/corosync "$localstatedir/log/corosync"
    # systemd creates this directory, for the user of that unit.
    /var/lib/corosync-node /var/lib/corosync-node
  )
  # In two steps, because a chosen path may contain a default one. Later pairs take precedence.
  for ((i = 0; i < ${#pairs[@]}; i += 2)); do
    marks="s|${pairs[i]}|\\x01$i\\x01|g;$marks"
    paths+="s|\\x01$i\\x01|${pairs[i + 1]}|g;"
    [ "${pairs[i]}" = "${pairs[i + 1]}" ] || patterns+=(-e "${pairs[i]}")
  done
  [ ${#patterns[@]} -gt 0 ] || return 0
  while IFS= read -r -d '' file; do
    LC_ALL=C sed -i "$marks$paths" "$file"
    [[ $file = */dist/exports/*.cjs ]] || continue
    # A chunk ends with the hash of its text, which binds the code cache to it (scripts/bundle.mjs).
    sed -i "\$s|^//[0-9a-f]\{16\}\$|//$(head -c -18 "$file" | sha256sum | cut -c1-16)|" "$file"
  done < <(LC_ALL=C grep -rlIZF --exclude={'*.md','*.pc',copyright} "${patterns[@]}" "$root")
}

# The last step of staging, once for each tree. The modes must not depend on the umask of the checkout.
finish_tree() {
  relocate
  find "$root$mandir" -type f -name '*.[1-8]' -exec gzip -9n {} +
  chmod -R u=rwX,go=rX "$root"
}

# stage_files DEPENDENCIES: all but the C libraries. DEPENDENCIES has package-lock.json and node_modules.
stage_files() {
  stage_program
  stage_commands
  stage_system_files
  stage_documents
  stage_dependencies "$1"
  stage_services
}

# stage_libraries MAKE_ARGUMENT...: compiles the C libraries, and stages them with their headers and manual pages.
stage_libraries() {
  make -s -C c "$@" install DESTDIR="$(realpath -m --relative-to=c "$root")" \
    PREFIX="$prefix" LIBDIR="$libdir" INCLUDEDIR="$includedir" MANDIR="$mandir"
}

# This link enables the server, which the C libraries need, for systemd and for the init script.
enable_coordination_server() {
  mkdir -p "$root$systemddir/corosync.service.wants"
  ln -s ../corosync-services.service "$root$systemddir/corosync.service.wants/"
}
