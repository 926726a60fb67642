import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Owner } from '../../../../src/coordination/claims/tickets.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import {
  SA_CKPT_CHECKPOINT_COLLOCATED,
  SA_CKPT_CHECKPOINT_CREATE,
  SA_CKPT_CHECKPOINT_READ,
  SA_CKPT_CHECKPOINT_WRITE,
  SA_CKPT_DEFAULT_SECTION_ID,
  SA_CKPT_GENERATED_SECTION_ID,
  SA_CKPT_SECTION_VALID,
  SA_CKPT_SECTIONS_ANY,
  SA_CKPT_SECTIONS_CORRUPTED,
  SA_CKPT_SECTIONS_FOREVER,
  SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME,
  SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME,
  SA_CKPT_WR_ACTIVE_REPLICA,
  SA_CKPT_WR_ACTIVE_REPLICA_WEAK,
  SA_CKPT_WR_ALL_REPLICAS,
  type SaCkptCallbacksT,
  type SaCkptCheckpointCreationAttributesT,
  type SaCkptSectionsChosenT,
  saCkptActiveReplicaSet,
  saCkptCheckpointClose,
  saCkptCheckpointOpen,
  saCkptCheckpointOpenAsync,
  saCkptCheckpointRead,
  saCkptCheckpointRetentionDurationSet,
  saCkptCheckpointStatusGet,
  saCkptCheckpointSynchronize,
  saCkptCheckpointSynchronizeAsync,
  saCkptCheckpointUnlink,
  saCkptCheckpointWrite,
  saCkptDispatch,
  saCkptFinalize,
  saCkptInitialize,
  saCkptSectionCreate,
  saCkptSectionDelete,
  saCkptSectionExpirationTimeSet,
  saCkptSectionIterationFinalize,
  saCkptSectionIterationInitialize,
  saCkptSectionIterationNext,
  saCkptSectionOverwrite,
  saCkptSelectionObjectGet,
} from '../../../../src/saforum/ckpt/api.js'
import { type CheckpointCommand, encodeCheckpointCommand } from '../../../../src/saforum/ckpt/layout.js'
import { ckptStateOf } from '../../../../src/saforum/ckpt/replica.js'
import { CheckpointTable } from '../../../../src/saforum/ckpt/state.js'
import * as ais from '../../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import { type Programs, threePrograms } from '../../../support/coordination/fake-programs.js'
import { fakeCluster, quiesce, turn } from '../../../support/library/fake-cluster.js'
import { eventually, until, WAIT_MS } from '../../../support/processes/eventually.js'
import { randomFrom } from '../../../support/testbed/faults.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const READ = SA_CKPT_CHECKPOINT_READ
const WRITE = SA_CKPT_CHECKPOINT_WRITE
const CREATE = SA_CKPT_CHECKPOINT_CREATE
const MS = ais.SA_TIME_ONE_MILLISECOND

/** The attributes that openais' testckpt uses. */
const ATTRIBUTES: SaCkptCheckpointCreationAttributesT = {
  creationFlags: SA_CKPT_WR_ALL_REPLICAS,
  checkpointSize: 100_000,
  retentionDuration: ais.SA_TIME_ONE_HOUR,
  maxSections: 5,
  maxSectionSize: 200_000,
  maxSectionIdSize: 10,
}

const SEEDS = 8
const RINGS = [[[1, 2, 3]], [[1], [2, 3]], [[1, 2], [3]], [[1, 3], [2]], [[1], [2], [3]]]

const bytesOf = (text: string) => new TextEncoder().encode(text)
const textOf = (bytes: Uint8Array | undefined) => (bytes === undefined ? undefined : new TextDecoder().decode(bytes))
const inMs = (ms: number) => BigInt(Date.now() + ms) * MS

async function initialize(cluster: Cluster, callbacks: SaCkptCallbacksT = {}): Promise<bigint> {
  saUseCluster(cluster)
  const { rc, ckptHandle } = await saCkptInitialize(callbacks, VERSION)
  assert.equal(rc, ais.SA_AIS_OK)
  return ckptHandle!
}

/** Programs on three nodes, each with the service. */
class Service {
  readonly handles: readonly bigint[]
  readonly programs: Programs

  private constructor(programs: Programs, handles: readonly bigint[]) {
    this.programs = programs
    this.handles = handles
  }

  static async start(callbacks?: SaCkptCallbacksT): Promise<Service> {
    const handles: bigint[] = []
    const programs = await threePrograms(async cluster => {
      handles[cluster.nodeId - 1] = await initialize(cluster, callbacks)
      await ckptStateOf(cluster).known()
    })
    return new Service(programs, handles)
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.programs.run(promise)
  }

  async rc(promise: Promise<{ rc: number }>): Promise<number> {
    return (await this.run(promise)).rc
  }

