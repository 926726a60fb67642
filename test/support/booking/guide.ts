// Takes the booking service through the steps of docs/how-to/replicate.md, under the load of load.ts. In: the size of
// the cluster and of its state. Out: a line for each step, or an error at the first violation or stall.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { BackupInfo } from '../../../src/index.js'
import { until } from '../processes/eventually.js'
import { freePort } from '../processes/free-port.js'
import { Host, type Settings, type Site } from './hosts.js'
import { Load } from './load.js'

/** The most CPU time for which a large state may block an event loop. */
const BLOCKED_MAX_MS = 200
const OLD: Settings = { RELEASE: '1' }
const HELD: Settings = { RELEASE: '2', HOLD_VERSION: '1' }
const NEW: Settings = { RELEASE: '2' }

export interface GuideOptions {
  readonly nodes: number
  /** The size of the state. Above 0, the event loops are measured too. */
  readonly megabytes: number
  /** Where the folder of the run is created. It is kept after an error. */
  readonly directory: string
  readonly stallMs: number
  readonly report: (line: string) => void
}

class GuideRun {
  /** The members of the cluster. */
  readonly #hosts: Host[]
  readonly #allHosts: Host[]
  readonly #site: Site
  readonly #load: Load

  constructor(site: Site) {
    this.#site = site
    this.#hosts = site.addresses.map(address => new Host(site, address))
    this.#allHosts = [...this.#hosts]
    this.#load = new Load(this.#hosts, site.stallMs)
  }

