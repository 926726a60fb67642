// Random histories of checkpoint.pipelining (spec: sa-calls 11), with the real calls, locks and replicas, in virtual
// time. Each write carries its number, and is checked when the first replica applies it.

import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { NoQuorumError, ResultUnknownError } from '../../../src/connection/core/errors.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import * as sa from '../../../src/sa.js'
import { isCheckpointWrite } from '../../../src/saforum/ckpt/layout.js'
import { WRITE_BATCH_BYTES, WRITE_BATCHES_MAX } from '../../../src/saforum/ckpt/pipeline.js'
import { ckptStateOf } from '../../../src/saforum/ckpt/replica.js'
import { CheckpointSections } from '../../../src/saforum/ckpt/sections.js'
import { Prng } from '../../../src/sim/prng.js'
import { VirtualClock } from '../../../src/testing/virtual-clock.js'
import { fakeCluster, turn } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'
import { connectCalls } from '../../support/saforum/server-calls.js'
import { TEST_SEED } from '../../support/seed.js'

const { SA_AIS_OK: OK, SA_TIME_END: NEVER } = sa
const NODES = [1, 2, 3]
const PROCESSES = 200
const LIMIT_MS = 3_600_000
const MODES = [sa.SA_CKPT_WR_ACTIVE_REPLICA, sa.SA_CKPT_WR_ACTIVE_REPLICA_WEAK, sa.SA_CKPT_WR_ALL_REPLICAS]
const SIZES = { checkpointSize: 1, maxSections: 2, maxSectionSize: WRITE_BATCH_BYTES, maxSectionIdSize: 1 }
const [LASTING, DELETABLE] = [Uint8Array.of(1), Uint8Array.of(2)]
const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }

interface Write {
  readonly process: Process
  readonly bytes: number
  /** The number of the grant under which it was made. */
  readonly grant: number | undefined
  readonly appliedTo: Set<CheckpointSections>
}

class History {
  readonly random = new Prng(TEST_SEED, 'pipelined writes')
  readonly clock = new VirtualClock()
  readonly cpg = new FakeCpg()
  readonly writes: Write[] = []
  readonly violations: string[] = []
  /** The processes whose loss the server has logged. */
  readonly failed = new Set<number>()
  readonly counts = { processes: 0, grants: 0, early: 0, confirmations: 0, partitions: 0 }
  isStallDue = false

  check(isTrue: boolean, violation: string): void {
    if (!isTrue) this.violations.push(`${this.clock.nowMs} ms: ${violation}`)
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.clock.after(ms, resolve))
  }

  applied(sections: CheckpointSections, data: Uint8Array): void {
    const number = Buffer.from(data.subarray(0, 4)).readUInt32LE()
    const { process, grant, appliedTo } = this.writes[number]!
    this.check(!appliedTo.has(sections), `write ${number} is applied twice`)
    if (appliedTo.add(sections).size > 1) return
    this.check(number > process.lastApplied, `write ${process.lastApplied} has overtaken ${number}`)
    this.check(number <= Math.min(...process.backlog), `write ${number} leaves a gap`)
    this.check(grant === undefined || grant === this.counts.grants, `write ${number} is from a former holder`)
    process.lastApplied = number
    process.backlog.delete(number)
  }

  startNode(node: number): Cluster {
    const { clock, random } = this
    const { cluster } = fakeCluster(this.cpg, node)
    cluster.context.timers = {
      now: () => clock.nowMs,
      timeOfDay: () => Date.now(),
      after: (ms, act) => clock.after(ms, act),
      pause: ms => this.sleep(ms),
    }
    Object.assign(cluster.cmap, {
      get: async (key: string) => (key === 'checkpoint.pipelining' ? { value: 'yes' } : undefined),
    })
    cluster.context.alert = (_, text) => {
      const pid = /may be lost.*pid=(\d+)/.exec(`${text}`)?.[1]
      if (pid !== undefined) this.failed.add(Number(pid))
    }
    // A sick checkpoint service keeps the order of its commands, while the lock service continues.
    const { replica } = ckptStateOf(cluster)
    const submit = replica.submit.bind(replica)
    let stall = Promise.resolve()
    replica.submit = async (...args) => {
      if (!isCheckpointWrite(args[0] as Uint8Array)) return submit(...args)
      if (this.isStallDue || random.chance(0.01)) stall = stall.then(() => this.sleep(random.int(3000)))
      this.isStallDue = false
      await stall
      if (random.chance(0.05)) throw new NoQuorumError(1, 2)
      if (random.chance(0.97)) return submit(...args)
      if (random.chance(0.5)) await submit(...args)
      throw new ResultUnknownError('unknown')
    }
    return cluster
  }

  async partition(): Promise<void> {
    const { random, cpg } = this
    this.counts.partitions++
    cpg.reconfigure([random.shuffled(NODES).slice(1)], n => random.int(n))
    await this.sleep(random.pick([10, 300, 2000, 15_000]))
    cpg.reconfigure([NODES], n => random.int(n))
  }
}

