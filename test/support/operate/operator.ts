// The operator of the campaign `operate`. In: the name of a step, and a seeded generator. Out: the guide's commands for
// it, and the accidents that lead to them. It keeps track of which hosts are members, and which are retired.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Prng } from '../../../src/sim/prng.js'
import { exampleOf } from '../tools/page-examples.js'
import { type Action, type BlockName, scriptOf, shellOf, withValues } from './guide.js'
import { type Copy, type Ledger, monotonicMs, WRITES_MAP } from './ledger.js'
import { type Mistakes, START } from './mistakes.js'
import { BUILDS, type Machine, type OperatorSite } from './site.js'

export const STEPS = [
  ...['restart', 'replace', 'grow', 'shrink', 'renumber', 'renumber-all', 'key', 'certificate', 'ca', 'upgrade'],
  ...['backup', 'restore', 'recover'],
] as const
export type Step = (typeof STEPS)[number]

/** The steps that keep no majority. */
export const OUTAGES: readonly Step[] = ['renumber-all', 'restore', 'recover']
const NODES_MIN = 3
export const NODES_MAX = 5
const DEPLOY = 'docs/how-to/deploy.md'
const DEPLOYED_HOSTS = '192.0.2.1,192.0.2.2,192.0.2.3'
const STOP = 'systemctl disable --now corosync-node'
const READY = 'corosync-services --ready'
const NODE_SECRETS = 'secrets/node'

interface ListedNode {
  readonly nodeId: number
  readonly address: string
  readonly isRunning: boolean
  readonly ringKeys?: unknown
}

function namesOf(machines: readonly Machine[]): string {
  return machines.map(({ name }) => name).join()
}

export class Operator {
  /** Oldest first. */
  readonly retired: Machine[] = []
  /** The retired hosts that have lost their disks, and those that a restore has made the cluster forget. */
  readonly #emptied: Set<Machine> = new Set()
  readonly #forgotten: Set<Machine> = new Set()
  readonly #site: OperatorSite
  readonly #ledger: Ledger
  readonly #mistakes: Mistakes
  readonly #prng: Prng
  /** The id of each member. That of a new one is unknown until `checkMembers`. */
  #members = new Map<Machine, number | undefined>()
  readonly #backups: { readonly folder: string; readonly copy: Copy }[] = []

  constructor(site: OperatorSite, ledger: Ledger, mistakes: Mistakes, prng: Prng) {
    this.#site = site
    this.#ledger = ledger
    this.#mistakes = mistakes
    this.#prng = prng
  }

  get #machines(): Machine[] {
    return [...this.#members.keys()]
  }

  get #hosts(): string {
    return namesOf(this.#machines)
  }

