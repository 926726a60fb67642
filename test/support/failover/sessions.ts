// The session servers of docs/how-to/stateful-failover.md as a workload, with the files and commands of that page. Its
// clients run during each fault, and report their gaps and losses.

import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { THIS_BUILD } from '../releases/release.js'
import { CLibraries } from '../saforum/c-programs.js'
import { type HostProcess, until } from '../testbed/testbed.js'
import { exampleOf } from '../tools/page-examples.js'
import { ADDRESS, CLIENT, type RedisSite, type Workload } from './redis-site.js'

const PAGE = 'docs/how-to/stateful-failover.md'
const PORT = 7000
const WAIT_MS = 60_000
/** With several clients, a fault more often finds a write in flight. */
const CLIENTS = 4
const SUMMARY = /^(\d+) steps acknowledged, (\d+) lost, (\d+) wrong totals; longest gap (\d+) ms$/m

export type SessionLanguage = 'TypeScript' | 'C'

export interface ClientReport {
  readonly steps: number
  readonly longestGapMs: number
  /** The lost steps and the wrong totals. */
  readonly errors: number
  readonly output: string
}

/** The testbed has other addresses than the page. */
export function guideExample(name: string): string {
  return exampleOf(PAGE, name).replaceAll('192.0.2.', '10.77.0.')
}

export class Sessions implements Workload {
  readonly page = PAGE
  readonly pattern = "-f '^[^ ]*( [^ ]*)?/[s]ession-server'"
  readonly needsCoordinationServer = true
  readonly #language: SessionLanguage

  constructor(language: SessionLanguage) {
    this.#language = language
  }

  /** Follows steps 1 and 3 of the page. The hosts get this checkout in place of a clone. */
  async install(site: RedisSite): Promise<void> {
    const prefix = join(site.testbed.directory, 'libraries')
    const isC = this.#language === 'C'
    if (isC) await new CLibraries(prefix, ['-O1']).install()
    for (const host of [...site.nodes, CLIENT]) {
      // The checkout or Node.js may itself be in /opt, so its content stays visible.
      const upper = join(site.host(host).directory, 'opt')
      await site.sh(
        host,
        `mkdir ${upper}; mount -t tmpfs opt ${upper}; mkdir ${upper}/new ${upper}/work
mount -t overlay opt -o lowerdir=/opt,upperdir=${upper}/new,workdir=${upper}/work /opt
mkdir -p /opt/corosync-ts; mount --bind ${THIS_BUILD} /opt/corosync-ts`,
      )
      const paths = `export CPATH=${prefix}/include LIBRARY_PATH=${prefix}/lib LD_RUN_PATH=${prefix}/lib`
      if (isC && host !== CLIENT) await site.sh(host, `${paths}\n${guideExample('compile')}`)
    }
    site.writeModel(this.model)
  }

  get model(): string {
    const text = guideExample('service').replace('/usr/bin/node', process.execPath)
    return this.#language === 'C' ? text.replace(/run = .*\n/, guideExample('run-c')) : text
  }

  async request(site: RedisSite): Promise<boolean> {
    return (await stepOf(site, 'probe')) !== undefined
  }

  /** Like `observe`, but rejects if a step was lost or counted twice. */
  async withClients(site: RedisSite, action: () => Promise<unknown>, count = CLIENTS): Promise<ClientReport> {
    const report = await this.observe(site, action, count)
    assert.equal(report.errors, 0, `the clients report:\n${report.output}`)
    return report
  }

  /** Runs `count` clients of the page before, during and after `action`. */
  async observe(site: RedisSite, action: () => Promise<unknown>, count: number): Promise<ClientReport> {
    const command = `PATH=${dirname(process.execPath)}:$PATH; exec ${guideExample('client')}`
    const clients = Array.from({ length: count }, () => site.host(CLIENT).spawn('sh', ['-c', command]))
    try {
      for (const client of clients) await progressOf(site, client)
      await action()
      for (const client of clients) await progressOf(site, client)
    } finally {
      await Promise.all(clients.map(client => client.stop('SIGINT')))
    }
    const summaries = clients.map(({ result, stdout, stderr }) => {
      const [, steps, lost, wrong, gapMs] = SUMMARY.exec(stdout)?.map(Number) ?? assert.fail(stdout + stderr)
      const errors = lost! + wrong!
      assert.equal(result, errors === 0 ? 0 : 1, stdout + stderr)
      return { steps: steps!, errors, gapMs: gapMs! }
    })
    return {
      steps: summaries.reduce((sum, { steps }) => sum + steps, 0),
      errors: summaries.reduce((sum, { errors }) => sum + errors, 0),
      output: clients.map(({ stdout }) => stdout).join(''),
      longestGapMs: Math.max(...summaries.map(({ gapMs }) => gapMs)),
    }
  }
}

/** The last step of a session, or undefined without a reply. Step 0 is never the next one, so it changes nothing. */
async function stepOf(site: RedisSite, session: string): Promise<number | undefined> {
  const script = `exec 3<>/dev/tcp/${ADDRESS}/${PORT}; echo ${session} 0 0 >&3; head -n 1 <&3`
  const { stdout } = await site.host(CLIENT).run('timeout', ['2', 'bash', '--norc', '-c', script])
  return /^\d+ \d+\n$/.test(stdout) ? Number.parseInt(stdout, 10) : undefined
}

/** Waits for two further steps, so that the client has checked a reply about the session's present state. */
async function progressOf(site: RedisSite, client: HostProcess): Promise<void> {
  let first: number | undefined
  const look = async (): Promise<true | undefined> => {
    const session = /^session (\w+)/.exec(client.stdout)?.[1]
    const step = session === undefined ? undefined : await stepOf(site, session)
    first ??= step
    return (step !== undefined && step >= first! + 2) || undefined
  }
  await until('further steps of a client', WAIT_MS, look, () => client.stdout + client.stderr + site.logs())
}