/** A C program that ignores all errors. */
class Process {
  /** The writes that have returned OK, and are not applied. */
  readonly backlog = new Set<number>()
  lastApplied = -1
  readonly #history: History
  readonly #pid: number
  readonly #ckpt: ReturnType<typeof connectCalls>
  readonly #lck: ReturnType<typeof connectCalls>
  readonly #handles: unknown[] = []
  #grant: number | undefined
  #hasExited = false

  constructor(history: History, cluster: Cluster) {
    this.#history = history
    this.#pid = ++history.counts.processes
    this.#ckpt = connectCalls(cluster, this.#pid)
    this.#lck = connectCalls(cluster, this.#pid)
  }

  async run(): Promise<void> {
    const { random } = this.#history
    const ckptHandle = await this.#open()
    const release = random.chance(0.5) ? await this.#lock() : undefined
    for (let steps = random.int(20); steps > 0; steps--) await this.#step()
    if (random.chance(0.7)) {
      const close = () => this.#ckpt('saCkptCheckpointClose', { checkpointHandle: this.#handles[0] })
      const finalize = () => this.#ckpt('saCkptFinalize', { ckptHandle })
      if (random.chance(0.3)) await this.#confirm('a close', close)
      if (release !== undefined) await this.#confirm('a release', release)
      await this.#confirm('a finalization', finalize)
    } else if (release !== undefined) {
      // This write may outlast the lock.
      this.#history.isStallDue = true
      await this.#write(0)
    }
    for (const { session } of random.shuffled([this.#ckpt, this.#lck])) session.close()
    this.#hasExited = true
  }

  async #open(): Promise<unknown> {
    await this.#ckpt('sa.allowPipelinedWrites')
    const { ckptHandle } = await this.#ckpt('saCkptInitialize', { version })
    while (this.#handles.length < MODES.length) {
      const creationFlags = MODES[this.#handles.length]
      const { rc, checkpointHandle } = await this.#ckpt('saCkptCheckpointOpen', {
        ckptHandle,
        checkpointName: `${creationFlags}`,
        checkpointCreationAttributes: { ...SIZES, creationFlags, retentionDuration: NEVER },
        checkpointOpenFlags: 7,
      })
      if (rc === OK) this.#handles.push(checkpointHandle)
      else await this.#history.sleep(100)
    }
    return ckptHandle
  }

  async #lock() {
    const [lck, { counts, random }] = [this.#lck, this.#history]
    const { lckHandle } = await lck('saLckInitialize', { version })
    const { lockResourceHandle } = await lck('saLckResourceOpen', {
      lckHandle,
      lockResourceName: 'a',
      resourceFlags: 1,
    })
    if (lockResourceHandle === undefined) return undefined
    const { lockId, lockStatus } = await lck('saLckResourceLock', {
      lockResourceHandle,
      lockMode: 2,
      lockFlags: 0,
      waiterSignal: 0,
    })
    if (lockStatus !== sa.SA_LCK_LOCK_GRANTED) return undefined
    this.#grant = ++counts.grants
    return random.pick([
      () => lck('saLckResourceUnlock', { lockId }),
      () => lck('saLckResourceClose', { lockResourceHandle }),
      () => lck('saLckFinalize', { lckHandle }),
    ])
  }

  async #step(): Promise<void> {
    const { random } = this.#history
    const call =
      (name: string, args = {}) =>
      () =>
        this.#ckpt(name, { checkpointHandle: this.#handles[random.int(2)], ...args })
    const choice = random.int(100)
    if (choice < 60) await this.#write(random.int(2))
    else if (choice < 65) await this.#write(2)
    // As from another thread.
    else if (choice < 70) this.#write(2)
    else if (choice < 75) await this.#confirm('a synchronization', call('saCkptCheckpointSynchronize'))
    else if (choice < 80)
      await this.#confirm('a read', call('saCkptCheckpointRead', { ioVector: [{ sectionId: LASTING }] }))
    else if (choice < 85) await this.#confirm('a deletion', call('saCkptSectionDelete', { sectionId: DELETABLE }))
    else if (choice < 88) call('saCkptSectionDelete', { sectionId: DELETABLE })()
    else await this.#history.sleep(random.int(30))
    if (random.chance(0.002))
      for (let i = 0; i <= 2 * WRITE_BATCHES_MAX; i++) await this.#write(0, WRITE_BATCH_BYTES / 2, LASTING)
  }