  get description(): string {
    return [...this.#members].map(([{ name }, id]) => `${id}=${name}`).join()
  }

  /** Follows the recipe for systemd. */
  async deploy(build: string): Promise<void> {
    const machines = await this.#newMachines(NODES_MIN, build)
    this.#members = new Map(machines.map((machine, index) => [machine, index + 1]))
    await this.#command(withValues(exampleOf(DEPLOY, 'unit-secrets'), { [DEPLOYED_HOSTS]: this.#hosts }))
    await Promise.all(machines.map(machine => this.#mistakes.run(this.#deployment(machine))))
    const machine = this.#site.administrator
    await this.#mistakes.run({ machine, script: exampleOf(DEPLOY, 'unit-ready'), updatesClients: true })
  }

  isPossible(step: Step): boolean {
    if (step === 'grow') return this.#members.size < NODES_MAX
    if (step === 'shrink') return this.#members.size > NODES_MIN
    return step !== 'restore' || this.#backups.length > 0
  }

  /** Resolves with the variant that it has chosen. */
  async perform(step: Step): Promise<string> {
    switch (step) {
      case 'restart':
        return this.#restart()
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
      case 'key':
        return this.#changeKey()
      case 'certificate':
        return this.#renewCertificate()
      case 'ca':
        return this.#renewAuthority()
      case 'upgrade':
        return this.#upgrade()
      case 'backup':
        return this.#backUp()
      case 'restore':
        return this.#restore()
      case 'recover':
        return this.#recover()
    }
  }

  /** The guide promises nothing about an emptied host that the cluster has forgotten, so such a host keeps its disk. */
  async emptyRetired(machine: Machine): Promise<void> {
    if (this.#forgotten.has(machine)) return
    this.#emptied.add(machine)
    await machine.emptyDisk()
  }

  /** The cluster must list exactly the hosts that the operator has left in it, each with its id. */
  async checkMembers(): Promise<void> {
    const nodes = await this.#listedNodes()
    for (const [machine, id] of this.#members)
      this.#members.set(machine, id ?? nodes.find(({ address }) => address === machine.name)?.nodeId)
    const listed = nodes.map(({ nodeId, address, isRunning }) => `${nodeId}=${address}${isRunning ? '' : ' (absent)'}`)
    assert.deepEqual(listed.sort(), this.description.split(',').sort())
  }

  async #listedNodes(): Promise<readonly ListedNode[]> {
    const { administrator } = this.#site
    const script = `${shellOf(this.#site, administrator)}corosync-services node list --json`
    return JSON.parse(await administrator.run(script)).nodes
  }

  /** A command that the guide has only in its text. */
  #command(script: string, machine = this.#site.administrator): Promise<string> {
    return this.#mistakes.run({ machine, script })
  }

  #on(machine: Machine, block: BlockName, values?: Record<string, string>): Action {
    return { machine, script: scriptOf(this.#site, machine, block, values) }
  }

  /** A block for the administrator's machine. */
  #here(block: BlockName, values?: Record<string, string>): Action {
    return this.#on(this.#site.administrator, block, values)
  }

  #onEach(block: BlockName, copies?: readonly string[], values?: Record<string, string>): Action[] {
    const actionOn = (machine: Machine): Action => ({ ...this.#on(machine, block, values), ...(copies && { copies }) })
    return this.#prng.shuffled(this.#machines).map(actionOn)
  }

  #deployment(machine: Machine): Action {
    const values = { '_ID=1': `_ID=${this.#members.get(machine)}`, [DEPLOYED_HOSTS]: this.#hosts }
    return { machine, script: `set -e\n${withValues(exampleOf(DEPLOY, 'unit'), values)}`, copies: [NODE_SECRETS] }
  }

  #stopping(machine: Machine): Action {
    return { ...this.#on(machine, ['stop', 0]), isOnce: true, onWrongHost: 'stops the node' }
  }

  #joining(machine: Machine): Action {
    const copies = [NODE_SECRETS, `${machine.name}.env`]
    return { ...this.#on(machine, ['join', 0], { node4: machine.name }), copies, isOnce: true, onWrongHost: 'fails' }
  }

  #finishing(): Action {
    return { ...this.#here(['finish', 0], { 'node1,node2,node4': this.#hosts }), updatesClients: true }
  }

  #without(machines: readonly Machine[]): Machine[] {
    return this.#machines.filter(machine => !machines.includes(machine))
  }

  async #newMachines(count: number, build = BUILDS.current): Promise<Machine[]> {
    const unused = this.#site.machines.filter(each => !this.#members.has(each) && !this.retired.includes(each))
    const machines = Array.from({ length: count }, () => unused.shift() ?? this.retired.shift()!)
    for (const machine of machines) for (const set of [this.#emptied, this.#forgotten]) set.delete(machine)
    await Promise.all(machines.map(machine => machine.reinstall(build)))
    return machines
  }

  #retire(machines: readonly Machine[]): void {
    for (const machine of machines) this.#members.delete(machine)
    this.retired.push(...machines)
  }

  /** The guide demands that a lost majority stays down, so only a minority of the old list boots again. */
  #retireMajority(machines: readonly Machine[]): void {
    const minority = Math.floor((this.#members.size - 1) / 2)
    this.#retire(machines.slice(0, minority))
    for (const machine of machines) this.#members.delete(machine)
  }

  async #restart(): Promise<string> {
    if (this.#mistakes.makes('joined a stopped member')) {
      const machine = this.#prng.pick(this.#machines)
      await this.#mistakes.run(this.#here(['grow', 0], { node4: machine.name }))
      await this.#mistakes.run(this.#stopping(machine))
      await this.#mistakes.refused(this.#joining(machine))
      await this.#command(`${START} && ${READY}`, machine)
    }
    await this.#mistakes.follow(this.#onEach(['restart', 0]), this.#machines)
    return ''
  }

  async #replace(): Promise<string> {
    const [old, other] = this.#prng.shuffled(this.#machines) as [Machine, Machine]
    const id = this.#members.get(old)!
    const running = this.#without([old])
    const cause = this.#prng.pick(['a dead host', 'a dead host', 'a running host', 'a failed disk'])
    const next = cause === 'a failed disk' ? old : (await this.#newMachines(1))[0]!
    const replacing = (from: Machine, to: Machine): Action =>
      this.#here(['replace', 0], { node3: from.name, node4: to.name })
    if (cause === 'a running host') await this.#mistakes.follow([this.#stopping(old)], running)
    else await (next === old ? old.emptyDisk() : old.powerOff())
    if (next === old) old.powerOn()
    else this.#members.delete(old)
    this.#members.set(next, id)
    if (this.#mistakes.makes('replaced a running host')) await this.#mistakes.refused(replacing(other, next))
    if (this.#mistakes.makes('replaced by a member')) await this.#mistakes.refused(replacing(old, other))
    // The command refuses until the cluster has noticed a power cut, and a real operator is slower than that.
    await this.#mistakes.checkMajority()
    const finishing = { ...this.#finishing(), needsPrevious: true }
    await this.#mistakes.follow([replacing(old, next), this.#joining(next), finishing], running)
    if (next !== old) this.#retire([old])
    return `node ${id}, ${cause}`
  }

  async #grow(count: number): Promise<string> {
    const adding = (name: string): Action => this.#here(['grow', 0], { node4: name })
    for (const machine of await this.#newMachines(count)) {
      const running = this.#machines
      if (this.#mistakes.makes('added a member')) {
        await this.#mistakes.run(adding(this.#prng.pick(running).name))
        await this.#mistakes.checkMajority()
      }
      if (this.#mistakes.makes('added a mistyped host')) {
        const address = this.#site.newAddress()
        const typo = this.#site.naming === 'addresses' ? address : `typo-${address.replaceAll('.', '-')}`
        const { isOk } = await this.#mistakes.attempt(adding(typo))
        await this.#mistakes.checkMajority()
        if (isOk) await this.#mistakes.run(this.#removing(typo))
      }
      this.#members.set(machine, undefined)
      const finishing = { ...this.#finishing(), needsPrevious: true }
      await this.#mistakes.follow([adding(machine.name), this.#joining(machine), finishing], running)
    }
    return `by ${count}`
  }

  #removing(hosts: string): Action {
    return this.#here(['shrink', 0], { 'node4,node5': hosts })
  }

  async #shrink(): Promise<string> {
    const old = this.#prng.shuffled(this.#machines).slice(0, 1 + this.#prng.int(this.#members.size - NODES_MIN))
    const dead = old.filter(() => this.#prng.chance(0.5))
    for (const machine of dead) await machine.powerOff()
    if (this.#mistakes.makes('removed an unknown host'))
      await this.#mistakes.refused(this.#removing(this.#site.newAddress()))
    if (this.#mistakes.makes('removed another member')) {
      const other = this.#prng.pick(this.#without(old))
      if ((await this.#mistakes.attempt(this.#removing(other.name))).isOk) this.#retire([other])
      await this.#mistakes.checkMajority()
    }
    for (const machine of old) this.#members.delete(machine)
    const disablingOn = (machine: Machine): Action => ({ ...this.#on(machine, ['shrink', 1]), onWrongHost: 'fails' })
    const disabling = old.filter(machine => !dead.includes(machine)).map(disablingOn)
    await this.#mistakes.follow([this.#removing(namesOf(old)), ...disabling, this.#finishing()], this.#machines)
    this.#retire(old)
    if (this.#members.size < NODES_MIN) await this.#grow(NODES_MIN - this.#members.size)
    return `by ${namesOf(old)}, ${dead.length} dead`
  }

  async #renumber(moved: readonly Machine[]): Promise<string> {
    const running = this.#without(moved)
    const stoppingOf = (machine: Machine): Action =>
      running.length > 0 ? this.#stopping(machine) : { machine, script: STOP }
    await this.#mistakes.follow(moved.map(stoppingOf), running)
    for (const machine of moved) await machine.setAddress(this.#site.newAddress())
    const nodes = { '1=192.0.2.1,2=192.0.2.2,3=198.51.100.3': this.description }
    const starting = (machine: Machine): Action => ({
      ...this.#on(machine, ['renumber', 1], nodes),
      copies: [NODE_SECRETS],
      onWrongHost: 'harmless',
    })
    const order = this.#prng.shuffled(moved)
    const actions =
      this.#site.naming === 'addresses'
        ? [this.#here(['renumber', 0], { '198.51.100.3': namesOf(moved) }), ...order.map(starting)]
        : order.map(machine => ({ machine, script: START }))
    await this.#mistakes.follow([...actions, this.#finishing()], running)
    return `node ${moved.map(machine => this.#members.get(machine))}`
  }

  async #changeKey(): Promise<string> {
    const keysOf = async (): Promise<string[]> => (await this.#listedNodes()).map(node => JSON.stringify(node.ringKeys))
    const [before] = await keysOf()
    const switching = { ...this.#here(['key', 2]), isOnce: true, needsPrevious: true }
    const firstHalf = [this.#here(['key', 0]), ...this.#onEach(['key', 1], [NODE_SECRETS])]
    if (this.#mistakes.makes('began with the second half')) {
      await this.#mistakes.follow(firstHalf.slice(0, 2), this.#machines)
      await this.#mistakes.refused(switching)
      await this.#mistakes.refused(this.#on(firstHalf[1]!.machine, ['key', 3]))
    }
    await this.#mistakes.follow(firstHalf, this.#machines)
    await this.#mistakes.follow([switching, ...this.#onEach(['key', 3])], this.#machines)
    const after = new Set(await keysOf())
    assert.ok(after.size === 1 && !after.has(before!), `the keys were ${before}, and are ${[...after].join(' or ')}`)
    await this.#command('corosync-services node list --has-key secrets/node/ring.key && rm secrets/old.key')
    return ''
  }

  async #renewCertificate(): Promise<string> {
    const installing = this.#onEach(['certificate', 1], [NODE_SECRETS])
    await this.#mistakes.follow([this.#here(['certificate', 0]), ...installing], this.#machines)
    return ''
  }

  async #renewAuthority(): Promise<string> {
    const trusting = { ...this.#here(['ca', 0], { 'node1,node2,node3': this.#hosts }), updatesClients: true }
    const dropping = { ...this.#here(['ca', 2]), updatesClients: true, isOnce: true, needsPrevious: true }
    await this.#mistakes.follow([trusting, ...this.#onEach(['ca', 1], ['new-secrets/node']), dropping], this.#machines)
    await this.#command(`test ! -e new-secrets && ${READY}`)
    return ''
  }

  async #upgrade(): Promise<string> {
    const level = /feature level: (\d+)/.exec(await this.#command('corosync-services --versions'))![1]!
    writeFileSync(join(this.#site.administrator.home, 'next.deb'), BUILDS.current)
    const values = { 'LEVEL=8': `LEVEL=${level}`, 'corosync-ts_0.6.0_amd64.deb': 'next.deb' }
    const installing = this.#onEach(['upgrade', 0], ['next.deb'], values)
    await this.#mistakes.follow([...installing, this.#here(['upgrade', 1])], this.#machines)
    for (const machine of this.#machines) await machine.run('sed -i /_FEATURE_LEVEL=/d /etc/corosync-node/environment')
    return `from level ${level}`
  }

  async #backUp(): Promise<string> {
    const folder = `backup-${this.#backups.length + 1}`
    this.#backups.push({ folder, copy: this.#ledger.copy(monotonicMs()) })
    await this.#mistakes.follow([this.#here(['backup', 0], { monday: folder })], this.#machines)
    return folder
  }

  async #restore(): Promise<string> {
    const { folder: monday, copy } = this.#prng.pick(this.#backups.slice(-2))
    await this.#mistakes.follow([this.#here(['restore', 0], { monday })], this.#machines)
    const isDisaster = this.#prng.chance(0.4)
    const old = this.#prng.shuffled(this.#machines)
    if (isDisaster) {
      await Promise.all(old.map(machine => machine.powerOff()))
      await this.#command(`rm -r secrets && cp -a ${monday}/secrets .`)
      this.#retireMajority(old)
    }
    await this.#forgetRetired()
    const machines = isDisaster ? await this.#newMachines(NODES_MIN) : old
    this.#members = new Map(machines.map((machine, index) => [machine, index + 1]))
    const stopping = isDisaster ? [] : old.map(machine => ({ machine, script: STOP }))
    const checking = { ...this.#here(['restore', 1], { 'node1,node2,node3': this.#hosts }), needsPrevious: true }
    await this.#mistakes.follow([...stopping, checking], [])
    this.#ledger.fallBackTo(copy, monotonicMs())
    const prepare = (machine: Machine): Promise<void> => {
      const deployment = this.#deployment(machine)
      const script = withValues(deployment.script, { [START]: '' })
      return this.#mistakes.follow([this.#on(machine, ['restore', 2]), { ...deployment, script }], [])
    }
    for (const machine of machines) await prepare(machine)
    const [first, ...others] = machines as [Machine, ...Machine[]]
    await this.#mistakes.run({ ...this.#on(first, ['restore', 3], { monday }), copies: [`${monday}/state.backup`] })
    if (this.#mistakes.makes('restored twice'))
      assert.ok(!(await this.#mistakes.attempt(this.#on(first, ['restore', 3], { monday }))).isOk)
    const waiting = { machine: this.#site.administrator, script: READY, updatesClients: true, needsPrevious: true }
    await this.#mistakes.follow([...others.map(machine => ({ machine, script: START })), waiting], [])
    return `${monday}${isDisaster ? ', with its secrets, on new hosts' : ''}`
  }

  async #forgetRetired(): Promise<void> {
    for (const machine of this.retired) this.#forgotten.add(machine)
    const erased = this.retired.filter(machine => this.#emptied.has(machine))
    for (const machine of erased) this.retired.splice(this.retired.indexOf(machine), 1)
    for (const machine of erased) await machine.powerOff()
  }

  async #recover(): Promise<string> {
    const lost = this.#prng.shuffled(this.#machines)
    const remaining = lost.splice(0, 1 + this.#prng.int(Math.floor(this.#members.size / 2)))
    const checking = (machines: readonly Machine[]): Action =>
      this.#here(['lost', 0], { 'node2,node3': namesOf(machines) })
    if (this.#mistakes.makes('took running hosts for lost')) await this.#mistakes.refused(checking(lost))
    // After this read, that node has every write that was acknowledged before it.
    const copy = this.#ledger.copy(monotonicMs())
    await this.#command(`corosync-services key list ${WRITES_MAP} none`, remaining.at(-1))
    await Promise.all(lost.map(machine => machine.powerOff()))
    this.#ledger.fallBackTo(copy, monotonicMs())
    const removing = this.#here(['recover', 1], { 'node2,node3': namesOf(lost), node1: namesOf(remaining) })
    const actions = [
      this.#on(remaining[0]!, ['recover', 0]),
      { ...removing, updatesClients: true, needsPrevious: true },
    ]
    await this.#mistakes.run(checking(lost))
    await this.#mistakes.follow(actions, [])
    this.#retireMajority(lost)
    const names = namesOf(lost)
    await this.#grow(NODES_MIN - remaining.length)
    return `from the loss of ${names}`
  }
}
