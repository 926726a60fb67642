// The operator of the campaign `operate`. In: the name of a step, and a seeded generator. Out: the guide's scripts for
// it, and the accidents that lead to them. It keeps track of which hosts are members, and which are retired.

import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Prng } from '../../../src/sim/prng.js'
import { until, WAIT_MS } from '../processes/eventually.js'
import { exampleOf } from '../tools/page-examples.js'
import { type Copy, type Ledger, monotonicMs, WRITES_MAP } from './ledger.js'
import { BUILDS, type Machine, type OperatorSite } from './site.js'

export const STEPS = [
  ...['replace', 'grow', 'shrink', 'renumber', 'renumber-all', 'key', 'certificate', 'ca', 'upgrade', 'backup'],
  ...['restore', 'recover'],
] as const
export type Step = (typeof STEPS)[number]

/** The steps that keep no majority. */
export const OUTAGES: readonly Step[] = ['renumber-all', 'restore', 'recover']
const NODES_MIN = 3
export const NODES_MAX = 5
const DEPLOY = 'docs/how-to/deploy.md'
const SOCKET = '--server /run/corosync-node/corosync-ts.sock'

function addressesOf(machines: readonly Machine[]): string {
  return machines.map(({ address }) => address).join()
}

export class Operator {
  /** With their old disks, oldest first. */
  readonly retired: Machine[] = []
  readonly #site: OperatorSite
  readonly #ledger: Ledger
  readonly #prng: Prng
  /** The id of each member. That of a new one is unknown until `checkMembers`. */
  #members = new Map<Machine, number | undefined>()
  readonly #backups: { readonly folder: string; readonly copy: Copy }[] = []

  constructor(site: OperatorSite, ledger: Ledger, prng: Prng) {
    this.#site = site
    this.#ledger = ledger
    this.#prng = prng
  }

  get #machines(): Machine[] {
    return [...this.#members.keys()]
  }

  get #hosts(): string {
    return addressesOf(this.#machines)
  }

