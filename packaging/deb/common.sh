# Shared by the maintainer scripts; scripts/package-deb.sh inserts it into each.
#
# corosync.conf belongs to the cluster, not to this package: on Proxmox VE, pmxcfs writes it. dpkg deletes a conffile when the package that
# listed it is purged, and two packages have listed this one: Debian's corosync, and earlier versions of corosync-ts. A diversion without
# renaming makes dpkg look for the file under another name. dpkg then drops it from their lists, while the file never leaves its place.
CONFIGURATION=/etc/corosync/corosync.conf
# The diversion's owner must differ from this package's name, because a diversion does not apply to its owner.
DIVERSION_OWNER=corosync-ts-configuration

divert_configuration() {
	dpkg-divert --quiet --package "$DIVERSION_OWNER" --no-rename --divert "$CONFIGURATION.unmanaged" "$1" "$CONFIGURATION"
}

# An administrator's own diversion has the same effect, and is kept.
protect_configuration() {
	[ -n "$(dpkg-divert --listpackage "$CONFIGURATION")" ] || divert_configuration --add
}

unprotect_configuration() {
	[ "$(dpkg-divert --listpackage "$CONFIGURATION")" != "$DIVERSION_OWNER" ] || divert_configuration --remove
}

# When Debian's replaced packages are purged, their postrm deletes /var/lib/corosync with all maps and queues, deletes the logs, and
# disables the units. All of these now belong to this package. dpkg cannot divert a maintainer script, and moving the state would hide
# it from earlier versions. So one line is added to those scripts. It has no effect once this package is purged, and dpkg replaces the
# scripts if their packages are installed again.
PURGE_GUARD='[ "$1" != purge ] || case $(dpkg-query -W -f '\''${db:Status-Status}'\'' corosync-ts 2>/dev/null) in "" | not-installed) ;; *) exit 0 ;; esac # Added by corosync-ts, which now owns the state, logs and units.'

protect_state() {
	for package in corosync corosync-notifyd; do
		postrm=$(dpkg-query --control-path "$package" postrm 2>/dev/null) && [ -f "$postrm" ] || continue
		if ! head -n 1 "$postrm" | grep -Eq '^#!.*[/ ](ba|da)?sh( |$)'; then
			echo "warning: $postrm is not a shell script; purging $package may delete /var/lib/corosync." >&2
		elif ! grep -qxF "$PURGE_GUARD" "$postrm"; then
			sed -i "1a $PURGE_GUARD" "$postrm"
			sync "$postrm"
		fi
	done
}

# True if the file is the one-node example, apart from comments.
is_example_configuration() {
	[ -f "$CONFIGURATION" ] && [ "$(grep -v '^#' "$CONFIGURATION" | md5sum)" = '@EXAMPLE_SUM@' ]
}
