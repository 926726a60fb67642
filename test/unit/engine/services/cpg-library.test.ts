// What programs send to and get from the closed-process-group service, as bytes (spec: services 2.2, 2.3).
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { readDelivery, readMembershipEvent, readRingEvent } from '../../../../src/base/wire/cpg-ipc.js'
import {
  ANSWERED_GUARANTEE,
  CpgSafetyEvent,
  JOIN_EARLY_RECEIPTS,
  JOIN_SAFELY,
  JOIN_SAFETY_FLAGS,
  readSafetyEvent,
} from '../../../../src/base/wire/cpg-safety-ipc.js'
import { ITERATIONS_MAX } from '../../../../src/engine/services/cpg/library.js'
import { ZERO_COPY_BUFFERS_MAX } from '../../../../src/engine/services/cpg/zero-copy.js'
import { FakeCluster } from '../../../support/engine/fake-ring.js'
import { errorOf, hex, LibraryClient } from '../../../support/engine/library-client.js'
import { type ServiceNode, startNode } from '../../../support/engine/service-node.js'

class World {
  readonly cluster = new FakeCluster()
  readonly nodes: readonly ServiceNode[]
  readonly ring

  constructor(count: number) {
    const ids = Array.from({ length: count }, (_, i) => i + 1)
    this.nodes = ids.map(id => startNode(this.cluster, id))
    this.ring = this.cluster.form(ids)
    this.rest()
  }

  rest(): void {
    this.cluster.run(this.ring)
  }

  program(node: number, pid: number): LibraryClient {
    const { layer, cpg } = this.nodes[node - 1]!
    return new LibraryClient(cpg.library, { pid, port: layer.port })
  }
}

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

function setName(bytes: Uint8Array, name: string): void {
  new DataView(bytes.buffer).setUint32(16, name.length, true)
  bytes.set(new TextEncoder().encode(name), 24)
}

function join(client: LibraryClient, name: string, flags = 0): number {
  const answer = client.request(0, 168, (view, bytes) => {
    setName(bytes, name)
    view.setUint32(152, client.pid, true)
    view.setUint32(160, flags, true)
  })
  assert.equal(answer?.byteLength, 24)
  return errorOf(answer)
}

function mcast(client: LibraryClient, data: string, guarantee = 2): void {
  const answer = client.request(2, 40 + data.length, (view, bytes) => {
    view.setUint32(24, guarantee, true)
    view.setUint32(32, data.length, true)
    bytes.set(new TextEncoder().encode(data), 40)
  })
  assert.equal(answer, undefined, 'a multicast is never answered')
}

describe('a client that joins a CPG group', () => {
  it('gets the join response, then the group membership event, then the ring membership event if it requested one', () => {
    const world = new World(3)
    const others = [world.program(1, 0xd8), world.program(2, 0xe1)]
    for (const other of others) join(other, 'g')
    world.rest()
    const program = world.program(1, 0x67f7)
    assert.equal(join(program, 'g', 1), CsError.OK)
    assert.deepEqual(program.events, [])
    world.rest()
    const [change, ring] = program.look()
    // The recorded event of a C daemon (spec: services 2.3), with other process ids.
    const recorded = hex(`
      04 00 00 00 .. .. .. .. 18 01 00 00 .. .. .. .. 01 00 00 00 .. .. .. .. 01 00 00 00 00 00 00 00 67`)
    assert.deepEqual(change?.subarray(0, recorded.length), recorded)
    assert.equal(change?.length, 184 + 4 * 24)
    const seen = readMembershipEvent(change, 0, change.length)
    assert.deepEqual(seen?.members, [
      { nodeId: 1, pid: 0xd8, reason: 0 },
      { nodeId: 1, pid: 0x67f7, reason: 0 },
      { nodeId: 2, pid: 0xe1, reason: 0 },
    ])
    assert.deepEqual(seen?.joined, [{ nodeId: 1, pid: 0x67f7, reason: 1 }])
    assert.deepEqual(seen?.left, [])
    assert.equal(ring?.length, 48 + 3 * 4, 'four bytes more than the list needs')
    assert.deepEqual(readRingEvent(ring, 0, ring.length)?.members, [1, 2, 3])
  })

  it('gets a specific error code if the join is refused', () => {
    const world = new World(1)
    const program = world.program(1, 5)
    const tooLong = program.request(0, 168, view => view.setUint32(16, 129, true))
    assert.equal(errorOf(tooLong), CsError.NAME_TOO_LONG)
    assert.equal(join(program, 'g', 2), CsError.INVALID_PARAM)
    assert.equal(join(program, 'g'), CsError.OK)
    assert.equal(join(program, 'g'), CsError.EXIST)
    assert.equal(join(world.program(1, 5), 'g'), CsError.EXIST)
  })
})

