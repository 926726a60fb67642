// Our daemon alone on knet over this machine's loopback, with a file that a test rewrites, and an openssl.cnf of its
// own. For tests of reloads and of the host's limits; they run as an ordinary user, too.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../processes/child.js'
import { freePort } from '../processes/free-port.js'
import { READY } from './single-daemon.js'

/** Only a failing test waits this long. */
export const WAIT_MS = 60_000

/** Further lines of these sections. */
export interface Lines {
  readonly totem?: string
  readonly link?: string
  readonly node?: string
  readonly logging?: string
}

/**
 * An openssl.cnf that allows only the algorithms with this property, and random numbers. `section`: `openssl_conf` for
 * C programs, `nodejs_conf` for Node.js.
 */
export function opensslPolicy(section: string, property: string, random = 'provider=default'): string {
  const name = property.split('=')[0]
  return `${section} = policy
[policy]
alg_section = algorithms
random = random
[algorithms]
default_properties = ${property}
[random]
properties = ${name === 'provider' ? random : `-${name},${random}`}
`
}

export async function knetDaemon(t: TestContext, opensslConf = '', env: NodeJS.ProcessEnv = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-knet-'))
  const file = join(folder, 'corosync.conf')
  const port = await freePort()
  const children: Child[] = []
  t.after(async () => {
    await Promise.all(children.map(child => child.stop()))
    rmSync(folder, { recursive: true })
  })
  writeFileSync(join(folder, 'key'), randomBytes(128), { mode: 0o600 })
  writeFileSync(join(folder, 'openssl.cnf'), opensslConf)
  const write = ({ totem = '', link = '', node = '', logging = '' }: Lines): void =>
    writeFileSync(
      file,
      `totem {\nversion: 2\nsecauth: off\nkeyfile: ${folder}/key\n${totem}\n` +
        `interface {\nlinknumber: 0\nmcastport: ${port}\n${link}\n}\n}\n` +
        `nodelist {\nnode {\nnodeid: 1\nname: one\nring0_addr: 127.0.0.1\n${node}\n}\n}\n` +
        `uidgid {\nuid: ${process.getuid?.()}\n}\nsystem {\nstate_dir: ${folder}\nsched_rr: no\n}\n` +
        `logging {\nto_syslog: no\n${logging}\n}\n`,
    )
  const run = (program: string, ...args: string[]): Child => {
    const path = fileURLToPath(new URL(`../../../../bin/${program}`, import.meta.url))
    const own = { COROSYNC_IPC_PREFIX: basename(folder), OPENSSL_CONF: join(folder, 'openssl.cnf') }
    const child = new Child(process.execPath, [path, ...args], { env: { PATH: process.env.PATH, ...own, ...env } })
    children.push(child)
    return child
  }
  const tool = async (program: string, ...args: string[]) => {
    const child = run(program, ...args)
    return { code: (await child.ended).code, output: child.stdout + child.stderr }
  }
  const launch = (lines: Lines): Child => {
    write(lines)
    return run('corosync', '-f', '-c', file, '-l', join(folder, 'pid'))
  }
  return {
    folder,
    file,
    write,
    tool,
    launch,
    /** Launches the daemon, and waits until it serves. */
    async start(lines: Lines): Promise<Child> {
      const daemon = launch(lines)
      await daemon.until(READY, WAIT_MS)
      return daemon
    },
    reload(lines: Lines) {
      write(lines)
      return tool('corosync-cfgtool', '-R')
    },
  }
}