  get #first(): Host {
    return this.#hosts[0]!
  }

  get #last(): Host {
    return this.#hosts.at(-1)!
  }

  steps(megabytes: number): Record<string, () => Promise<unknown>> {
    return {
      'the first start': async () => {
        await this.#startAll(this.#hosts, OLD)
        await this.#load.fill(megabytes * 1e6)
        this.#load.start()
      },
      'live updates': () => this.#load.checkLiveUpdates(),
      'a kill of a minority': () => this.#kill(this.#hosts.slice(0, (this.#hosts.length - 1) >> 1), OLD),
      'a kill of all hosts': () => this.#kill(this.#hosts, OLD),
      'a deployment under a hold': () => this.#deploy(HELD, 1),
      'a rollback': () => this.#deploy(OLD, 1),
      'the deployment again': () => this.#deploy(HELD, 1),
      finalize: () => this.#finalize(),
      'a rollback that is too late': () => this.#startOldRelease(),
      'a backup and a restore': () => this.#restore(),
      'a new host': () => this.#replaceHost(),
      'a lost disk': () => this.#loseDisk(),
      'the last check': () => this.#checkAll(),
    }
  }

  async #startAll(hosts: readonly Host[], settings: Settings): Promise<void> {
    for (const host of hosts) host.start(settings)
    await Promise.all(hosts.map(host => host.ready()))
  }

  async #kill(hosts: readonly Host[], settings: Settings): Promise<void> {
    await Promise.all(hosts.map(host => host.stop('SIGKILL')))
    if (hosts.length < this.#hosts.length) await this.progress()
    await this.#startAll(hosts, settings)
  }

  async #deploy(settings: Settings, version: number): Promise<void> {
    for (const host of this.#hosts) {
      await host.mayRestart()
      await host.stop('SIGTERM')
      host.start(settings)
    }
    await Promise.all(this.#hosts.map(host => host.ready()))
    await this.#checkVersion(version)
  }

  async #checkVersion(version: number): Promise<void> {
    for (const host of this.#hosts) assert.equal(await host.administer('/version'), version, `on ${host.address}`)
  }

  async #finalize(): Promise<void> {
    this.#load.thirdSeat = ['booked', 'too many seats']
    await this.#last.administer('/finalize')
    await this.#checkVersion(2)
    this.#load.thirdSeat = ['too many seats']
  }

  async #startOldRelease(): Promise<void> {
    const host = this.#first
    await host.mayRestart()
    await host.stop('SIGTERM')
    host.start(OLD)
    assert.equal(await host.exit(), 1)
    assert.match(host.child.stderr, /version 2/)
    await this.#startAll([host], NEW)
  }

  /** All hosts lose their disks. The restored one starts last. */
  async #restore(): Promise<void> {
    const saved = new Set(this.#load.ledger.booked.keys())
    const { replicas, uncovered } = await this.#first.administer<BackupInfo>('/backup')
    assert.deepEqual({ replicas, uncovered }, { replicas: ['seats'], uncovered: [] })
    await this.progress()
    await this.#checkAll()
    await Promise.all(this.#hosts.map(host => host.stop('SIGKILL')))
    for (const { stateDir } of this.#hosts) rmSync(stateDir, { recursive: true })
    const others = this.#hosts.slice(0, -1)
    for (const host of others) host.start(NEW)
    await others[0]!.child.until(/The replicas 'seats' wait/, this.#site.stallMs)
    this.#last.start({ ...NEW, RESTORE: `${this.#first.stateDir}.backup` })
    await Promise.all(this.#hosts.map(host => host.ready()))
    await this.#checkVersion(2)
    await this.#load.checkOwners(seat => !saved.has(seat))
    this.#load.start()
  }

  /** A new host replaces the first one, and must then count for the majority. */
  async #replaceHost(): Promise<void> {
    const added = new Host(this.#site, `127.0.0.${this.#hosts.length + 1}`)
    this.#allHosts.push(added)
    await this.#startAll([added], NEW)
    this.#hosts.push(added)
    await this.#hosts[1]!.administer('/remove?1')
    const { child } = this.#hosts.shift()!
    await child.until(/This node stops: node 1 was removed/, this.#site.stallMs)
    await child.ended
    await this.#kill(this.#hosts.slice(0, (this.#hosts.length - 1) >> 1), NEW)
  }

  async #loseDisk(): Promise<void> {
    const host = this.#first
    await host.stop('SIGKILL')
    rmSync(host.stateDir, { recursive: true })
    await this.#startAll([host], NEW)
  }

  /** Stops the load, and compares the state of all hosts with what the customers were told. */
  async #checkAll(): Promise<void> {
    await this.#load.stop()
    await this.#load.checkOwners()
    const mailed = (): Set<string | undefined> =>
      new Set(this.#children.flatMap(({ stdout }) => stdout.match(/(?<=have booked seat )\S+/g) ?? []))
    const unmailed = (): number => {
      const seats = mailed()
      return [...this.#load.ledger.booked.keys()].filter(seat => !seats.has(seat)).length
    }
    for (let left = unmailed(); left > 0; left = unmailed())
      await until(`${left} confirmations`, this.#site.stallMs, () => unmailed() < left || undefined)
  }

  get #children(): Host['children'] {
    return this.#allHosts.flatMap(({ children }) => children)
  }

  /** Resolves when customers have booked more seats, or at once if the load is stopped. */
  async progress(): Promise<void> {
    const { ledger, isRunning } = this.#load
    const wanted = isRunning ? ledger.booked.size + 20 : 0
    const look = (): true | undefined => {
      assert.deepEqual(ledger.violations.slice(0, 10), [])
      return ledger.booked.size >= wanted || undefined
    }
    await until('further bookings', this.#site.stallMs, look)
  }

  async verify(): Promise<void> {
    for (const host of this.#hosts) host.checkRunning()
    const { compared } = await this.#last.administer<{ compared: readonly unknown[] }>('/verify')
    assert.equal(compared.length, this.#hosts.length, 'the number of replicas that were compared')
  }

  /** From the first log line of each node. Before that, the program loads its modules, whatever the state's size. */
  get longestBlockMs(): number {
    const logs = this.#children.map(({ stderr }) => stderr.slice(stderr.indexOf('notice: ')))
    const lines = logs.flatMap(log => log.match(/(?<=^loop blocked: )\d+/gm) ?? [])
    return Math.max(0, ...lines.map(Number))
  }

  /** The counts so far, and the longest request since the last call. */
  takeSummary(): string {
    const { ledger, retries, longestMs } = this.#load
    this.#load.longestMs = 0
    const blocked = this.#site.measuresLoop ? `, longest block so far ${this.longestBlockMs} ms of CPU time` : ''
    return `${ledger.booked.size} bookings, ${retries} retries, longest request ${Math.round(longestMs)} ms${blocked}`
  }

  async end(): Promise<void> {
    this.#load.abort()
    await Promise.all(this.#children.map(child => child.stop()))
  }
}

export async function runGuide({ nodes, megabytes, directory, stallMs, report }: GuideOptions): Promise<void> {
  const folder = mkdtempSync(join(directory, 'corosync-booking-'))
  const addresses = Array.from({ length: nodes }, (_, i) => `127.0.0.${i + 1}`)
  const run = new GuideRun({ folder, addresses, port: await freePort(), stallMs, measuresLoop: megabytes > 0 })
  try {
    for (const [name, step] of Object.entries(run.steps(megabytes))) {
      const began = performance.now()
      try {
        await step()
        await run.progress()
        await run.verify()
      } catch (error) {
        throw new Error(`${name}: ${(error as Error).message}; see ${folder}/log`, { cause: error })
      }
      report(`${name}: ok in ${((performance.now() - began) / 1000).toFixed(1)} s; ${run.takeSummary()}`)
    }
  } finally {
    await run.end()
  }
  const { longestBlockMs } = run
  if (longestBlockMs >= BLOCKED_MAX_MS)
    throw new Error(`an event loop was blocked for ${longestBlockMs} ms of CPU time; see ${folder}/log`)
  rmSync(folder, { recursive: true })
}