describe('a client that joins a CPG group with safe delivery', () => {
  /** What two programs on node 1 get while rings come and go; the second one joins with these flags. */
  function run(flags: number): readonly [Uint8Array[], Uint8Array[]] {
    const world = new World(2)
    const [plain, other] = [world.program(1, 10), world.program(1, 11)]
    const safe = () => {
      for (const { layer, queue } of world.nodes) layer.safeReached(queue.position)
    }
    join(plain, 'g', 1)
    world.rest()
    join(other, 'g', 1 | flags)
    world.rest()
    mcast(plain, 'one')
    world.rest()
    safe()
    mcast(plain, 'two')
    world.rest()
    world.cluster.run(world.cluster.form([1, 2]))
    return [plain.look(), other.look()]
  }

  it('gets the usual events, plus a notice of the messages that other nodes may have missed', () => {
    const agreed = run(0)[1]
    const safe = run(JOIN_SAFELY)[1]
    const at = safe.findIndex(event => event[0] === 0 && event[1] === 1)
    const [uncertain] = safe.splice(at, 1)
    assert.deepEqual(readSafetyEvent(uncertain!, 0, uncertain!.length)?.nodes, [1, 2])
    assert.deepEqual(safe, agreed)
    assert.deepEqual(text(safe[at]!.subarray(184)), 'two')
  })

  it('does not change the events that other clients receive', () => {
    assert.deepEqual(run(JOIN_SAFELY)[0], run(0)[0])
  })

  it('gets storage acknowledgements outside the total order only if it opts in, which the 0.3.0 library does not', () => {
    const world = new World(1)
    const { layer, queue } = world.nodes[0]!
    const [current, older] = [world.program(1, 10), world.program(1, 11)]
    join(current, 'g', JOIN_SAFETY_FLAGS)
    join(older, 'g', JOIN_SAFELY | JOIN_EARLY_RECEIPTS)
    world.rest()
    layer.safeReached(queue.position)
    assert.deepEqual([current.look().length, older.look().length], [2, 1])
    for (const isFastPathOn of [true, false]) {
      Object.assign(queue, { isFastPathOn, sendDirect: () => {} })
      mcast(current, 'RM\x024')
      layer.table.expire(0)
      world.rest()
    }
    const messages = [current, older].map(program => program.look().map(event => text(event.subarray(184))))
    assert.deepEqual(messages, [['RM\x024', 'RM\x02)'], ['RM\x02)']])
  })
})

describe("a client's CPG multicast", () => {
  it('reaches all members with exactly the bytes that were sent', () => {
    const world = new World(2)
    const [a, b] = [world.program(1, 10), world.program(2, 20)]
    for (const program of [a, b]) {
      join(program, 'g')
      world.rest()
    }
    for (const program of [a, b]) program.look()
    mcast(a, 'hi')
    world.rest()
    for (const program of [a, b]) {
      const [event] = program.look()
      assert.equal(event?.length, 186)
      const into = { nodeId: 0, pid: 0, dataOff: 0, dataLength: 0, type: 0, total: 0 }
      assert.ok(readDelivery(event, 0, event.length, false, into))
      assert.deepEqual(into, { nodeId: 1, pid: 10, dataOff: 184, dataLength: 2, type: 0, total: 2 })
      assert.equal(text(event.subarray(184)), 'hi')
    }
  })

  it('closes the connection if its declared length exceeds the request', () => {
    const world = new World(1)
    const program = world.program(1, 10)
    program.request(2, 42, view => view.setUint32(32, 3, true))
    assert.equal(program.dropped, 'sent a multicast with an invalid length')
  })

  it("waits in the client's IPC buffer while the Totem send queue is full, and is not lost", () => {
    const world = new World(1)
    const program = world.program(1, 10)
    join(program, 'g')
    world.rest()
    program.look()
    const bytes = new Uint8Array(40 + 60_000)
    const view = new DataView(bytes.buffer)
    view.setInt32(0, 2, true)
    view.setInt32(8, bytes.length, true)
    view.setUint32(32, 60_000, true)
    let taken = 0
    while (program.send(bytes) === 'handled') assert.ok(++taken < 1000, 'the queue has a bound')
    const node = world.nodes[0]!
    const before = node.readyCalls
    world.rest()
    assert.ok(node.readyCalls > before, 'somebody is told when to offer it again')
    assert.equal(program.send(bytes), 'handled')
    world.rest()
    assert.equal(program.look().length, taken + 1)
  })

  it('is confirmed by an event once every node has it, if the client requests that', () => {
    const world = new World(1)
    const program = world.program(1, 10)
    join(program, 'g')
    world.rest()
    const answers = (guarantee: number) => {
      program.look()
      mcast(program, 'a', guarantee)
      world.rest()
      world.nodes[0]!.layer.safeReached(world.nodes[0]!.queue.position)
      return program.look().slice(1)
    }
    const [event, ...others] = answers(ANSWERED_GUARANTEE)
    assert.equal(new DataView(event!.buffer).getInt32(0, true), CpgSafetyEvent.answered)
    assert.deepEqual(readSafetyEvent(event!, 0, event!.length), { messages: 1, nodes: [] })
    assert.deepEqual(others, [])
    // The guarantee values of the C library.
    for (const guarantee of [0, 1, 2, 3]) assert.deepEqual(answers(guarantee), [])
  })
})

