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

# True if the file is the one-node example, apart from comments.
is_example_configuration() {
	[ -f "$CONFIGURATION" ] && [ "$(grep -v '^#' "$CONFIGURATION" | md5sum)" = '@EXAMPLE_SUM@' ]
}