  /** A handle of the checkpoint 'c'. Without attributes, it must be there. */
  async open(
    options: Partial<SaCkptCheckpointCreationAttributesT> | undefined = {},
    { handle = this.handles[0]!, flags = READ | WRITE, name = 'c' } = {},
  ): Promise<bigint> {
    const attributes = { ...ATTRIBUTES, ...options }
    const opened = await this.run(saCkptCheckpointOpen(handle, name, attributes, flags | CREATE, 0n))
    assert.equal(opened.rc, ais.SA_AIS_OK)
    return opened.checkpointHandle!
  }

  reopen(handle = this.handles[0]!): Promise<{ rc: number; checkpointHandle?: bigint }> {
    return this.run(saCkptCheckpointOpen(handle, 'c', undefined, READ | WRITE))
  }

  async create(checkpoint: bigint, id: string, data = '', expirationTime = ais.SA_TIME_END): Promise<number> {
    return this.rc(saCkptSectionCreate(checkpoint, { sectionId: bytesOf(id), expirationTime }, bytesOf(data)))
  }

  /** The text of the section, or the code of the error. */
  async read(checkpoint: bigint, id = ''): Promise<string | number | undefined> {
    const { rc, ioVector } = await this.run(saCkptCheckpointRead(checkpoint, [{ sectionId: bytesOf(id) }]))
    return rc === ais.SA_AIS_OK ? textOf(ioVector![0]!.dataBuffer) : rc
  }

  /** How much the first node keeps for all checkpoints. */
  async stateSize(): Promise<number> {
    return (await this.run(ckptStateOf(this.programs.a).known())).snapshot().length
  }

  async names(): Promise<readonly string[]> {
    return Array.from((await this.run(ckptStateOf(this.programs.a).known())).named(), ({ name }) => name)
  }
}

