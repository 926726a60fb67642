# The C libraries of the SA Forum services and of EVS (docs/reference/c-libraries.md).
#
#   make [BUILD=dir]                              builds them in BUILD/lib
#   make install [DESTDIR=] [PREFIX=] [LIBDIR=]   installs them, with headers and pkg-config files

BUILD ?= build
PREFIX ?= /usr/local
LIBDIR ?= $(PREFIX)/lib
INCLUDEDIR ?= $(PREFIX)/include
CFLAGS ?= -O2 -g
WARNINGS ?= -Wall -Wextra -Werror

HEADERS := $(wildcard include/corosync/*.h)
COMMON := $(patsubst %,$(BUILD)/src/%.o,message pushed call transport connection lease fencing service)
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

.PHONY: all install clean
.DELETE_ON_ERROR:
all:

$(BUILD)/%.o: %.c $(HEADERS) $(wildcard src/*.h generated/*.h)
	@mkdir -p $(@D)
	$(CC) -std=gnu11 -D_GNU_SOURCE -fPIC -pthread -Iinclude -Isrc -Igenerated $(WARNINGS) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

# Arguments: the names for -l, of which the first is in the soname; the major version; the services; the release whose
# interface the library has, for pkg-config. With nodelete, dlclose does not unmap the code of the reader thread.
define library
$(eval soname := lib$(firstword $1).so.$2)
PKGCONFIG += $(1:%=%:$4)
all: $(BUILD)/lib/$(soname).0.0
$(BUILD)/lib/$(soname).0.0: $(call objects,$3) $(COMMON)
	@mkdir -p $$(@D)
	@echo '$(foreach service,$3,$(symbols_$(service)))' > $(BUILD)/$(soname).map
	$$(CC) -shared -pthread $$(CFLAGS) $$(LDFLAGS) -Wl,-z,nodelete,-soname,$(soname),--version-script,$(BUILD)/$(soname).map -o $$@ $$^ -ldl
	@for link in $(soname) $(1:%=lib%.so); do ln -sf $$(@F) $$(@D)/$$$$link; done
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

install: all
	install -d "$(DESTDIR)$(LIBDIR)/pkgconfig" "$(DESTDIR)$(INCLUDEDIR)/corosync" "$(DESTDIR)$(INCLUDEDIR)/openais"
	install -m 755 $(BUILD)/lib/*.so.?.0.0 "$(DESTDIR)$(LIBDIR)"
	cp -Pf $(BUILD)/lib/*.so $(BUILD)/lib/*.so.? "$(DESTDIR)$(LIBDIR)"
	install -m 644 $(HEADERS) "$(DESTDIR)$(INCLUDEDIR)/corosync"
	ln -sf $(HEADERS:include/%=../%) "$(DESTDIR)$(INCLUDEDIR)/openais"
	umask 022; for each in $(PKGCONFIG); do \
		sed -e "s|@NAME@|$${each%:*}|; s|@VERSION@|$${each#*:}|" \
		    -e 's|@PREFIX@|$(PREFIX)|; s|@LIBDIR@|$(LIBDIR)|; s|@INCLUDEDIR@|$(INCLUDEDIR)|' \
		    library.pc.in > "$(DESTDIR)$(LIBDIR)/pkgconfig/lib$${each%:*}.pc" || exit; \
	done

clean:
	rm -f $(BUILD)/src/*.o $(BUILD)/generated/*.o $(BUILD)/lib*.map $(BUILD)/lib/lib*.so*