describe('unknown requests to the CPG service', () => {
  it('are refused with INVALID_PARAM in a response with id 0', () => {
    const program = new World(1).program(1, 10)
    for (const id of [13, 99, -1]) {
      const answer = program.request(id, 16)
      assert.equal(answer?.byteLength, 24)
      assert.equal(answer?.getInt32(0, true), 0)
      assert.equal(errorOf(answer), CsError.INVALID_PARAM)
    }
    assert.equal(errorOf(program.request(0, 100)), CsError.INVALID_PARAM, 'too short for a join')
  })
})

describe('the CPG zero-copy API', () => {
  /** As libcpg: a file with 56 bytes before the data, and a request that names it. Returns the file's memory. */
  function allocate(program: LibraryClient, size: number, path = '/zero'): DataView {
    const file = new Uint8Array(56 + size)
    program.files.set(path, file)
    const answer = program.request(9, 152, (view, bytes) => {
      view.setUint32(16, file.length, true)
      bytes.set(new TextEncoder().encode(path), 24)
    })
    assert.deepEqual([answer?.byteLength, answer?.getInt32(0, true)], [24, 0])
    return new DataView(file.buffer)
  }

  function send(program: LibraryClient, file: DataView, length: number): number {
    file.setUint32(48, length, true)
    const answer = program.request(11, 24, view => view.setUint32(16, file.getUint32(8, true), true))
    assert.deepEqual([answer?.byteLength, answer?.getInt32(0, true)], [24, 2])
    return errorOf(answer)
  }

  function free(program: LibraryClient, file: DataView): number {
    return errorOf(program.request(10, 32, view => view.setUint32(24, file.getUint32(8, true), true)))
  }

  function member(world: World): LibraryClient {
    const program = world.program(1, 10)
    join(program, 'g')
    world.rest()
    program.look()
    return program
  }

  it('multicasts the current contents of a shared buffer on each send', () => {
    const world = new World(1)
    const program = member(world)
    const [first, second] = [allocate(program, 100), allocate(program, 60_000)]
    for (const [file, data] of [
      [first, 'one'],
      [second, 'two'],
      [first, 'three'],
    ] as const) {
      new Uint8Array(file.buffer).set(new TextEncoder().encode(data), 56)
      assert.equal(send(program, file, data.length), CsError.OK)
    }
    world.rest()
    assert.deepEqual(
      program.look().map(event => text(event.subarray(184))),
      ['one', 'two', 'three'],
    )
    assert.deepEqual([free(program, first), program.shared], [CsError.OK, 1])
    assert.equal(send(program, first, 3), CsError.INVALID_PARAM, 'the buffer has gone')
    program.disconnect()
    assert.equal(program.shared, 0)
  })

  it('returns a specific error code if a message cannot be sent', () => {
    const world = new World(1)
    const nonMember = world.program(1, 11)
    assert.equal(send(nonMember, allocate(nonMember, 10), 1), CsError.NOT_EXIST, 'it is in no group')
    const program = member(world)
    const file = allocate(program, 10)
    assert.equal(send(program, file, 11), CsError.INVALID_PARAM)
    assert.equal(send(nonMember, file, 1), CsError.NOT_EXIST, 'numbers of buffers are those of a program')
    const unusable = new DataView(new ArrayBuffer(64))
    assert.equal(send(program, unusable, 1), CsError.NO_RESOURCES)
    let sent = 0
    const large = allocate(program, 60_000)
    while (send(program, large, 60_000) === CsError.OK) assert.ok(++sent < 1000, 'the queue has a bound')
    assert.equal(send(program, large, 60_000), CsError.TRY_AGAIN)
    world.rest()
    assert.equal(program.look().length, sent)
  })

  it('accepts messages up to the maximum deliverable size, from buffers of any size', () => {
    const world = new World(1)
    const program = member(world)
    const longest = 1_048_392
    for (const size of [longest, 2_000_000]) {
      const file = allocate(program, size)
      assert.equal(send(program, file, longest), CsError.OK)
      world.rest()
      assert.deepEqual(
        program.look().map(event => event.length),
        [2 ** 20],
      )
      assert.equal(send(program, file, longest + 1), CsError.TOO_BIG)
    }
  })

  it('limits the number of shared buffers, and still deletes the backing file of a refused buffer', () => {
    const program = member(new World(1))
    for (let i = 0; i < ZERO_COPY_BUFFERS_MAX; i++) allocate(program, 1)
    const file = allocate(program, 1)
    assert.deepEqual([program.shared, program.files.size], [ZERO_COPY_BUFFERS_MAX, 0])
    assert.equal(send(program, file, 1), CsError.NO_RESOURCES)
  })
})

