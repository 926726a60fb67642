// Both ends of the stream socket, with each listener. STREAM_FUZZ_RUNS and TEST_SEED prolong and vary the fuzzing.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { Errno } from '../../../../../src/base/sys/errno.js'
import { REFRESH_MS } from '../../../../../src/base/sys/socket-directory.js'
import {
  encodeHello,
  encodeHelloReply,
  encodeLevelNotice,
  LEVEL_NOTICE_ID,
} from '../../../../../src/base/wire/stream-socket.js'
import { connectService } from '../../../../../src/runtime/ipc/connect.js'
import { IpcError } from '../../../../../src/runtime/ipc/errors.js'
import { HANDSHAKE_TIMEOUT_MS, HANDSHAKES_MAX, MAX_IPC_MESSAGE_BYTES } from '../../../../../src/runtime/ipc/listener.js'
import { streamSocketPath } from '../../../../../src/runtime/ipc/stream/location.js'
import { clientSocketLimit } from '../../../../../src/runtime/ipc/stream/portable-listener.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { fc } from '../../../../support/properties.js'
import {
  ECHO,
  ENGINES,
  HELLO,
  message,
  numberOf,
  POST,
  RawStream,
  rawHandle,
  StreamRig,
} from '../../../../support/runtime/stream-rig.js'

const MIB = 1 << 20
const NOTHING = new Uint8Array(0)
const FUZZ = { numRuns: Number(process.env.STREAM_FUZZ_RUNS ?? 60) }
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)
const opened: { close(): void }[] = []
let folder: string
let path: string

function keep<T extends { close(): void }>(each: T): T {
  opened.push(each)
  return each
}

function inOwnFolder() {
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'stream-'))
    process.env.COROSYNC_IPC_DIR = folder
    path = streamSocketPath('')
  })
  afterEach(() => {
    for (const each of opened.splice(0).reverse()) each.close()
    rmSync(folder, { recursive: true })
  })
}

async function open(options = {}) {
  const events: number[] = []
  const losses: IpcError[] = []
  const client = await connectService('echo', options, {
    event: (buf, off, len) => events.push(numberOf(buf, off, len)),
    lost: error => losses.push(error),
  })
  return { client: keep(client), events, losses }
}

const damaged = (valid: fc.Arbitrary<Uint8Array>) =>
  fc
    .tuple(valid, fc.array(fc.tuple(fc.nat(63), fc.nat(255)), { maxLength: 2 }), fc.nat(400))
    .map(([bytes, edits, cut]) => {
      const copy = Uint8Array.from(bytes)
      for (const [at, value] of edits) copy[at % copy.length] = value
      return copy.subarray(0, cut + 1)
    })
const anyMessage = fc
  .tuple(fc.constantFrom(ECHO, POST, -3, LEVEL_NOTICE_ID), fc.integer({ min: 16, max: 80 }))
  .map(([id, size]) => message(id, size))
const anyChunks = fc.array(fc.oneof(anyMessage, damaged(anyMessage), fc.uint8Array()))

