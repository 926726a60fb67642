// Misbehaving clients of an IPC server in its own process, which must survive and keep serving others.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { after, afterEach, before, beforeEach, describe, it } from 'node:test'
import { DISCONNECT_ID, RingHeader } from '../../../../src/base/wire/ipc-transport.js'
import { HANDSHAKES_MAX, MAX_IPC_MESSAGE_BYTES } from '../../../../src/runtime/ipc/listener.js'
import { eventually } from '../../../support/processes/eventually.js'
import { EchoProcess } from '../../../support/runtime/ipc-echo-process.js'
import {
  abstractName,
  type ChunkLies,
  connectionRequest,
  RawClient,
  RawStream,
} from '../../../support/runtime/ipc-raw-client.js'

const SERVICE = `ipc-hostile-${process.pid}`
const ADDRESS = abstractName(SERVICE)
const WAITING_BYTES = 8 << 20
const EINVAL = 22
const ECHO = 0
const SILENT = 1
const EVENTS = 2

/** A request for `count` events of `bytes` bytes each. */
function events(count: number, bytes: number): Uint8Array {
  return new Uint8Array(Uint32Array.of(count, bytes).buffer)
}

const RINGS = ['request', 'response', 'event'] as const
const FILES = ['header', 'data'] as const

/** The moments at which a client truncates its files. */
const STEPS: readonly { readonly when: string; run(client: RawClient, cut: () => void): void }[] = [
  {
    when: 'before its second request',
    run: (client, cut) => {
      cut()
      client.ring()
    },
  },
  {
    when: 'between writing a request and waking the server',
    run: (client, cut) => {
      client.put(ECHO, new Uint8Array(5000))
      cut()
      client.ring()
    },
  },
  {
    when: 'with many requests waiting',
    run: (client, cut) => {
      for (let i = 0; i < 60; i++) client.put(SILENT)
      client.put(ECHO)
      cut()
      client.ring()
    },
  },
  {
    when: 'before it asks for events',
    run: (client, cut) => {
      client.put(EVENTS, events(100, 5000))
      cut()
      client.ring()
    },
  },
]

const LIES: readonly (readonly [string, ChunkLies, RegExp])[] = [
  ['a chunk with a wrong marker', { magic: 0xa110ced0 }, /a chunk without a valid marker/],
  ['a message of zero length', { length: 0 }, /a message with an invalid length/],
  ['a message shorter than its header', { length: 15 }, /a message with an invalid length/],
  ['a message above the negotiated size', { length: (1 << 20) + 1 }, /a message with an invalid length/],
  ['a message of two gigabytes', { length: 0x7fffffff }, /a message with an invalid length/],
  ['a message of four gigabytes', { length: 0xffffffff }, /a message with an invalid length/],
  ['a header whose size exceeds the message', { size: 17 }, /a header that does not match the message length/],
  ['a header whose size is below the header length', { size: 15 }, /a header that does not match the message length/],
  ['a header with a size below zero', { size: -1 }, /a header that does not match the message length/],
]