describe('a CPG client can', () => {
  it('query the members of any group without joining it', () => {
    const world = new World(1)
    join(world.program(1, 10), 'g')
    world.rest()
    const ask = (name: string) => world.program(1, 11).request(3, 152, (_, bytes) => setName(bytes, name))
    const known = ask('g')
    assert.equal(known?.byteLength, 9248)
    assert.equal(known?.getUint32(24, true), 1)
    assert.equal(known?.getUint32(40, true), 10)
    assert.equal(ask('h')?.getUint32(24, true), 0)
  })

  it('query the local node id', () => {
    const answer = new World(1).program(1, 10).request(4, 16)
    assert.equal(answer?.getInt32(0, true), 7)
    assert.equal(answer?.byteLength, 32)
    assert.equal(answer?.getUint32(24, true), 1)
  })

  it('iterate over group members until the end of the list', () => {
    const world = new World(1)
    const program = world.program(1, 10)
    join(program, 'g')
    world.rest()
    const opened = program.request(5, 160, view => view.setUint32(152, 3, true))
    assert.equal(opened?.byteLength, 32)
    const handle = opened?.getUint32(24, true) ?? 0
    const next = () => program.request(6, 24, view => view.setUint32(16, handle, true))
    const entry = next()
    assert.equal(entry?.byteLength, 168)
    assert.equal(entry?.getUint32(160, true), 1)
    assert.equal(entry?.getUint32(164, true), 10)
    const end = next()
    assert.equal(errorOf(end), CsError.NO_SECTIONS)
    assert.equal(end?.byteLength, 168)
    const close = () => errorOf(program.request(7, 24, view => view.setUint32(16, handle, true)))
    assert.equal(close(), CsError.OK)
    assert.equal(close(), CsError.LIBRARY)
    assert.equal(errorOf(next()), CsError.LIBRARY)
    assert.equal(errorOf(program.request(5, 160, view => view.setUint32(152, 4, true))), CsError.INVALID_PARAM)
  })

  it('iterate over all groups, whatever the unused group name field contains', () => {
    const program = new World(1).program(1, 10)
    const open = (type: number) =>
      program.request(5, 160, view => {
        // The length of the name, as the library leaves it.
        view.setUint32(16, 0xdeadbeef, true)
        view.setUint32(152, type, true)
      })
    assert.equal(errorOf(open(1)), CsError.OK)
    assert.equal(errorOf(open(2)), CsError.NAME_TOO_LONG)
    assert.equal(errorOf(open(3)), CsError.OK)
  })

  it('open only a limited number of iterations, which are closed when it disconnects', () => {
    const world = new World(1)
    const program = world.program(1, 10)
    const open = (of: LibraryClient) => of.request(5, 160, view => view.setUint32(152, 1, true))
    for (let i = 0; i < ITERATIONS_MAX; i++) assert.equal(errorOf(open(program)), CsError.OK)
    assert.equal(errorOf(open(program)), CsError.NO_RESOURCES)
    const other = world.program(1, 11)
    const handle = open(other)?.getUint32(24, true) ?? 0
    other.disconnect()
    const next = program.request(6, 24, view => view.setUint32(16, handle, true))
    assert.equal(errorOf(next), CsError.LIBRARY)
  })
})

describe('a CPG client that exits', () => {
  it('is reported to its group as down, whether it finalizes its handle or just disconnects', () => {
    const world = new World(2)
    const [polite, rude, witness] = [world.program(1, 10), world.program(1, 11), world.program(2, 20)]
    for (const program of [polite, rude, witness]) {
      join(program, 'g')
      world.rest()
    }
    witness.look()
    polite.look()
    assert.equal(errorOf(polite.request(8, 16)), CsError.OK)
    world.rest()
    polite.disconnect()
    rude.disconnect()
    world.rest()
    const left = witness.look().map(event => readMembershipEvent(event, 0, event.length)?.left)
    assert.deepEqual(left, [[{ nodeId: 1, pid: 10, reason: 5 }], [{ nodeId: 1, pid: 11, reason: 5 }]])
    assert.deepEqual(polite.look(), [], 'nothing after its end')
  })
})