for (const engine of ENGINES) {
  describe(`the daemon's IPC server for stream sockets (${engine} implementation)`, () => {
    inOwnFolder()

    async function start(options = {}, gid?: number) {
      const rig = keep(new StreamRig(options))
      await rig.listen(engine, path, gid)
      return rig
    }

    it('carries requests and responses up to the negotiated size', async () => {
      await start()
      const { client } = await open()
      for (const size of [28, 2047, 2048, 2049, 300_001, MIB]) {
        const request = message(ECHO, size, size + 1)
        assert.ok(request.subarray(24).equals((await client.request(request)).subarray(24)))
      }
    })

    it('reassembles requests that arrive byte by byte', async () => {
      const rig = await start()
      const { requests } = keep(await rawHandle(path))
      for (const byte of Buffer.concat([message(POST, 21, 1), message(POST, 16, 2)])) {
        requests.socket.write(Uint8Array.of(byte))
        await nextTurn()
        rig.loop.turnAt(rig.server, 0)
      }
      await eventually(() => rig.posts.length === 2)
      assert.deepEqual(rig.posts, [1, 2])
    })

    it('delivers a response only after the events that were sent before it', async () => {
      const rig = await start()
      const { client, events } = await open()
      rig.notify(5000, 28)
      await client.request(message(ECHO))
      assert.deepEqual(events, upTo(5000))
    })

    it('keeps events in order when they overflow the socket buffer', async () => {
      const rig = await start()
      const { events } = await open()
      rig.notify(6000, 1001)
      assert.equal(rig.connections[0]!.statistics.queueing, 1)
      await eventually(() => events.length === 6000)
      assert.deepEqual(events, upTo(6000))
    })

    it('applies backpressure to clients while the Totem ring is busy, and loses no request', async () => {
      const rig = await start()
      const { client } = await open()
      rig.isBusy = true
      let sent = 0
      for (const i of upTo(8)) client.post(message(POST, MIB, i), NOTHING, 2).then(() => sent++)
      await eventually(() => rig.connections[0]!.statistics.receiveRetries > 0)
      await open()
      assert.ok(sent < 4)
      rig.isBusy = false
      rig.server.resume()
      await eventually(() => rig.posts.length === 8 && sent === 8)
      assert.deepEqual(rig.posts, upTo(8))
    })

    it('serves the last requests of a client that exited just before the daemon began to shut down', async () => {
      const rig = await start()
      const { requests, close } = await rawHandle(path)
      requests.socket.write(Buffer.concat(upTo(50).map(i => message(POST, 28, i))))
      close()
      for (const connection of rig.server.service('echo')!.connections) connection.stopMulticasts()
      await eventually(() => rig.server.activeCount === 0)
      assert.deepEqual(rig.posts, upTo(50))
    })

    it('serves the last requests of a client that disconnected while a new ring was synchronising', async () => {
      const rig = await start()
      const { requests, close } = await rawHandle(path)
      rig.server.setRate('echo', 'off2')
      await new Promise(resolve =>
        requests.socket.write(Buffer.concat(upTo(1500).map(i => message(POST, 100, i))), resolve),
      )
      close()
      rig.notify(10, 28)
      await open()
      assert.deepEqual(rig.posts, [])
      rig.server.setRate('echo', 'fast')
      await eventually(() => rig.server.closedCount === 1)
      assert.deepEqual(rig.posts, upTo(1500))
    })

    it('throttles a client that reads no events, and disconnects it when its backlog reaches the limit', async () => {
      const rig = await start({ waitingEventBytes: { each: 8 * MIB, all: 8 * MIB } })
      const { requests } = keep(await rawHandle(path))
      rig.notify(112, MIB / 16)
      requests.socket.write(message(ECHO, 28, 9))
      const notice = await requests.read(24)
      assert.deepEqual([notice.readInt32LE(0), notice.readInt32LE(16)], [LEVEL_NOTICE_ID, 2])
      assert.equal(numberOf(await requests.read(28)), 9)
      rig.notify(112, MIB / 16)
      await requests.closed()
      assert.match(rig.log.at(-1)!, /has \d+ unread events/)
    })

    it('accepts multicasts from a throttled client again once that client has read its events', async () => {
      const rig = await start({ waitingEventBytes: { each: 8 * MIB, all: 8 * MIB } })
      const { client, events } = await open()
      rig.notify(112, MIB / 16)
      assert.equal(rig.connections[0]!.statistics.flowControl, 2)
      await eventually(() => events.length === 112 && !client.isThrottled)
    })

    it('disconnects a client that reads no responses', async () => {
      const rig = await start()
      const { requests } = keep(await rawHandle(path))
      for (const _ of upTo(16)) requests.socket.write(message(ECHO, MIB / 2))
      await eventually(() => rig.server.closedCount === 1)
      assert.match(rig.log.join(), /does not read its responses/)
    })

    it('disconnects a client that sends an invalid message size', async () => {
      const rig = await start()
      for (const size of [0, 15, MIB + 1, 0xffffffff]) {
        const { requests, events } = keep(await rawHandle(path))
        const request = message(POST)
        request.writeUInt32LE(size, 8)
        requests.socket.write(request)
        await events.closed()
        assert.match(rig.log.pop()!, /invalid size/)
      }
    })

    it('delivers pending events when it shuts down, and removes its socket directory', async () => {
      const rig = await start()
      const { events, losses } = await open()
      rig.notify(1000, 28)
      rig.server.closeAll()
      await eventually(() => losses.length > 0)
      assert.deepEqual([events.length, losses[0]!.errno, existsSync(dirname(path))], [1000, Errno.ENOTCONN, false])
      await assert.rejects(open(), { errno: Errno.ECONNREFUSED })
    })

    it('sends a refused client the reason for the refusal', async () => {
      const rig = await start()
      for (const [hello, error] of [
        [{ version: 2 }, CsError.VERSION],
        [{ role: 3 }, CsError.INVALID_PARAM],
        [{ maxMessage: MAX_IPC_MESSAGE_BYTES + 1 }, CsError.INVALID_PARAM],
        [{ service: 'other' }, CsError.NOT_EXIST],
        [{ role: 2 }, CsError.BAD_HANDLE],
      ] as const) {
        const stream = new RawStream(path)
        assert.equal((await stream.greet(hello)).error, error)
        await stream.closed()
      }
      for (const errno of [Errno.EACCES, Errno.EAGAIN]) {
        rig.refusal = -errno
        await assert.rejects(open(), { errno })
      }
    })

    it('accepts each handshake token only once, and does not trust the user id that a client claims', async () => {
      const rig = await start()
      const { token } = await new RawStream(path).greet()
      for (const error of [CsError.OK, CsError.BAD_HANDLE])
        assert.equal((await new RawStream(path).greet({ role: 2, token })).error, error)
      const real = { pid: process.pid, uid: process.getuid!(), gid: process.getgid!() }
      assert.deepEqual(rig.admitted[0], engine === 'native' ? real : { pid: HELLO.pid, uid: -1, gid: -1 })
    })

    it('bounds the number and the age of unfinished handshakes', async () => {
      const rig = await start()
      const silent = new RawStream(path)
      const unpaired: RawStream[] = []
      while (unpaired.length <= HANDSHAKES_MAX) {
        unpaired.push(new RawStream(path))
        await unpaired.at(-1)!.greet()
      }
      await unpaired[0]!.closed()
      assert.equal(unpaired[1]!.socket.closed, false)
      rig.now = HANDSHAKE_TIMEOUT_MS
      for (const stream of [silent, ...unpaired]) await stream.closed()
    })

    it('refuses to take over a socket that another process is listening on', async () => {
      await start()
      const { mode } = statSync(dirname(path))
      for (const other of ENGINES)
        await assert.rejects(keep(new StreamRig()).listen(other, path), /another process is listening/)
      assert.equal(statSync(dirname(path)).mode, mode)
      await open()
    })

    it("does not remove another server's socket that has replaced its own", async () => {
      const first = await start()
      rmSync(path)
      await start()
      first.server.closeAll()
      await open()
    })

    it('logs a message when its socket file has been removed', async ({ mock }) => {
      mock.timers.enable({ apis: ['setInterval'] })
      const rig = await start()
      rmSync(path)
      mock.timers.tick(REFRESH_MS)
      await eventually(() => /was removed/.test(rig.log.join()))
      opened.pop()!.close()
    })

    it('replaces a stale socket, and sets the mode of its directory', async () => {
      for (const [gid, mode] of [
        [undefined, 0o700],
        [process.getgid!(), 0o710],
      ] as const) {
        mkdirSync(dirname(path), 0o751)
        const old = createServer().listen(join(folder, 'old'))
        await once(old, 'listening')
        linkSync(join(folder, 'old'), path)
        old.close()
        const rig = await start({}, gid)
        assert.equal(statSync(dirname(path)).mode & 0o777, engine === 'native' ? 0o755 : mode)
        await open()
        rig.server.closeAll()
      }
    })

    it('refuses a socket directory that another user could control, and so do its clients', async () => {
      const refused = async (message: RegExp) => {
        await assert.rejects(start(), { message })
        await assert.rejects(open(), { message, errno: Errno.EACCES })
      }
      symlinkSync(folder, dirname(path))
      await refused(/is not a directory/)
      rmSync(dirname(path), { recursive: true })
      mkdirSync(dirname(path))
      chmodSync(dirname(path), 0o775)
      await refused(/is writable by other users/)
      chmodSync(dirname(path), 0o700)
      chmodSync(folder, 0o777)
      await refused(/can be replaced by other users/)
      chmodSync(folder, 0o1777)
      writeFileSync(path, '')
      await assert.rejects(start(), /is not a socket/)
    })

    it('survives clients that send arbitrary bytes, and keeps no state for them', async () => {
      const rig = await start()
      const { client } = await open()
      const descriptors = rig.loop.size
      await fc.assert(
        fc.asyncProperty(
          damaged(fc.constant(encodeHello(HELLO))),
          anyChunks,
          fc.uint8Array(),
          async (hello, chunks, noise) => {
            const stranger = new RawStream(path)
            stranger.socket.write(hello)
            const { requests, events, close } = await rawHandle(path)
            events.socket.write(noise)
            for (const chunk of chunks) requests.socket.write(chunk)
            assert.equal(numberOf(await client.request(message(ECHO, 28, 5))), 5)
            close()
            stranger.socket.destroy()
          },
        ),
        FUZZ,
      )
      rig.now = HANDSHAKE_TIMEOUT_MS
      await eventually(() => rig.server.activeCount === 1 && rig.loop.size === descriptors)
    })
  })
}

