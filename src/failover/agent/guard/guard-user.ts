// Runs a command as another user, with that user's groups. In: a command. Out: one that switches the user, and then
// replaces itself with the original. The child looks the user up, because a directory service may hang.

import type { GuardedCommand } from './guard-messages.js'

/** A failure ends with a signal, because any exit code of a monitor could mean "stopped". */
const SWITCH_USER = `
fail() { echo "cannot run as user $0: $1" >&2; kill -KILL $$; }
_entry=$(/usr/bin/getent passwd -- "$0") || fail "this host has no such user"
_rest=\${_entry#*:*:}; _uid=\${_rest%%:*}
_rest=\${_rest#*:}; _gid=\${_rest%%:*}
_rest=\${_rest#*:*:}
export USER="\${USER-\${_entry%%:*}}" LOGNAME="\${LOGNAME-\${_entry%%:*}}" HOME="\${HOME-\${_rest%%:*}}"
[ "$_uid" != "$(/usr/bin/id -u)" ] || exec "$@"
_switch="/usr/bin/setpriv --reuid=$_uid --regid=$_gid --init-groups --"
$_switch /bin/true || fail "that needs root, and setpriv of util-linux"
exec $_switch "$@"`

/** Variables that are set after the switch: they load code, or a shell drops them because of their names. */
const LATE_VARIABLE = /^(LD_|GCONV_PATH$|\d)|\W/

export function asItsUser(command: GuardedCommand): GuardedCommand {
  if (command.user === undefined) return command
  const variables = Object.entries(command.environment)
  const late = variables.filter(([name]) => LATE_VARIABLE.test(name))
  // Any user can read arguments, so the values pass under other names, which `env -S` expands.
  const aliases = late.map((pair, i): [string, string] => [`COROSYNC_VARIABLE_${i}`, pair.join('=')])
  const settings = [...aliases.map(([alias]) => `-u ${alias}`), '--', ...aliases.map(([alias]) => `\${${alias}}`)]
  const prefix = late.length > 0 ? ['/usr/bin/env', '-S', settings.join(' ')] : []
  const words = [...prefix, command.path, ...command.arguments]
  return {
    ...command,
    path: '/bin/sh',
    arguments: ['-c', SWITCH_USER, command.user, ...words],
    environment: Object.fromEntries([...variables.filter(([name]) => !LATE_VARIABLE.test(name)), ...aliases]),
  }
}
