// A cluster with a coordination server on each host, for tests that use it from shell scripts. Scripts run in bash, in
// a folder that all hosts share, with `corosync-services` in PATH and `$cs` as its short name.

import assert from 'node:assert/strict'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ServiceCluster } from './service-cluster.js'
import { type HostProcess, type RingConfig, until } from './testbed.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const WAIT_MS = 90_000
/** The default token timeout, so that a stall of the machine costs no node its locks. */
const TIMERS = '  token: 3000\n  token_coefficient: 0\n'
const ENVIRONMENT = {
  PATH: `${ROOT}bin:${dirname(process.execPath)}:${process.env.PATH}`,
  PYTHONPATH: `${ROOT}examples/languages`,
  PYTHONDONTWRITEBYTECODE: '1',
  ROOT,
  cs: 'corosync-services',
}

export function printed(program: HostProcess, pattern: RegExp): Promise<RegExpExecArray> {
  return until(
    `${pattern}`,
    WAIT_MS,
    () => pattern.exec(program.stdout) ?? undefined,
    () => program.stdout + program.stderr,
  )
}

/** Waits until the program has exited, and no process has its output open. */
export function finished(program: HostProcess): Promise<number | string | null> {
  return until(
    'an exit',
    WAIT_MS,
    () => program.result,
    () => program.stdout + program.stderr,
    10,
  )
}

export class ShellSite {
  readonly cluster: ServiceCluster
  readonly servers = new Map<number, HostProcess>()

  private constructor(cluster: ServiceCluster) {
    this.cluster = cluster
  }

  static async form(nodes: number, config: Partial<RingConfig> = {}): Promise<ShellSite> {
    const site = new ShellSite(await ServiceCluster.form(Array(nodes).fill('ours'), { totem: TIMERS, ...config }))
    try {
      for (const node of site.cluster.nodes) site.servers.set(node, site.start('exec $cs serve --memory-only', node))
      for (const server of site.servers.values()) await printed(server, /serves programs/)
      await site.ready()
    } catch (error) {
      await site.cluster.down()
      throw error
    }
    return site
  }

  async ready(): Promise<void> {
    for (const node of this.cluster.nodes) await this.output('$cs --ready', node)
  }

  start(script: string, node = 1): HostProcess {
    const args = ['--norc', '-ec', `cd '${this.cluster.host(1).directory}'\n${script}`]
    return this.cluster.host(node).spawn('bash', args, ENVIRONMENT)
  }

  async run(script: string, node = 1) {
    const program = this.start(script, node)
    program.child.stdin!.end()
    return { code: await finished(program), stdout: program.stdout, stderr: program.stderr }
  }

  /** The output of a script that must succeed. */
  async output(script: string, node = 1): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, node)
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`)
    return stdout
  }

  async fails(script: string, status: number, message: RegExp, node = 1): Promise<void> {
    const { code, stderr } = await this.run(script, node)
    assert.match(stderr, message, script)
    assert.equal(code, status, script)
  }

  /** Waits until this many clients wait for the lock. */
  async waiters(name: string, count = 1): Promise<void> {
    await until(`${count} waiters`, WAIT_MS, async () => {
      const { locks } = JSON.parse(await this.output(`$cs --json ${name}`))
      return locks[0]?.waiting.length === count ? true : undefined
    })
  }

  /**
   * Holds a lock with a command and a background process that both survive SIGTERM. They also lock a file of the same
   * name, so that `successor` can detect an overlap. The process ids are those on the host.
   */
  async holder(name: string, { node = 1, options = '', background = 'sleep 1000' } = {}) {
    const script = `exec 9>${name}; flock 9; trap "" TERM; ${background} &
      trap "echo terminated" TERM
      echo holds $PPID $(pgrep -o -P $PPID) $$ $! $COROSYNC_FENCING_TOKEN
      while :; do wait; done`
    // The shell stays as the parent, because nsenter would stop itself together with the wrapper.
    const program = this.start(`$cs lock ${options} ${name} -- bash --norc -c '${script}'; exit`, node)
    const ids = await printed(program, /holds (\d+) (\d+) (\d+) (\d+) (\d+)\n/)
    const [, wrapper, guard, command, child, fence] = ids.map(Number)
    return { program, wrapper, guard, command, child, fence: fence! }
  }

  /** Queues for the lock. It prints its fencing token, or exits with 1 if a process of the holder is still there. */
  async successor(name: string, node = 1): Promise<HostProcess> {
    const program = this.start(`exec $cs lock ${name} -- flock -n ${name} printenv COROSYNC_FENCING_TOKEN`, node)
    await this.waiters(name)
    return program
  }
}