describe('a client of the IPC stream socket', () => {
  inOwnFolder()
  const ACCEPTED = encodeHelloReply(CsError.OK, MIB)

  async function fakeDaemon(greeted: (socket: Socket, role: number) => void) {
    mkdirSync(dirname(path), 0o700)
    const server = createServer(socket =>
      socket.on('error', () => {}).once('data', hello => greeted(socket, hello[8]!)),
    )
    await once(keep(server).listen(path), 'listening')
  }

  it('times out if the daemon does not respond', async () => {
    await fakeDaemon(() => {})
    await assert.rejects(open({ handshakeTimeoutMs: 10 }), { errno: Errno.ETIMEDOUT })
  })

  it('processes events and throttling notices that arrive together with the handshake replies', async () => {
    const sockets: Socket[] = []
    await fakeDaemon((socket, role) => {
      sockets.push(socket)
      socket.write(Buffer.concat([ACCEPTED, role === 1 ? encodeLevelNotice(2) : message(100, 28, 3)]))
    })
    const { client, events } = await open()
    await eventually(() => client.isThrottled && events[0] === 3)
    const posted = client.post(message(POST), NOTHING, 2)
    assert.equal(await Promise.race([posted, nextTurn('held')]), 'held')
    sockets[0]!.write(encodeLevelNotice(0))
    await posted
  })

  it('reports why a socket path is unusable', async () => {
    await assert.rejects(open({ prefix: 'x'.repeat(90) }), /bytes too long/)
    await assert.rejects(open({ prefix: 'a/b' }), /has a slash/)
    process.env.COROSYNC_IPC_DIR = 'run'
    await assert.rejects(open(), /COROSYNC_IPC_DIR is not an absolute path/)
  })

  it('settles every call and reports the connection loss once, whatever the daemon sends', async () => {
    let scripts: Uint8Array[][] = []
    await fakeDaemon((socket, role) => {
      for (const chunk of scripts[role - 1]!) socket.write(chunk)
      socket.end()
    })
    const reply = fc.oneof(fc.constant(ACCEPTED), damaged(fc.constant(ACCEPTED)))
    const script = fc.tuple(reply, anyChunks).map(([first, rest]) => [first, ...rest])
    const expected = (error: unknown) => void assert.ok(error instanceof IpcError, error as Error)
    await fc.assert(
      fc.asyncProperty(fc.tuple(script, script), async both => {
        scripts = both
        const handle = await open().catch(expected)
        if (handle === undefined) return
        const { client, losses } = handle
        await Promise.all(
          [client.post(message(POST), NOTHING, 2), client.request(message(ECHO))].map(call => call.catch(expected)),
        )
        await eventually(() => losses.length > 0)
        assert.equal(losses.length, 1)
      }),
      FUZZ,
    )
  })
})

it('the daemon without the native addon limits its number of IPC clients even if ulimit fails', () => {
  let warnings = 0
  const limits = ['200\n', 'unlimited\n', '', 'no', null].map(output => clientSocketLimit(output, () => warnings++))
  assert.deepEqual([limits, warnings], [[100, 5120, 128, 128, 128], 3])
})