  async #write(mode: number, bytes = 4, sectionId = this.#history.random.pick([LASTING, DELETABLE])): Promise<void> {
    const history = this.#history
    const write: Write = { process: this, bytes, grant: this.#grant, appliedTo: new Set() }
    const number = history.writes.push(write) - 1
    const [checkpointHandle, dataBuffer] = [this.#handles[mode], Buffer.alloc(bytes)]
    const hadFailed = history.failed.has(this.#pid)
    dataBuffer.writeUInt32LE(number)
    const { rc } = await (history.random.chance(0.5)
      ? this.#ckpt('saCkptSectionOverwrite', { checkpointHandle, sectionId, dataBuffer })
      : this.#ckpt('saCkptCheckpointWrite', { checkpointHandle, ioVector: [{ sectionId, dataBuffer }] }))
    if (this.#hasExited) return
    const sectionCreationAttributes = { sectionId, expirationTime: NEVER }
    if (rc === sa.SA_AIS_ERR_NOT_EXIST)
      await this.#ckpt('saCkptSectionCreate', { checkpointHandle, sectionCreationAttributes, initialData: LASTING })
    history.check(!hadFailed || rc === sa.SA_AIS_ERR_LIBRARY, `write ${number} hides a failure`)
    if (rc !== OK || write.appliedTo.size > 0) return
    history.counts.early++
    history.check(MODES[mode] !== sa.SA_CKPT_WR_ALL_REPLICAS, `the synchronous write ${number} has returned early`)
    const backlogBytes = [...this.backlog.add(number)].reduce((sum, each) => sum + history.writes[each]!.bytes, 0)
    history.check(backlogBytes <= WRITE_BATCHES_MAX * WRITE_BATCH_BYTES, `the backlog has ${backlogBytes} bytes`)
  }

  async #confirm(what: string, call: () => Promise<{ rc: number }>): Promise<void> {
    const hadBacklog = this.backlog.size > 0
    if ((await call()).rc !== OK || !hadBacklog) return
    this.#history.counts.confirmations++
    this.#history.check(this.backlog.size === 0, `${what} returns OK without the writes ${[...this.backlog]}`)
  }
}

function observeWrites(t: TestContext, history: History): void {
  const { prototype } = CheckpointSections
  const { write, overwrite } = prototype
  t.after(() => Object.assign(prototype, { write, overwrite }))
  prototype.write = function (pieces, time) {
    return write.call(this, pieces, time) ?? void history.applied(this, pieces[0]!.data)
  }
  prototype.overwrite = function (section, data, time) {
    return overwrite.call(this, section, data, time) ?? void history.applied(this, data)
  }
}

it('pipelined SA Forum checkpoint writes keep their guarantees under random faults', async t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 1e12 })
  t.mock.method(process, 'emitWarning', () => {})
  const history = new History()
  const { clock, cpg, random, counts, violations } = history
  observeWrites(t, history)
  const clusters = NODES.map(node => history.startNode(node))
  cpg.reconfigure([NODES])
  let [isDone, isPartitioned] = [false, false]
  const running = Promise.all(
    clusters.map(async cluster => {
      while (counts.processes < PROCESSES) await new Process(history, cluster).run()
    }),
  ).finally(() => {
    isDone = true
  })
  for (let idle = 0; !isDone && violations.length === 0; idle++) {
    if (await turn(cpg)) idle = 0
    if (idle === 0 && !isPartitioned && counts.grants > 0 && random.chance(0.005)) {
      isPartitioned = true
      history.partition().then(() => {
        isPartitioned = false
      })
    }
    if (idle < 3) continue
    assert.ok(clock.nextDueMs < LIMIT_MS, 'a call hangs')
    t.mock.timers.tick(clock.nextDueMs - clock.nowMs)
    clock.moveTo(clock.nextDueMs)
    idle = 0
    await nextTurn()
  }
  assert.deepEqual(violations, [])
  await running
  const coverage = { ...counts, losses: history.failed.size }
  t.diagnostic(JSON.stringify(coverage))
  assert.ok(Math.min(...Object.values(coverage)) > 0)
})