// Run concurrently, so that the tests do not wait for each other's deadlines.
describe('SA Forum checkpoints', { concurrency: true }, () => {
  it('open asynchronously, and have a default section if maxSections is 1 (CKPT-1)', async () => {
    const opened: unknown[] = []
    const service = await Service.start({
      saCkptCheckpointOpenCallback: (invocation, handle, error) => opened.push(invocation, handle, error),
    })
    const [handle] = service.handles as [bigint]
    const attributes = { ...ATTRIBUTES, maxSections: 1 }
    const { selectionObject } = await saCkptSelectionObjectGet(handle)
    assert.equal((await saCkptCheckpointOpenAsync(handle, 16n, 'c', attributes, READ | CREATE)).rc, ais.SA_AIS_OK)
    await service.run(selectionObject!.wait())
    assert.equal(opened.length, 0)
    await saCkptDispatch(handle, ais.SA_DISPATCH_ALL)
    assert.deepEqual([opened[0], opened[2]], [16n, ais.SA_AIS_OK])
    assert.equal(await service.rc(saCkptCheckpointClose(opened[1] as bigint)), ais.SA_AIS_OK)

    const checkpoint = await service.open(attributes)
    assert.equal(await service.read(checkpoint), '')
    const text = 'a'.repeat(56)
    const element = { sectionId: SA_CKPT_DEFAULT_SECTION_ID, dataBuffer: bytesOf(text) }
    assert.equal(await service.rc(saCkptCheckpointWrite(checkpoint, [element])), ais.SA_AIS_OK)
    assert.equal(await service.read(checkpoint), text)
  })

  it('delete a section when it expires (CKPT-2)', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    await service.create(checkpoint, 'a', 'x')
    assert.equal(await service.read(checkpoint, 'a'), 'x')
    const expirationTime = inMs(4000)
    const set = saCkptSectionExpirationTimeSet(checkpoint, bytesOf('a'), expirationTime)
    assert.equal(await service.rc(set), ais.SA_AIS_OK)
    await until('the expiry', WAIT_MS, async () => (await service.read(checkpoint, 'a')) !== 'x' || undefined)
    assert.ok(inMs(0) >= expirationTime)
    assert.equal(await service.read(checkpoint, 'a'), ais.SA_AIS_ERR_NOT_EXIST)
  })

  it('stay usable after an unlink, alongside a new checkpoint of the same name (CKPT-3)', async () => {
    const service = await Service.start()
    const old = await service.open()
    await service.create(old, 'a', 'old')
    assert.equal(await service.rc(saCkptCheckpointUnlink(service.handles[1]!, 'c')), ais.SA_AIS_OK)
    assert.equal(await service.rc(saCkptCheckpointUnlink(service.handles[1]!, 'c')), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal((await service.reopen()).rc, ais.SA_AIS_ERR_NOT_EXIST)
    const next = await service.open()
    assert.equal(await service.read(next, 'a'), ais.SA_AIS_ERR_NOT_EXIST)
    await service.create(next, 'a', 'new')
    assert.deepEqual([await service.read(old, 'a'), await service.read(next, 'a')], ['old', 'new'])
    await service.run(saCkptCheckpointClose(old))
    assert.deepEqual([await service.read(old, 'a'), await service.read(next, 'a')], [ais.SA_AIS_ERR_BAD_HANDLE, 'new'])
  })

  it('enforce the open flags, and reject a duplicate section (CKPT-4)', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    const reader = await service.open({}, { flags: READ })
    assert.equal(await service.create(reader, 'a'), ais.SA_AIS_ERR_ACCESS)
    assert.equal(await service.create(checkpoint, 'a'), ais.SA_AIS_OK)
    assert.equal(await service.create(checkpoint, 'a'), ais.SA_AIS_ERR_EXIST)
    assert.equal(await service.rc(saCkptSectionDelete(checkpoint, bytesOf('a'))), ais.SA_AIS_OK)
    assert.equal(await service.create(checkpoint, 'a'), ais.SA_AIS_OK)
    const writer = await service.open({}, { flags: WRITE })
    assert.equal(await service.read(writer, 'a'), ais.SA_AIS_ERR_ACCESS)
  })

  it('accept repeated writes of large vectors, and list their sections (CKPT-5)', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    for (const id of ['a', 'b']) await service.create(checkpoint, id)
    const dataBuffer = new Uint8Array(127_000).fill(7)
    const vector = ['a', 'b'].map(id => ({ sectionId: bytesOf(id), dataBuffer }))
    for (let n = 0; n < 10; n++) {
      assert.equal(await service.rc(saCkptCheckpointWrite(checkpoint, vector)), ais.SA_AIS_OK)
    }
    const { checkpointStatus } = await service.run(saCkptCheckpointStatusGet(checkpoint))
    assert.deepEqual(checkpointStatus, {
      checkpointCreationAttributes: ATTRIBUTES,
      numberOfSections: 2,
      memoryUsed: 254_000,
    })
    for (let n = 0; n < 5; n++) assert.deepEqual(await sectionsOf(service, checkpoint), ['a', 'b'])
  })

  it('write an I/O vector atomically (CKPT-6)', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    for (const id of ['a', 'b']) await service.create(checkpoint, id, 'old')
    const good = { sectionId: bytesOf('a'), dataBuffer: bytesOf('new') }
    const bad = [
      { sectionId: bytesOf('b'), dataBuffer: bytesOf('new'), dataOffset: ATTRIBUTES.maxSectionSize - 2 },
      { sectionId: bytesOf('b'), dataBuffer: bytesOf('new'), dataSize: 4 },
      { sectionId: bytesOf('b') },
    ]
    for (const element of bad) {
      const result = await service.run(saCkptCheckpointWrite(checkpoint, [good, element]))
      assert.deepEqual(result, { rc: ais.SA_AIS_ERR_INVALID_PARAM, erroneousVectorIndex: 1 })
    }
    assert.equal(await service.read(checkpoint, 'a'), 'old')
    const missing = { sectionId: bytesOf('c') }
    assert.deepEqual(await service.run(saCkptCheckpointRead(checkpoint, [good, missing])), {
      rc: ais.SA_AIS_ERR_NOT_EXIST,
      erroneousVectorIndex: 1,
    })
  })

  it('are kept for their retention time after the last close (CKPT-7)', async () => {
    const service = await Service.start()
    const empty = await service.stateSize()
    const first = await service.open()
    await service.create(first, 'a', 'kept')
    await service.run(saCkptCheckpointClose(first))
    const { checkpointHandle } = await service.reopen()
    assert.equal(await service.read(checkpointHandle!, 'a'), 'kept')
    assert.equal(await service.rc(saCkptCheckpointRetentionDurationSet(checkpointHandle!, 5n * MS)), ais.SA_AIS_OK)
    await service.run(saCkptCheckpointClose(checkpointHandle!))
    await eventually(async () => (await service.stateSize()) === empty)
    assert.equal((await service.reopen()).rc, ais.SA_AIS_ERR_NOT_EXIST)
  })

  it('are not found after their retention time, even before the expiry timer fires', async () => {
    const service = await Service.start()
    const [handle, other] = service.handles as [bigint, bigint]
    const afterClose = async (call: () => Promise<{ rc: number }>) => {
      const checkpoint = await service.open({ retentionDuration: 100n })
      return service.rc(saCkptCheckpointClose(checkpoint).then(call))
    }
    assert.equal(await afterClose(() => saCkptCheckpointUnlink(handle, 'c')), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await afterClose(() => saCkptCheckpointOpen(handle, 'c', undefined, READ)), ais.SA_AIS_ERR_NOT_EXIST)
    const create = () => saCkptCheckpointOpen(handle, 'c', { ...ATTRIBUTES, maxSections: 4 }, CREATE)
    assert.equal(await afterClose(create), ais.SA_AIS_OK)
    assert.equal((await service.reopen(other)).rc, ais.SA_AIS_OK)
  })

  it('can be reopened with a different retention time, but not with different limits (CKPT-8)', async () => {
    const service = await Service.start()
    await service.open({ retentionDuration: 5000n * MS })
    const again = await service.open({ retentionDuration: 9000n * MS })
    const { checkpointStatus } = await service.run(saCkptCheckpointStatusGet(again))
    assert.equal(checkpointStatus!.checkpointCreationAttributes.retentionDuration, 5000n * MS)
    const other = saCkptCheckpointOpen(service.handles[1]!, 'c', { ...ATTRIBUTES, maxSections: 6 }, READ | CREATE)
    assert.equal(await service.rc(other), ais.SA_AIS_ERR_EXIST)
  })

  it('are available to a node that joins later, and expire on time (CKPT-9)', async () => {
    const service = await Service.start()
    const { cpg } = service.programs
    cpg.crash(cpg.nodes.get(3)!)
    cpg.reconfigure([[1, 2]])
    const empty = await service.stateSize()
    const checkpoint = await service.open({ retentionDuration: 5n * MS })
    await service.create(checkpoint, 'a', 'stays')
    await service.create(checkpoint, 'b', 'expires', inMs(8000))

    const third = fakeCluster(cpg, 3).cluster
    cpg.reconfigure([[1, 2, 3]])
    const { checkpointHandle } = await service.reopen(await initialize(third))
    assert.deepEqual(await sectionsOf(service, checkpointHandle!), ['a', 'b'])
    assert.equal(await service.read(checkpointHandle!, 'a'), 'stays')
    await until(
      'the expiry',
      WAIT_MS,
      async () => (await service.read(checkpointHandle!, 'b')) === ais.SA_AIS_ERR_NOT_EXIST || undefined,
    )
    assert.equal(await service.create(checkpoint, 'b', 'again'), ais.SA_AIS_OK)
    assert.equal(await service.read(checkpointHandle!, 'b'), 'again')
    for (const handle of [checkpoint, checkpointHandle!]) await service.run(saCkptCheckpointClose(handle))
    await eventually(async () => (await service.stateSize()) === empty)
  })

  it('are closed automatically when the node that had them open fails (CKPT-10)', async () => {
    const service = await Service.start()
    const { cpg } = service.programs
    const empty = await service.stateSize()
    const [, handle] = service.handles as [bigint, bigint]
    const unlinked = await service.open({}, { handle })
    await service.create(unlinked, 'a', 'x')
    await service.run(saCkptCheckpointUnlink(handle, 'c'))
    cpg.crash(cpg.nodes.get(2)!)
    cpg.reconfigure([[1, 3]])
    await eventually(async () => (await service.stateSize()) === empty)

    await service.open({ retentionDuration: 2000n * MS }, { handle: service.handles[2]! })
    const second = fakeCluster(cpg, 2).cluster
    cpg.reconfigure([[1, 2, 3]])
    await service.run(initialize(second))
    await quiesce(cpg)
    await service.run(ckptStateOf(second).table(false))
    cpg.crash(cpg.nodes.get(3)!)
    cpg.reconfigure([[1, 2]])
    assert.notEqual(await service.stateSize(), empty)
    await eventually(async () => (await service.stateSize()) === empty)
  })

  it('are writable on the quorate side, and the other side catches up after the merge (CKPT-11)', async () => {
    const service = await Service.start()
    const { cpg } = service.programs
    const [alone, other] = [await service.open(), await service.open({}, { handle: service.handles[1]! })]
    await service.create(alone, 'a', 'old')
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    const overwrite = (checkpoint: bigint, text: string) =>
      service.rc(saCkptSectionOverwrite(checkpoint, bytesOf('a'), bytesOf(text)))
    assert.equal(await overwrite(alone, 'alone'), ais.SA_AIS_ERR_TRY_AGAIN)
    assert.equal(await overwrite(other, 'new'), ais.SA_AIS_OK)
    assert.equal(await service.read(alone, 'a'), ais.SA_AIS_ERR_TRY_AGAIN)
    const stale = await service.run(saCkptCheckpointRead(alone, [{ sectionId: bytesOf('a') }], { allowStale: true }))
    assert.equal(textOf(stale.ioVector![0]!.dataBuffer), 'old')
    assert.equal((await service.run(saCkptCheckpointStatusGet(alone))).checkpointStatus!.numberOfSections, 1)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.equal(await service.read(alone, 'a'), 'new')
    assert.equal(await overwrite(alone, 'newer'), ais.SA_AIS_OK)
    assert.equal(await service.read(other, 'a'), 'newer')
  })

  it('wait for an active replica to be set if they are collocated (CKPT-12)', async () => {
    const told: unknown[] = []
    const service = await Service.start({ saCkptCheckpointSynchronizeCallback: (...args) => told.push(args) })
    const checkpoint = await service.open({ creationFlags: SA_CKPT_WR_ACTIVE_REPLICA | SA_CKPT_CHECKPOINT_COLLOCATED })
    assert.equal(await service.create(checkpoint, 'a'), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await service.rc(saCkptCheckpointStatusGet(checkpoint)), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await service.rc(saCkptCheckpointSynchronize(checkpoint)), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await service.rc(saCkptCheckpointSynchronizeAsync(checkpoint, 6n)), ais.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await service.rc(saCkptActiveReplicaSet(checkpoint)), ais.SA_AIS_OK)
    assert.equal(await service.create(checkpoint, 'a'), ais.SA_AIS_OK)
    assert.equal(await service.rc(saCkptCheckpointSynchronize(checkpoint, 1000n * MS)), ais.SA_AIS_OK)
    assert.equal(await service.rc(saCkptCheckpointSynchronize(checkpoint, 0n)), ais.SA_AIS_ERR_TIMEOUT)
    const plain = await service.open({}, { name: 'plain' })
    const reader = await service.open({}, { name: 'plain', flags: READ })
    const later = (handle: bigint) => service.rc(saCkptCheckpointSynchronizeAsync(handle, 7n))
    assert.deepEqual([await later(checkpoint), await later(plain), await later(reader)], [1, 20, 11])
    await quiesce(service.programs.cpg)
    await saCkptDispatch(service.handles[0]!, ais.SA_DISPATCH_ALL)
    assert.deepEqual(told, [[7n, ais.SA_AIS_OK]])
    assert.equal(await service.rc(saCkptCheckpointSynchronize(plain)), ais.SA_AIS_ERR_BAD_OPERATION)
    assert.equal(await service.rc(saCkptActiveReplicaSet(plain)), ais.SA_AIS_ERR_BAD_OPERATION)
  })
})

