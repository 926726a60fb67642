# The C libraries (docs/reference/c-libraries.md). Needs GNU make.
#
#   make [BUILD=dir] [CC=]                        builds them in BUILD/lib
#   make install [DESTDIR=] [PREFIX=] [LIBDIR=]   installs them, with headers, pkg-config files and manual pages
#
# RUN_PATH=yes or no decides whether the pkg-config files of the SA Forum libraries set a run path.
# The targets sa and install-sa select the SA Forum libraries and EVS, which call the coordination server. The targets
# ipc and install-ipc select the libraries on the daemon's stream socket.

BUILD ?= build
PREFIX ?= /usr/local
LIBDIR ?= $(PREFIX)/lib
INCLUDEDIR ?= $(PREFIX)/include
MANDIR ?= $(PREFIX)/share/man
CFLAGS ?= -O2 -g
WARNINGS ?= -Wall -Wextra -Werror
COMMA := ,
TARGET := $(shell $(CC) $(CFLAGS) -dumpmachine)

# The distribution's packages have libraries and headers with the names of ours, which therefore get their own folders.
PRIVATE := corosync-ts
IPC_LIBRARIES := cpg quorum votequorum confdb sam cfg
IPC_HEADERS := $(wildcard include/$(PRIVATE)/corosync/*.h)
IPC_COMMON := $(patsubst %,$(BUILD)/src/%.o,system ipc/client ipc/events ipc/handshake ipc/requests)
uses_sam := quorum
# The folder of the libraries that have the distribution's names too, for bindings that look functions up by name.
STANDARD := $(PRIVATE)/standard

HEADERS := $(wildcard include/corosync/*.h)
COMMON := $(patsubst %,$(BUILD)/src/%.o,system wakeup message pushed call transport connection lease fencing service)
objects = $(patsubst %.c,$(BUILD)/%.o,$(wildcard $(1:%=src/%.c) $(1:%=src/%-*.c) $(1:%=generated/%.c)))

# The symbol versions of openais 1.1 and corosync 1.4. Programs that were linked against those require them.
symbols_clm := OPENAIS_CLM_B.01.01 { global: saClm*; local: *; };
symbols_ckpt := OPENAIS_CKPT_B.01.01 { global: saCkpt*; local: *; };
symbols_evt := OPENAIS_EVT_B.01.01 { global: saEvt*; local: *; };
symbols_msg := OPENAIS_MSG_B.01.01 { global: saMsg*; local: *; };
symbols_lck := OPENAIS_LCK_B.01.01 { global: saLck*; local: *; };
symbols_tmr := OPENAIS_TMR_A.01.01 { global: saTmr*; local: *; };
symbols_amf := OPENAIS_AMF_B.01.01 { global: saAmf*; local: *; };
symbols_evs := COROSYNC_EVS_2.0 { global: evs_*; local: *; };
# Later functions have their own versions, so that a program that needs them does not start with an older library.
symbols_ckpt += OPENAIS_CKPT_B.02.02 { global: saCkptSectionIdFree; saCkptIOVectorElementDataFree; };
symbols_evt += OPENAIS_EVT_B.03.01 { global: saEvtEventPatternFree; saEvtLimitGet; };
symbols_amf += OPENAIS_AMF_A.01.01 { global: sa_amf_a01_*; };

# Arguments of soname and file_name: the name and the major version. Of link_flags: the soname and the file of exports.
# dlclose must not unmap the reader thread or the fork handlers. macOS never unloads code with thread-local variables.
ifneq ($(findstring darwin,$(TARGET))$(findstring macos,$(TARGET)),)
SUFFIX := dylib
soname = lib$1.$2.dylib
file_name = lib$1.$2.0.0.dylib
exports = printf '%s\n' $(patsubst %;,'_%',$(filter-out *; };,$(filter %;,$1)))
# The linker of zig, which calls the target macos, takes no list. Mach-O binds each symbol to its library anyway.
link_flags = -dynamiclib -Wl,-install_name,@rpath/$1 $(if $(findstring darwin,$(TARGET)),-exported_symbols_list $2)
SA_RUN_PATH := -Wl,-rpath,$${libdir}
STANDARD_RUN_PATH := -Wl,-rpath,@loader_path/..
else
SUFFIX := so
soname = lib$1.so.$2
file_name = lib$1.so.$2.0.0
exports = echo '$1'
link_flags = -shared -Wl,-z,nodelete,-soname,$1,--version-script,$2
# Programs get a run path unless the dynamic linker searches LIBDIR, because the availability manager passes no
# LD_LIBRARY_PATH to its components. A package may be for another system, which searches its standard folders.
IS_PACKAGE = $(and $(DESTDIR),$(filter /lib /lib64 /usr/lib /usr/lib64 /usr/lib/$(TARGET),$(LIBDIR:%/=%)))
RUN_PATH = $(if $(IS_PACKAGE),no,$(shell sh linker-searches.sh '$(LIBDIR)' && echo no || echo yes))
SA_RUN_PATH = $(if $(filter no,$(RUN_PATH)),,-Wl$(COMMA)-rpath$(COMMA)$${libdir})
STANDARD_RUN_PATH := -Wl,-z,origin,-rpath,'$$ORIGIN/..'
endif
LDLIBS += $(if $(findstring linux,$(TARGET)),-ldl)

.PHONY: all sa ipc standard install install-sa install-ipc clean
.DELETE_ON_ERROR:
all: sa ipc
ipc: standard
install: install-sa install-ipc

COMPILE = $(CC) -std=gnu11 -D_GNU_SOURCE -fPIC -pthread -Iinclude -Iinclude/$(PRIVATE) -Isrc -Igenerated \
	$(WARNINGS) $(CPPFLAGS) $(CFLAGS) -c -o $@

$(BUILD)/%.o: %.c $(HEADERS) $(IPC_HEADERS) $(wildcard src/*.h src/ipc/*.h generated/*.h)
	@mkdir -p $(@D)
	$(COMPILE) $<

$(BUILD)/standard/%.o: include/$(PRIVATE)/corosync/%.h standard-names.awk $(IPC_HEADERS)
	@mkdir -p $(@D)
	awk -f standard-names.awk $< > $(@:.o=.c)
	$(COMPILE) $(@:.o=.c)

# Arguments: sa, ipc or standard; the folder; the name; the major version; the names for -l; the objects; the exported
# symbols; more flags for the linker.
define shared_object
$1: $2/$(call file_name,$3,$4)
FILES_$1 += $2/$(call file_name,$3,$4)
LINKS_$1 += $(addprefix $2/,$(call soname,$3,$4) $(5:%=lib%.$(SUFFIX)))
$2/$(call file_name,$3,$4): $6
	@mkdir -p $$(@D)
	@$(call exports,$7) > $(BUILD)/lib$3.map
	$$(CC) -pthread $$(CFLAGS) $$(LDFLAGS) $(call link_flags,$(call soname,$3,$4),$(BUILD)/lib$3.map) \
		$8 -o $$@ $$^ $$(LDLIBS)
	@for link in $(call soname,$3,$4) $(5:%=lib%.$(SUFFIX)); do ln -sf $$(@F) $$(@D)/$$$$link; done
endef

# Arguments: the names for -l, of which the first is in the soname; the major version; the services; the release whose
# interface the library has, for pkg-config.
define library
PKGCONFIG += $(1:%=%:$4)
$(call shared_object,sa,$(BUILD)/lib,$(firstword $1),$2,$1,$(call objects,$3) $(COMMON),\
	$(foreach service,$3,$(symbols_$(service))))
endef

$(eval $(call library,SaClm saClm,3,clm,1.1.4))
$(eval $(call library,SaCkpt saCkpt,3,ckpt,1.1.4))
$(eval $(call library,SaEvt saEvt,3,evt,1.1.4))
$(eval $(call library,SaMsg saMsg,4,msg,1.1.4))
$(eval $(call library,SaLck saLck,3,lck,1.1.4))
$(eval $(call library,SaTmr saTmr,3,tmr,1.1.4))
$(eval $(call library,SaAmf saAmf,3,amf,1.1.4))
$(eval $(call library,ais,3,clm ckpt evt msg lck tmr amf,1.1.4))
$(eval $(call library,evs,4,evs,1.4.10))

# The headers rename the functions. Symbol versions would not keep ours apart in a process that also loads the
# distribution's libraries, because some of their symbols have none.
$(foreach name,$(IPC_LIBRARIES),$(eval $(call shared_object,ipc,$(BUILD)/lib/$(PRIVATE),$(PRIVATE)-$(name),1,\
	$(name) $(PRIVATE)-$(name),$(call objects,$(addprefix ipc/,$(name) $(uses_$(name)))) $(IPC_COMMON),\
	COROSYNC_TS_1 { global: corosync_ts_$(name)_*; local: *; };)))

# Arguments: the name; the major and the symbol version of the C corosync whose interface ours has; the functions.
# votequorum has no name without a version, because a binding for corosync 2 or 3 would misread its structures.
standard_library = $(call shared_object,standard,$(BUILD)/lib/$(STANDARD),$1,$2,$(filter-out votequorum,$1),\
	$(BUILD)/standard/$1.o $(BUILD)/lib/$(PRIVATE)/$(call file_name,$(PRIVATE)-$1,1),\
	$3 { global: $4; local: *; };,$$(STANDARD_RUN_PATH))

$(eval $(call standard_library,cpg,4,COROSYNC_CPG_1.0,cpg_*))
$(eval $(call standard_library,quorum,4,COROSYNC_QUORUM_1.0,quorum_*))
$(eval $(call standard_library,votequorum,4,COROSYNC_VOTEQUORUM_1.0,votequorum_*))
$(eval $(call standard_library,confdb,4,COROSYNC_CONFDB_1.0,confdb_*))
$(eval $(call standard_library,sam,4,COROSYNC_SAM_1.0,sam_*))
$(eval $(call standard_library,cfg,7,COROSYNC_CFG_0.82,corosync_cfg_*))
$(eval $(call shared_object,standard,$(BUILD)/lib/$(STANDARD),corosync_common,4,corosync_common,\
	$(BUILD)/src/ipc/error-codes.o,{ global: cs_strerror; qb_to_cs_error; hdb_error_to_cs; local: *; };))

FILL_IN = sed -e 's|@PREFIX@|$(PREFIX)|; s|@LIBDIR@|$(LIBDIR)|; s|@INCLUDEDIR@|$(INCLUDEDIR)|'

install-sa: sa
	install -d "$(DESTDIR)$(LIBDIR)/pkgconfig" "$(DESTDIR)$(INCLUDEDIR)/corosync" "$(DESTDIR)$(INCLUDEDIR)/openais"
	install -m 755 $(FILES_sa) "$(DESTDIR)$(LIBDIR)"
	cp -RPf $(LINKS_sa) "$(DESTDIR)$(LIBDIR)"
	install -m 644 $(HEADERS) "$(DESTDIR)$(INCLUDEDIR)/corosync"
	ln -sf $(HEADERS:include/%=../%) "$(DESTDIR)$(INCLUDEDIR)/openais"
	umask 022; for each in $(PKGCONFIG); do \
		$(FILL_IN) -e "s|@NAME@|$${each%:*}|; s|@VERSION@|$${each#*:}|" -e 's|@RUN_PATH@|$(SA_RUN_PATH)|; s| $$||' \
		    library.pc.in > "$(DESTDIR)$(LIBDIR)/pkgconfig/lib$${each%:*}.pc" || exit; \
	done

install-ipc: ipc
	install -d "$(DESTDIR)$(LIBDIR)/pkgconfig" "$(DESTDIR)$(LIBDIR)/$(PRIVATE)" "$(DESTDIR)$(LIBDIR)/$(STANDARD)"
	install -d "$(DESTDIR)$(INCLUDEDIR)/$(PRIVATE)/corosync"
	install -m 755 $(FILES_ipc) "$(DESTDIR)$(LIBDIR)/$(PRIVATE)"
	cp -RPf $(LINKS_ipc) "$(DESTDIR)$(LIBDIR)/$(PRIVATE)"
	install -m 755 $(FILES_standard) "$(DESTDIR)$(LIBDIR)/$(STANDARD)"
	cp -RPf $(LINKS_standard) "$(DESTDIR)$(LIBDIR)/$(STANDARD)"
	install -m 644 $(IPC_HEADERS) "$(DESTDIR)$(INCLUDEDIR)/$(PRIVATE)/corosync"
	install -d "$(DESTDIR)$(MANDIR)/man3"
	install -m 644 $(IPC_LIBRARIES:%=../man/$(PRIVATE)-%.3) "$(DESTDIR)$(MANDIR)/man3"
	umask 022; for name in $(IPC_LIBRARIES); do \
		case $$name in cfg) version=3.1.10;; *) version=1.4.10;; esac; \
		$(FILL_IN) -e "s|@NAME@|$$name|; s|@VERSION@|$$version|" \
		    ipc-library.pc.in > "$(DESTDIR)$(LIBDIR)/pkgconfig/$(PRIVATE)-$$name.pc" || exit; \
	done

clean:
	rm -f $(BUILD)/src/*.o $(BUILD)/src/ipc/*.o $(BUILD)/generated/*.o $(BUILD)/standard/*.[co] $(BUILD)/lib*.map
	rm -f $(FILES_sa) $(LINKS_sa) $(FILES_ipc) $(LINKS_ipc) $(FILES_standard) $(LINKS_standard)
