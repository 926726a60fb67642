// Debian's PostgreSQL for the hosts of a testbed: where its programs are, and how to create a small database.

import { readdirSync } from 'node:fs'

const VERSIONS = '/usr/lib/postgresql'
export const AS_POSTGRES = 'setpriv --reuid postgres --regid postgres --init-groups'

export function postgresBin(): string {
  return `${VERSIONS}/${readdirSync(VERSIONS).at(-1)}/bin`
}

/** Shell commands that create the data directory `data` in that directory. */
export function createDatabase(directory: string): string {
  return `chown postgres ${directory}
${AS_POSTGRES} ${postgresBin()}/initdb --no-sync --no-locale --wal-segsize=1 -A trust ${directory}/data
printf '%s\\n' "unix_socket_directories = ''" 'shared_buffers = 2MB' 'fsync = off' >>${directory}/data/postgresql.conf`
}
