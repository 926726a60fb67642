// Real openais on the hosts of a testbed. As for legacy-peers.ts, a variable names each installed tree. The tree of 1.1
// also contains its corosync 1.4. In: a host with a configuration file. Out: its daemon, and compiled clients.

import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Host, interopSkip } from './testbed.js'

/** Also listed in scripts/test.mjs. */
const VARIABLES = { '0.80': 'OPENAIS_LEGACY_080', '1.1': 'OPENAIS_LEGACY_11' } as const
const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const SERVICES = ['clm', 'evt', 'ckpt', 'msg', 'lck'].map(name => `service {\n  name: openais_${name}\n  ver: 0\n}\n`)

export type OpenaisVersion = keyof typeof VARIABLES

export function openaisSkip(version: OpenaisVersion): string | false {
  return process.env[VARIABLES[version]] === undefined ? `${VARIABLES[version]} is not set` : interopSkip()
}

export function startOpenais(host: Host, version: OpenaisVersion): void {
  const tree = process.env[VARIABLES[version]]
  const file = join(host.directory, 'openais.conf')
  const more = version === '0.80' ? 'aisexec {\n  user: root\n  group: root\n}\n' : SERVICES.join('')
  writeFileSync(file, readFileSync(host.configFile, 'utf8') + more)
  // Version 0.80 has no option against realtime scheduling.
  const command =
    version === '0.80'
      ? [`OPENAIS_MAIN_CONFIG_FILE=${file}`, 'setpriv', '--bounding-set=-sys_nice', `${tree}/sbin/aisexec`, '-f']
      : [`COROSYNC_MAIN_CONFIG_FILE=${file}`, `${tree}/sbin/corosync`, '-f', '-p']
  host.daemon = host.spawn('env', [`LD_LIBRARY_PATH=${tree}/lib`, 'OPENAIS_RUN_DIR=/var/lib/corosync', ...command])
}

/** `source` is relative to the repository. */
export function compileForOpenais(
  version: OpenaisVersion,
  source: string,
  program: string,
  libraries: readonly string[],
): void {
  const tree = process.env[VARIABLES[version]]
  const paths = [`-I${tree}/include`, `-I${tree}/include/openais`, `-L${tree}/lib`]
  const linker = `-Wl,--disable-new-dtags,-rpath,${tree}/lib`
  execFileSync(
    'cc',
    ['-w', '-pthread', `-DOPENAIS_${version.replace('.', '')}`, ...paths, linker, '-o', program, source, ...libraries],
    { cwd: ROOT },
  )
}
