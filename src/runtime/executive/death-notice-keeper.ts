// Stores this node's death notice where it outlives the process. That is a companion process, or a file for systemd's
// ExecStopPost, because systemd kills all processes of a unit. In: the prepared notice. Runs on the main thread.
//
// The companion is a shell, which takes about 100 kB. When its input closes, it replaces itself with the sender
// (cli/death-notice.ts). The closed pipe proves nothing: the sender asks the kernel whether the process has exited.

import { type ChildProcess, spawn } from 'node:child_process'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { LogSink } from '../../base/log-types.js'
import { inheritedNodeFlags } from '../../base/sys/jit.js'
import { hasPackageFile, packageFile } from '../../base/sys/package-files.js'
import { isShortage } from '../../base/sys/shortage.js'
import { isLinkLocal, parseIp, sameIp } from '../../engine/config/ip.js'
import { knownAddresses } from '../net/host-addresses.js'
import type { NoticeRoute, PreparedNotice } from './death-notice.js'

/**
 * The companion's shell script. It uses the last complete input line as the notice, and an empty line cancels it. Paths
 * and the secret are in the environment, which other users cannot read and `pkill -f corosync` does not match.
 */
const COMPANION =
  'while read -r line; do NOTICE=$line; done; [ -n "$NOTICE" ] && export NOTICE && exec "$NODE" $FLAGS "$SENDER"'
/** Deno grants a script only the permissions that its command line names. */
const DENO_FLAGS = 'run --no-config --allow-read --allow-env --allow-net'
/** A companion that was killed is started again after this time. */
const RESTART_MS = 1000

export class DeathNoticeKeeper {
  readonly #log: LogSink
  readonly #file: string | undefined
  /** The notice as one line of JSON; empty if there is none to send. */
  #text = ''
  #companion: ChildProcess | undefined
  #hasReported = false
  #retry: NodeJS.Timeout | undefined

  /** `file`: where to store the notice, instead of starting a companion. */
  constructor(log: LogSink, file?: string) {
    this.#log = log
    this.#file = file
  }

  /** Replaces the stored notice; undefined withdraws it. Never throws: without a notice, the timeouts apply. */
  keep(notice: PreparedNotice | undefined): void {
    const text = notice === undefined ? '' : JSON.stringify({ ...notice, routes: routesOf(notice) })
    if (text === this.#text) return
    this.#text = text
    this.#store()
  }

  #store(): void {
    try {
      if (this.#file === undefined) this.#tellCompanion()
      else this.#writeFile(this.#file)
    } catch (error) {
      this.#report(error as Error)
    }
  }

  #writeFile(file: string): void {
    const draft = `${file}.new`
    rmSync(this.#text === '' ? file : draft, { force: true })
    if (this.#text === '') return
    writeFileSync(draft, this.#text, { mode: 0o600, flag: 'wx' })
    renameSync(draft, file)
  }

  #tellCompanion(): void {
    if (this.#text === '') {
      this.#companion?.stdin?.end('\n')
      this.#companion = undefined
      return
    }
    this.#companion ??= this.#startCompanion()
    this.#companion.stdin?.write(`${this.#text}\n`)
  }

  #startCompanion(): ChildProcess {
    const program = 'bin/death-notice.cjs'
    if (!hasPackageFile(program)) throw new Error(`${program} is missing, as it is in a bundle`)
    const sender = packageFile(program)
    // A separate session shields the companion from signals sent to the terminal or the process group.
    const companion = spawn('/bin/sh', ['-c', COMPANION, 'death-notice'], {
      cwd: '/',
      detached: true,
      env: {
        NODE: process.execPath,
        NODE_OPTIONS: inheritedNodeFlags().join(' '),
        FLAGS: process.versions.deno === undefined ? '' : DENO_FLAGS,
        SENDER: sender,
        LD_LIBRARY_PATH: process.env.LD_LIBRARY_PATH,
      },
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    const forget = (): boolean => {
      const isCurrent = this.#companion === companion
      if (isCurrent) this.#companion = undefined
      return isCurrent
    }
    companion.on('error', error => {
      if (forget()) this.#report(error)
    })
    companion.on('exit', () => {
      if (forget()) this.#storeLater()
    })
    const input = companion.stdin as Socket | undefined
    // A write fails only if the companion has exited, which is handled above.
    input?.on('error', () => {})
    // Bun's pipes have no `unref`.
    input?.unref?.()
    companion.unref()
    return companion
  }

  #storeLater(): void {
    clearTimeout(this.#retry)
    this.#retry = setTimeout(() => this.#store(), RESTART_MS).unref()
  }

  #report(error: Error): void {
    if (isShortage(error)) this.#storeLater()
    if (this.#hasReported) return
    this.#hasReported = true
    const effect = 'If this process dies, the other nodes wait for the timeouts.'
    this.#log('warning', 'TOTEM', `Cannot prepare the death notice: ${error.message}. ${effect}`)
  }
}

/** The routes as another process of this host can use them. */
export function routesOf(notice: PreparedNotice | undefined): readonly NoticeRoute[] {
  return notice?.routes.map(route => ({ ...route, from: withZone(route.from) })) ?? []
}

/** A link-local address needs the name of its interface. */
function withZone(address: string): string {
  const parsed = parseIp(address)
  if (parsed === undefined || !isLinkLocal(parsed.bytes)) return address
  const own = knownAddresses().find(candidate => sameIp(candidate.address, parsed.bytes))
  return own === undefined ? address : `${address}%${own.name}`
}
