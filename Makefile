# Installation from source (docs/how-to/install.md). Run ./configure first. Needs GNU make.
#
#   make                        builds everything, in dist/ and build/
#   make install [DESTDIR=]     builds if a source has changed, and installs
#   make uninstall [DESTDIR=]   removes the installed files, except the configuration and state
#   make clean                  removes what was built in build/; distclean also removes the settings of ./configure

# The directories are written into the programs, so they cannot change after the build.
SETTINGS := prefix PREFIX exec_prefix bindir sbindir libdir LIBDIR includedir datadir datarootdir mandir docdir \
	sysconfdir localstatedir NODE CC CFLAGS CPPFLAGS LDFLAGS
$(foreach name,$(SETTINGS),$(if $(findstring command line,$(origin $(name))),\
	$(error $(name) cannot be set here; see ./configure --help)))

.PHONY: all install uninstall clean distclean
.NOTPARALLEL:

all install uninstall:
	@scripts/package-source.sh $@

clean:
	rm -rf build/c build/dependencies build/root build/staged

distclean:
	rm -rf build