async function sectionsOf(
  service: Service,
  checkpoint: bigint,
  chosen: SaCkptSectionsChosenT = SA_CKPT_SECTIONS_ANY,
  time?: bigint,
): Promise<readonly (string | undefined)[]> {
  const begun = await service.run(saCkptSectionIterationInitialize(checkpoint, chosen, time))
  const handle = begun.sectionIterationHandle!
  const ids: (string | undefined)[] = []
  for (;;) {
    const { rc, sectionDescriptor } = await service.run(saCkptSectionIterationNext(handle))
    if (rc === ais.SA_AIS_ERR_NO_SECTIONS) break
    assert.equal(sectionDescriptor!.sectionState, SA_CKPT_SECTION_VALID)
    ids.push(textOf(sectionDescriptor!.sectionId))
  }
  assert.equal((await saCkptSectionIterationFinalize(handle)).rc, ais.SA_AIS_OK)
  return ids
}

describe('SA Forum checkpoint sections', () => {
  it('can be iterated by expiration time, and are skipped if they are deleted meanwhile', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    const [soon, later] = [inMs(1_000_000), inMs(2_000_000)]
    await service.create(checkpoint, 'soon', '', soon)
    await service.create(checkpoint, 'later', '', later)
    await service.create(checkpoint, 'never')
    const by = (chosen: SaCkptSectionsChosenT) => sectionsOf(service, checkpoint, chosen, later)
    assert.deepEqual(await by(SA_CKPT_SECTIONS_FOREVER), ['never'])
    assert.deepEqual(await by(SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME), ['soon', 'later'])
    assert.deepEqual(await by(SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME), ['later', 'never'])
    assert.deepEqual(await by(SA_CKPT_SECTIONS_CORRUPTED), [])
    const wrong = saCkptSectionIterationInitialize(checkpoint, 6 as never)
    assert.equal(await service.rc(wrong), ais.SA_AIS_ERR_INVALID_PARAM)

    const { sectionIterationHandle } = await service.run(
      saCkptSectionIterationInitialize(checkpoint, SA_CKPT_SECTIONS_ANY),
    )
    await service.run(saCkptSectionDelete(checkpoint, bytesOf('soon')))
    await service.create(checkpoint, 'new')
    const { sectionDescriptor } = await service.run(saCkptSectionIterationNext(sectionIterationHandle!))
    assert.equal(textOf(sectionDescriptor!.sectionId), 'later')
    assert.equal(sectionDescriptor!.expirationTime, later)
    assert.ok(sectionDescriptor!.lastUpdate > inMs(-60_000) && sectionDescriptor!.lastUpdate <= inMs(1))
    // Another node is behind, and must not show what has gone.
    const third = await service.open({}, { handle: service.handles[2]! })
    const begun = await service.run(saCkptSectionIterationInitialize(third, SA_CKPT_SECTIONS_ANY))
    await service.programs.runWithout(3, saCkptSectionDelete(checkpoint, bytesOf('later')))
    const after = await service.run(saCkptSectionIterationNext(begun.sectionIterationHandle!))
    assert.equal(textOf(after.sectionDescriptor!.sectionId), 'never')
    await service.run(saCkptCheckpointClose(checkpoint))
    const next = saCkptSectionIterationNext(sectionIterationHandle!)
    assert.equal(await service.rc(next), ais.SA_AIS_ERR_BAD_HANDLE)
  })

  it('can be read from an offset, and get generated ids if none is given', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    const attributes = { sectionId: SA_CKPT_GENERATED_SECTION_ID, expirationTime: ais.SA_TIME_END }
    const { sectionId } = await service.run(saCkptSectionCreate(checkpoint, attributes, bytesOf('0123456789')))
    assert.equal(sectionId!.length, 8)
    const read = async (dataOffset: number, dataSize: number) => {
      const element = { sectionId: sectionId!, dataOffset, dataSize }
      const { rc, ioVector } = await service.run(saCkptCheckpointRead(checkpoint, [element]))
      return rc === ais.SA_AIS_OK ? `${textOf(ioVector![0]!.dataBuffer)} ${ioVector![0]!.readSize}` : rc
    }
    assert.equal(await read(2, 3), '234 3')
    assert.equal(await read(8, 1_000_000), '89 2')
    assert.equal(await read(10, 1), ' 0')
    assert.equal(await read(11, 1), ais.SA_AIS_ERR_INVALID_PARAM)
  })

  it('are read into buffers of the caller, as in C', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    for (const id of ['a', 'b']) await service.create(checkpoint, id, `${id}2345`)
    const vector = [
      { sectionId: bytesOf('a'), dataBuffer: new Uint8Array(9), dataSize: 9, dataOffset: 1 },
      { sectionId: bytesOf('b'), dataBuffer: new Uint8Array(2) },
    ]
    const { ioVector } = await service.run(saCkptCheckpointRead(checkpoint, vector))
    assert.deepEqual(
      vector.map(({ dataBuffer }) => textOf(dataBuffer)),
      ['2345\0\0\0\0\0', 'b2'],
    )
    assert.deepEqual(
      ioVector!.map(({ readSize }) => readSize),
      [4, 5],
    )
    const wrong = { sectionId: bytesOf('a'), dataBuffer: 'text' as never }
    assert.equal(await service.rc(saCkptCheckpointRead(checkpoint, [wrong])), ais.SA_AIS_ERR_INVALID_PARAM)
  })

  it("store only the requested number of bytes from the caller's buffer", async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    const [id, buffer] = [bytesOf('a'), bytesOf('123456')]
    const attributes = { sectionId: id, expirationTime: ais.SA_TIME_END }
    const create = (...data: [(Uint8Array | undefined)?, number?]) =>
      service.rc(saCkptSectionCreate(checkpoint, attributes, ...data))
    assert.equal(await create(buffer, 7), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await create(undefined, 1), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await create(buffer, 2), ais.SA_AIS_OK)
    assert.equal(await service.read(checkpoint, 'a'), '12')
    assert.equal(await service.rc(saCkptSectionOverwrite(checkpoint, id, buffer, 3)), ais.SA_AIS_OK)
    assert.equal(await service.read(checkpoint, 'a'), '123')
    assert.equal(await service.rc(saCkptSectionOverwrite(checkpoint, id, buffer, 7)), ais.SA_AIS_ERR_INVALID_PARAM)
  })

  it('reject an oversized write as invalid, even if the section does not exist', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    const overwrite = (size: number) =>
      service.rc(saCkptSectionOverwrite(checkpoint, bytesOf('missing'), new Uint8Array(size)))
    assert.equal(await overwrite(ATTRIBUTES.maxSectionSize + 1), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await overwrite(ATTRIBUTES.maxSectionSize), ais.SA_AIS_ERR_NOT_EXIST)
  })
})