describe('the IPC server', () => {
  let server: EchoProcess
  let directory: string
  /** Events before this test. */
  let begun = 0
  const clients: { close(): void }[] = []

  async function connect(): Promise<RawClient> {
    const client = await RawClient.connect(ADDRESS)
    clients.push(client)
    return client
  }

  async function stream(): Promise<RawStream> {
    const raw = await RawStream.connect(ADDRESS)
    clients.push(raw)
    return raw
  }

  /** Waits for a matching line in this test's log, which may appear after its effect. */
  async function said(pattern: RegExp): Promise<void> {
    await server.until(({ message }) => message !== undefined && pattern.test(message), begun)
  }

  /** Checks that the server still serves another client. */
  async function isWell(): Promise<void> {
    const client = await connect()
    const answer = await client.ask(ECHO, Buffer.from('still there?'))
    assert.equal(answer.toString('latin1', 24), 'still there?')
    client.close()
  }

  beforeEach(() => {
    begun = server.events.length
  })

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), 'corosync-ts-ipc-'))
    server = await EchoProcess.start({ service: SERVICE, directory, maxWaitingEventBytes: WAITING_BYTES })
  })

  afterEach(async () => {
    for (const client of clients.splice(0)) client.close()
    await isWell()
    await eventually("only the listener's descriptor to remain", async () => {
      const { active, descriptors } = await server.report()
      return active === 0 && descriptors === 1
    })
    assert.deepEqual(readdirSync(directory), [])
  })

  after(async () => {
    await server?.stop()
    rmSync(directory, { recursive: true, force: true })
  })

  describe('survives a client that truncates', () => {
    let cutOff = 0
    for (const ring of RINGS) {
      for (const file of FILES) {
        for (const size of [0, 4096]) {
          for (const { when, run } of STEPS) {
            it(`the ${file} file of its ${ring} ring buffer to ${size} bytes ${when}`, async () => {
              const logged = server.logs.length
              const client = await connect()
              await client.ask(ECHO)
              run(client, () => client[ring].truncate(file, size))
              await isWell()
              cutOff += server.logs
                .slice(logged)
                .filter(line => line.endsWith('ended: it truncated its shared files')).length
            })
          }
        }
      }
    }

    it('its shared memory files, and logs each access to the truncated memory', () => {
      // Each ring's header and data, in the steps in which the server reads or writes there. No event is sent in three
      // of four steps, and the first 4096 bytes of data hold what the others use.
      assert.ok(cutOff >= 20, `${cutOff}`)
    })
  })

  describe('disconnects a client that writes', () => {
    for (const [what, lies, reason] of LIES) {
      it(what, async () => {
        const client = await connect()
        client.put(ECHO, new Uint8Array(0), lies)
        client.ring()
        await client.untilClosed()
        await said(reason)
      })
    }

    for (const ring of ['response', 'event'] as const) {
      it(`a read position that lies outside its ${ring} ring buffer`, async () => {
        const client = await connect()
        client[ring].setHeaderWord(RingHeader.readPosition, client[ring].wordSize)
        client.put(EVENTS, events(1, 4))
        client.ring()
        await client.untilClosed()
        await said(/a position outside its ring buffer/)
      })
    }

    it('a message count that exceeds the number of messages in its ring buffer', async () => {
      const client = await connect()
      client.put(SILENT)
      client.request.setHeaderWord(RingHeader.semaphore, 1000)
      client.ring()
      await client.untilClosed()
      await said(/a chunk without a valid marker/)
    })
  })

  it("ignores a client's changes to the ring buffer header fields that the server owns", async () => {
    const client = await connect()
    const { request, response } = client
    for (const ring of [request, response]) ring.setHeaderWord(RingHeader.wordSize, 1)
    request.setHeaderWord(RingHeader.readPosition, 0x7fffffff)
    response.setHeaderWord(RingHeader.writePosition, 0x7fffffff)
    assert.equal((await client.ask(ECHO, Buffer.from('abc'))).toString('latin1', 24), 'abc')
  })

  it('closes a connection on a disconnect request', async () => {
    const client = await connect()
    const logged = server.logs.length
    client.put(DISCONNECT_ID)
    client.ring()
    await client.untilClosed()
    assert.equal(server.logs.length, logged)
  })

  it('disconnects a client that leaves too many events unread, and frees those events', async () => {
    const client = await connect()
    client.put(EVENTS, events(12, 1_000_000))
    client.ring()
    await client.untilClosed()
    await said(/has 8 unread events/)
  })

  describe('refuses', () => {
    for (const wish of [MAX_IPC_MESSAGE_BYTES + 1, 0xffffffff]) {
      it(`a handshake that asks for an excessive message size of ${wish} bytes`, async () => {
        const raw = await stream()
        assert.equal((await raw.handshake(wish)).error, -EINVAL)
        await eventually('end', () => raw.closed)
      })
    }

    it('a truncated or invalid handshake', async () => {
      const other = connectionRequest(1 << 20)
      other.writeInt32LE(0, 0)
      for (const words of [connectionRequest(1 << 20).subarray(0, 23), other]) {
        const raw = await stream()
        raw.socket.write(words)
        await eventually('end', () => raw.closed)
        assert.equal(raw.received, 0)
      }
    })
  })

  it('accepts a handshake that asks for the largest allowed message size', async () => {
    const client = await RawClient.connect(ADDRESS, MAX_IPC_MESSAGE_BYTES)
    clients.push(client)
    assert.equal(client.handshake.maxMessage, MAX_IPC_MESSAGE_BYTES)
    assert.equal((await client.ask(ECHO, Buffer.from('abc'))).toString('latin1', 24), 'abc')
  })

  it('never negotiates a message size that is smaller than its own handshake response', async () => {
    const client = await RawClient.connect(ADDRESS, 0)
    clients.push(client)
    assert.equal(client.handshake.maxMessage, 12328)
    assert.equal((await client.ask(ECHO, Buffer.from('abc'))).toString('latin1', 24), 'abc')
  })

  it('drops the oldest connections that have sent no handshake when there are too many', async () => {
    const silent: RawStream[] = []
    for (let i = 0; i < HANDSHAKES_MAX; i++) {
      // A complete handshake shows that the server has emptied its listen backlog, which holds 128 connections.
      if (i % 64 === 32) await isWell()
      silent.push(await stream())
    }
    assert.ok(silent.every(raw => !raw.closed))
    await isWell()
    await eventually('end of the oldest', () => silent[0]!.closed)
    assert.ok(silent.slice(1).every(raw => !raw.closed))
  })

  it('deletes no files through a symbolic link that a client has put in place of its directory', async () => {
    const client = await connect()
    const own = dirname(client.handshake.request)
    const others = join(directory, 'others')
    mkdirSync(others)
    for (const name of readdirSync(own)) writeFileSync(join(others, name), 'precious')
    const moved = join(directory, 'moved')
    renameSync(own, moved)
    symlinkSync(others, own)
    client.close()
    await eventually(async () => (await server.report()).active === 0)
    assert.equal(readdirSync(others).length, 6)
    assert.equal(readdirSync(directory).includes(basename(own)), true)
    for (const path of [own, others, moved]) rmSync(path, { recursive: true, force: true })
  })

  it('tolerates a client that deletes its shared memory files', async () => {
    const client = await connect()
    rmSync(dirname(client.handshake.request), { recursive: true })
    assert.equal((await client.ask(ECHO, Buffer.from('abc'))).toString('latin1', 24), 'abc')
  })
})
