#!/bin/sh
# Exits with 0 if the dynamic linker of this system searches a directory, so that programs need no run path for it.
# usage: sh linker-searches.sh DIRECTORY
directories=$(PATH=$PATH:/sbin:/usr/sbin ldconfig -NXv 2>/dev/null | sed -n 's|^\(/[^:]*\):.*|\1|p')
# Only the ldconfig of glibc lists them. Every other linker searches at least these.
for directory in ${directories:-/lib /usr/lib}; do
  # shellcheck disable=SC3013 # The shells of Linux and BSD have -ef.
  [ ! "$directory" -ef "$1" ] || exit 0
done
exit 1