describe('the active replica of an SA Forum checkpoint', () => {
  it('stays on its node while a client there has the checkpoint open', async () => {
    const table = new CheckpointTable({ began: () => {}, ended: () => {} })
    const creationFlags = SA_CKPT_WR_ACTIVE_REPLICA | SA_CKPT_CHECKPOINT_COLLOCATED
    const attributes = { ...ATTRIBUTES, creationFlags }
    const [first, second, other] = [1, 2, 3].map(pid => ({ nodeId: pid < 3 ? 1 : 2, pid })) as [Owner, Owner, Owner]
    const apply = (command: CheckpointCommand, owner: Owner) => table.apply(encodeCheckpointCommand(command), owner)
    const open = { kind: 'open', number: 1, name: 'c', attributes, clock: 1 } as const
    const [id] = [first, second, other].map(owner => apply(open, owner).checkpoint!) as [number]
    apply({ kind: 'activate', checkpoint: id }, first)
    table.left([first])
    assert.deepEqual(table.find(id)!.activeReplica, second)
    table.left([second])
    assert.equal(table.find(id)!.activeReplica, undefined)
  })
})

describe('a client of the SA Forum checkpoint service', () => {
  it('reads its own writes without awaiting them, and can reuse its buffers at once', async () => {
    const service = await Service.start()
    const checkpoint = await service.open()
    const { sectionId } = await service.run(
      saCkptSectionCreate(checkpoint, { sectionId: bytesOf('a'), expirationTime: ais.SA_TIME_END }),
    )
    const dataBuffer = bytesOf('new')
    const writing = saCkptCheckpointWrite(checkpoint, [{ sectionId: sectionId!, dataBuffer }])
    const reading = service.read(checkpoint, 'a')
    dataBuffer.fill(0)
    sectionId!.fill(0)
    assert.equal(await reading, 'new')
    assert.equal(await service.rc(writing), ais.SA_AIS_OK)
    assert.deepEqual(await sectionsOf(service, checkpoint), ['a'])
  })
})