  get description(): string {
    return [...this.#members].map(([{ address }, id]) => `${id}=${address}`).join()
  }

  /** Follows the recipe for systemd. */
  async deploy(build: string): Promise<void> {
    const machines = await this.#newMachines(NODES_MIN, build)
    await this.#site.run(exampleOf(DEPLOY, 'unit-secrets'))
    const install = (machine: Machine, index: number): Promise<string> => {
      this.#members.set(machine, index + 1)
      const script = exampleOf(DEPLOY, 'unit').replace('_ID=1', `_ID=${index + 1}`)
      return machine.run(`cd ${this.#site.folder}\n${script}`)
    }
    await Promise.all(machines.map(install))
    await this.#site.run(`${exampleOf(DEPLOY, 'unit-ready')}send_credentials\n`)
  }

  isPossible(step: Step): boolean {
    if (step === 'grow') return this.#members.size < NODES_MAX
    if (step === 'shrink') return this.#members.size > NODES_MIN
    return step !== 'restore' || this.#backups.length > 0
  }

  /** Resolves with the variant that it has chosen. */
  async perform(step: Step): Promise<string> {
    switch (step) {
      case 'replace':
        return this.#replace()
      case 'grow':
        return this.#grow(1 + this.#prng.int(NODES_MAX - this.#members.size))
      case 'shrink':
        return this.#shrink()
      case 'renumber':
        return this.#renumber([this.#prng.pick(this.#machines)])
      case 'renumber-all':
        return this.#renumber(this.#machines)
      case 'upgrade':
        return this.#upgrade()
      case 'backup':
        return this.#backUp()
      case 'restore':
        return this.#restore()
      case 'recover':
        return this.#recover()
      default:
        await this.#site.runTask(step, { hosts: addressesOf(this.#prng.shuffled(this.#machines)) })
        return ''
    }
  }

  /** The cluster must list exactly the hosts that the operator has left in it, each with its id. */
  async checkMembers(): Promise<void> {
    const listing = await this.#site.run('corosync-services node list --json', { isQuiet: true })
    const nodes: { nodeId: number; address: string; isRunning: boolean }[] = JSON.parse(listing).nodes
    for (const [machine, id] of this.#members)
      this.#members.set(machine, id ?? nodes.find(({ address }) => address === machine.address)?.nodeId)
    const listed = nodes.map(({ nodeId, address, isRunning }) => `${nodeId}=${address}${isRunning ? '' : ' (absent)'}`)
    assert.deepEqual(listed.sort(), this.description.split(',').sort())
  }

  async #newMachines(count: number, build = BUILDS.current): Promise<Machine[]> {
    const unused = this.#site.machines.filter(each => !this.#members.has(each) && !this.retired.includes(each))
    const machines = Array.from({ length: count }, () => unused.shift() ?? this.retired.shift()!)
    await Promise.all(machines.map(machine => machine.reinstall(this.#site.newAddress(), build)))
    return machines
  }

  #retire(machines: readonly Machine[]): void {
    for (const machine of machines) this.#members.delete(machine)
    this.retired.push(...machines)
  }

  /** The guide demands that a lost majority stays down, so only a minority of the old list keeps its disks. */
  #retireMajority(machines: readonly Machine[]): void {
    const minority = Math.floor((this.#members.size - 1) / 2)
    this.#retire(machines.slice(0, minority))
    for (const machine of machines) this.#members.delete(machine)
  }

  #idsOf(machines: readonly Machine[]): string {
    return machines.map(machine => this.#members.get(machine)).join()
  }

  async #replace(): Promise<string> {
    const [old, peer] = this.#prng.shuffled(this.#machines) as [Machine, Machine]
    const id = this.#members.get(old)!
    const cause = this.#prng.pick(['a dead host', 'a dead host', 'a running host', 'a failed disk'])
    const next = cause === 'a failed disk' ? old : (await this.#newMachines(1))[0]!
    if (cause === 'a running host') await this.#site.runTask('stop', { old: old.address })
    else await old.powerOff()
    if (next === old) old.powerOn()
    else this.#members.delete(old)
    this.#members.set(next, id)
    await this.#site.runTask('replace', { id, new: next.address, peer: peer.address, hosts: this.#hosts })
    if (next !== old) this.#retire([old])
    return `node ${id}, ${cause}`
  }

  async #grow(count: number): Promise<string> {
    const peer = this.#prng.pick(this.#machines).address
    const added = await this.#newMachines(count)
    for (const machine of added) this.#members.set(machine, undefined)
    await this.#site.runTask('grow', { new: addressesOf(added), peer, hosts: this.#hosts })
    return `by ${count}`
  }

  async #shrink(): Promise<string> {
    const old = this.#prng.shuffled(this.#machines).slice(0, 1 + this.#prng.int(this.#members.size - NODES_MIN))
    const ids = this.#idsOf(old)
    const dead = old.filter(() => this.#prng.chance(0.5))
    for (const machine of dead) await machine.powerOff()
    const hosts = addressesOf(this.#machines.filter(machine => !old.includes(machine)))
    await this.#site.runTask('shrink', { ids, old: addressesOf(old), hosts })
    this.#retire(old)
    return `by node ${ids}, ${dead.length} dead`
  }

  async #renumber(moved: readonly Machine[]): Promise<string> {
    await this.#site.runTask('stop', { old: addressesOf(moved) })
    for (const machine of moved) await machine.setAddress(this.#site.newAddress())
    await this.#site.runTask('renumber', { new: addressesOf(this.#prng.shuffled(moved)), nodes: this.description })
    return `node ${this.#idsOf(moved)}`
  }

  async #upgrade(): Promise<string> {
    const versions = await this.#site.run('corosync-services --versions\n')
    const level = /feature level: (\d+)/.exec(versions)![1]!
    writeFileSync(join(this.#site.folder, 'next.deb'), BUILDS.current)
    const hosts = addressesOf(this.#prng.shuffled(this.#machines))
    await this.#site.runTask('upgrade', { package: 'next.deb', level, hosts })
    await this.#site.runTask('finalize', { hosts })
    return `from level ${level}`
  }

  async #backUp(): Promise<string> {
    const folder = `backups/${this.#backups.length + 1}`
    this.#backups.push({ folder, copy: this.#ledger.copy(monotonicMs()) })
    await this.#site.runTask('backup', { backup: folder, peer: this.#prng.pick(this.#machines).address })
    return folder
  }

  async #restore(): Promise<string> {
    const { folder, copy } = this.#prng.pick(this.#backups.slice(-2))
    await this.#site.runTask('verify', { backup: folder })
    const isDisaster = this.#prng.chance(0.4)
    let machines = this.#prng.shuffled(this.#machines)
    if (isDisaster) {
      await Promise.all(machines.map(machine => machine.powerOff()))
      rmSync(join(this.#site.folder, 'secrets'), { recursive: true })
      this.#retireMajority(machines)
      machines = await this.#newMachines(NODES_MIN)
    } else await this.#site.runTask('stop-all', { old: this.#hosts })
    this.#ledger.fallBackTo(copy, monotonicMs())
    this.#members = new Map(machines.map((machine, index) => [machine, index + 1]))
    await this.#site.runTask('restore', { backup: folder, hosts: this.#hosts })
    return `${folder}${isDisaster ? ', with its secrets, on new hosts' : ''}`
  }

  async #recover(): Promise<string> {
    const size = this.#members.size
    const lost = this.#prng.shuffled(this.#machines)
    const remaining = lost.splice(0, 1 + this.#prng.int(Math.floor(size / 2)))
    const ids = this.#idsOf(lost)
    // After this read, that node has every write that was acknowledged before it.
    const copy = this.#ledger.copy(monotonicMs())
    await remaining.at(-1)!.run(`corosync-services ${SOCKET} key list ${WRITES_MAP} none`)
    await Promise.all(lost.map(machine => machine.powerOff()))
    this.#ledger.fallBackTo(copy, monotonicMs())
    // The listing fails without a majority.
    const hasNoticed = async (): Promise<true | undefined> =>
      (await remaining[0]!.run(`corosync-services ${SOCKET} >/dev/null || echo failed`)) !== '' || undefined
    await until('the loss of the majority', WAIT_MS, hasNoticed)
    await this.#site.runTask('recover', { ids, hosts: addressesOf(remaining) })
    this.#retireMajority(lost)
    await this.#grow(NODES_MIN - remaining.length)
    return `from the loss of node ${ids}`
  }
}
