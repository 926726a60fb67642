#!/bin/sh
# Prints pages while it holds the lock 'printer'. It continues where printer.py or printer.ts stopped.
set -eu

# The script runs itself again under the lock.
[ "${1-}" = locked ] || exec corosync-services lock printer -- sh "$0" locked

# Status 2 means that the key does not exist yet.
page=$(corosync-services get printer page) || [ $? -eq 2 ]
while :; do
	page=$((${page:-0} + 1))
	corosync-services set --json printer page "$page"
	echo "shell: page $page, fencing token $COROSYNC_FENCING_TOKEN"
	sleep 1
done