describe('a handle of the SA Forum checkpoint service', () => {
  it('does not close the resources of other handles', async () => {
    const service = await Service.start()
    const empty = await service.stateSize()
    const second = await service.run(initialize(service.programs.a))
    const mine = await service.open({ retentionDuration: 0n }, { handle: second, name: 'mine' })
    const shared = await service.open({ retentionDuration: 0n }, { handle: second })
    const other = await service.open({ retentionDuration: 0n })
    // This call is still in flight.
    const late = saCkptCheckpointOpen(second, 'late', { ...ATTRIBUTES, retentionDuration: 0n }, READ | CREATE)
    assert.equal(await service.rc(saCkptFinalize(second)), ais.SA_AIS_OK)
    assert.equal(await service.rc(late), ais.SA_AIS_ERR_BAD_HANDLE)
    for (const handle of [mine, shared]) assert.equal(await service.read(handle, 'a'), ais.SA_AIS_ERR_BAD_HANDLE)
    assert.equal(await service.create(other, 'a'), ais.SA_AIS_OK)
    assert.equal(await service.rc(saCkptFinalize(second)), ais.SA_AIS_ERR_BAD_HANDLE)
    await service.run(saCkptCheckpointClose(other))
    await eventually(async () => (await service.stateSize()) === empty)
  })

  it('reopens its checkpoints after a partition, except those that it has closed', async () => {
    const service = await Service.start()
    const { cpg } = service.programs
    const empty = await service.stateSize()
    const [kept, closed] = [await service.open(), await service.open({}, { name: 'closed' })]
    const lost = await service.open({ retentionDuration: 0n }, { name: 'lost' })
    for (const checkpoint of [kept, closed]) {
      await service.run(saCkptCheckpointRetentionDurationSet(checkpoint, 3000n * MS))
    }
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    assert.equal((await service.run(saCkptCheckpointClose(closed))).rc, ais.SA_AIS_OK)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.equal(await service.create(lost, 'a'), ais.SA_AIS_ERR_BAD_HANDLE)
    // Both would end at the same time.
    await eventually(async () => !(await service.names()).includes('closed'))
    assert.equal(await service.create(kept, 'a'), ais.SA_AIS_OK)
    const gone = saCkptCheckpointOpen(service.handles[1]!, 'closed', undefined, READ)
    assert.equal(await service.rc(gone), ais.SA_AIS_ERR_NOT_EXIST)
    await service.run(saCkptCheckpointClose(kept))
    await eventually(async () => (await service.stateSize()) === empty)
  })

  it('leaks no open checkpoint if the ring partitions while clients open and close', async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = randomFrom(seed)
      const service = await Service.start()
      const { cpg } = service.programs
      const empty = await service.stateSize()
      const attributes = { ...ATTRIBUTES, retentionDuration: 0n, maxSections: 100 }
      const calls: Promise<unknown>[] = []
      const opened: bigint[] = []
      for (let step = 0; step < 60; step++) {
        const choice = random()
        const handle = service.handles[Math.floor(random() * 3)]!
        if (choice < 0.4) {
          const opening = saCkptCheckpointOpen(handle, `${step % 3}`, attributes, READ | WRITE | CREATE)
          calls.push(opening.then(({ checkpointHandle }) => checkpointHandle && opened.push(checkpointHandle)))
        } else if (choice < 0.7 && opened.length > 0) calls.push(saCkptCheckpointClose(opened.shift()!))
        else if (choice < 0.8) cpg.reconfigure(RINGS[Math.floor(random() * RINGS.length)]!)
        else for (let turns = random() * 10; turns > 0; turns--) await turn(cpg)
      }
      cpg.reconfigure([[1, 2, 3]])
      await service.run(Promise.all(calls))
      assert.ok(opened.length > 0)
      await quiesce(cpg)
      const usable: bigint[] = []
      for (const checkpoint of opened) {
        if ((await service.rc(saCkptCheckpointStatusGet(checkpoint))) === ais.SA_AIS_OK) usable.push(checkpoint)
      }
      // Each of them is enough for the checkpoint to stay.
      for (const checkpoint of usable) {
        assert.equal(await service.create(checkpoint, `${checkpoint}`), ais.SA_AIS_OK, `seed ${seed}`)
        await service.run(saCkptCheckpointClose(checkpoint))
      }
      await service.run(Promise.all(service.handles.map(saCkptFinalize)))
      await eventually(async () => (await service.stateSize()) === empty)
    }
  })

  it('rejects invalid arguments', async () => {
    assert.equal((await saCkptInitialize({}, undefined)).rc, ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saCkptInitialize({}, null as never)).rc, ais.SA_AIS_ERR_INVALID_PARAM)
    const other = await saCkptInitialize({}, { ...VERSION, majorVersion: 3 })
    assert.deepEqual(other, { rc: ais.SA_AIS_ERR_VERSION, version: { ...VERSION, majorVersion: 2, minorVersion: 2 } })
    const service = await Service.start({ saCkptCheckpointOpenCallback: (...args) => told.push(args) })
    const told: unknown[] = []
    const [handle] = service.handles as [bigint]
    const open = (options: Partial<SaCkptCheckpointCreationAttributesT> | undefined, flags: number, name = 'c') =>
      service.rc(saCkptCheckpointOpen(handle, name, options && { ...ATTRIBUTES, ...options }, flags))
    assert.equal(await open({}, 8 | CREATE), ais.SA_AIS_ERR_BAD_FLAGS)
    assert.equal(await open(undefined, CREATE), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open({}, READ), ais.SA_AIS_ERR_INVALID_PARAM)
    const wrong = [
      { checkpointSize: 1_000_001 },
      { creationFlags: 0 },
      { creationFlags: 16 },
      { creationFlags: 17 },
      { creationFlags: SA_CKPT_WR_ALL_REPLICAS | SA_CKPT_WR_ACTIVE_REPLICA_WEAK },
      { creationFlags: SA_CKPT_CHECKPOINT_COLLOCATED },
      { maxSectionIdSize: -1 },
      { retentionDuration: -1n },
    ]
    for (const attributes of wrong) assert.equal(await open(attributes, CREATE), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open({}, CREATE, ''), ais.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await open({}, CREATE, 'x'.repeat(257)), ais.SA_AIS_ERR_NAME_TOO_LONG)
    assert.equal(await open({ maxSections: 65_537 }, CREATE), ais.SA_AIS_ERR_NO_RESOURCES)
    assert.equal(await open(undefined, READ), ais.SA_AIS_ERR_NOT_EXIST)

    // The callback reports the error, not the call.
    assert.equal((await saCkptCheckpointOpenAsync(handle, 3n, 'c', undefined, CREATE)).rc, ais.SA_AIS_OK)
    await quiesce(service.programs.cpg)
    await saCkptDispatch(handle, ais.SA_DISPATCH_ONE)
    assert.deepEqual(told, [[3n, ais.SA_HANDLE_INVALID, ais.SA_AIS_ERR_INVALID_PARAM]])
    const checkpoint = await service.open()
    assert.equal((await saCkptCheckpointSynchronizeAsync(checkpoint, 1n)).rc, ais.SA_AIS_ERR_INIT)
    const from = (time: unknown) =>
      service.rc(saCkptSectionIterationInitialize(checkpoint, SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME, time as bigint))
    assert.deepEqual([await from(-1n), await from(null)], Array(2).fill(ais.SA_AIS_ERR_INVALID_PARAM))
    assert.equal(await service.create(checkpoint, 'a', '', inMs(-1000)), ais.SA_AIS_ERR_INVALID_PARAM)
    const set = saCkptSectionExpirationTimeSet(checkpoint, SA_CKPT_DEFAULT_SECTION_ID, inMs(1000))
    assert.equal(await service.rc(set), ais.SA_AIS_ERR_INVALID_PARAM)
  })
})
