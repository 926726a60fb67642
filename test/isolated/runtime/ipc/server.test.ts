// The IPC server in this process, with time as the test says it is. Programs are raw ones (ipc-raw-client.ts).

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { ArenaSlot } from '../../../../src/base/sys/arena.js'
import { Errno } from '../../../../src/base/sys/errno.js'
import { sysError } from '../../../../src/base/sys/native.js'
import { discardNotifications } from '../../../../src/base/sys/unix-socket.js'
import { RingHeader } from '../../../../src/base/wire/ipc-transport.js'
import { IpcClient } from '../../../../src/runtime/ipc/client.js'
import { EventQueue } from '../../../../src/runtime/ipc/event-queue.js'
import { HANDSHAKE_TIMEOUT_MS } from '../../../../src/runtime/ipc/listener.js'
import type { IpcServer } from '../../../../src/runtime/ipc/server.js'
import type { IpcConnection, IpcOwner, IpcRate } from '../../../../src/runtime/ipc/types.js'
import { eventually } from '../../../support/processes/eventually.js'
import { unless } from '../../../support/requirements.js'
import { type LibqbServerOptions, libqbServer, ServerLoop } from '../../../support/runtime/ipc-loop.js'
import { abstractName, RawClient, RawStream } from '../../../support/runtime/ipc-raw-client.js'

const SERVICE_ID = 2
const MAX_MESSAGE = 20_000
/** `node` on Node 20, `MainThread` on 24. */
const processName = () => readFileSync('/proc/self/comm', 'utf8').trim()
let sequence = 0

/** An owner that records its callbacks, and never replies by itself. */
class Owner implements IpcOwner {
  readonly told: string[] = []
  readonly connections: IpcConnection[] = []
  answer = 0
  onRequest: (connection: IpcConnection) => boolean = () => true

  admit(service: string, { pid, uid, gid }: { pid: number; uid: number; gid: number }): number {
    assert.equal(service.startsWith('ipc-server-'), true)
    this.told.push(`admit ${pid} ${uid} ${gid}`)
    return this.answer
  }

  connected(connection: IpcConnection): void {
    this.connections.push(connection)
    this.told.push(`connected ${connection.serial} ${connection.serviceId} ${connection.pid}`)
  }

  request(connection: IpcConnection, buf: Uint8Array, off: number, len: number): boolean {
    const taken = this.onRequest(connection)
    this.told.push(`${taken ? 'request' : 'later'} ${connection.serial} ${buf[off]} ${len}`)
    return taken
  }

  disconnected(connection: IpcConnection): void {
    this.told.push(`disconnected ${connection.serial}`)
  }

  count(what: string): number {
    return this.told.filter(line => line.startsWith(what)).length
  }
}

function event(bytes: number): Uint8Array {
  const message = Buffer.alloc(bytes)
  message.writeInt32LE(bytes, 8)
  return message
}

describe('the IPC server', { skip: unless('binding') }, () => {
  let loop: ServerLoop
  let owner: Owner
  let server: IpcServer
  let directory: string
  let service: string
  let now = 0
  const log: string[] = []
  const clients: { close(): void }[] = []

  function create(options: Partial<LibqbServerOptions> = {}): IpcServer {
    return libqbServer({
      loop,
      owner,
      transport: 'shm',
      directory,
      log: (level, message) => log.push(`${level} ${message}`),
      ...options,
    })
  }

  function turn(): void {
    loop.turnAt(server, now)
  }

  /** Lets the server work while something that needs it is under way. */
  async function drive<T>(promise: Promise<T>): Promise<T> {
    let settled = false
    const mark = () => {
      settled = true
    }
    promise.then(mark, mark)
    while (!settled) {
      turn()
      await new Promise(resolve => setImmediate(resolve))
    }
    return await promise
  }

  async function connect(): Promise<RawClient> {
    const client = await drive(RawClient.connect(abstractName(service), MAX_MESSAGE))
    clients.push(client)
    return client
  }

  async function stream(): Promise<RawStream> {
    const raw = await RawStream.connect(abstractName(service))
    clients.push(raw)
    return raw
  }

  /** Turns until the server has seen what was done to its sockets. */
  async function until(condition: () => boolean): Promise<void> {
    const isMet = () => {
      if (!condition()) turn()
      return condition()
    }
    await eventually(`${condition}`, isMet, () => owner.told.slice(-10).join('\n'))
  }

  beforeEach(() => {
    now = 1000
    log.length = 0
    loop = new ServerLoop()
    owner = new Owner()
    directory = mkdtempSync(join(tmpdir(), 'corosync-ts-ipc-'))
    server = create()
    service = `ipc-server-${process.pid}-${++sequence}`
    server.open(service, SERVICE_ID)
  })

  afterEach(() => {
    for (const client of clients.splice(0)) client.close()
    server.closeAll()
    assert.equal(loop.size, 0)
    loop.close()
    assert.deepEqual(readdirSync(directory), [])
    rmSync(directory, { recursive: true })
  })

  describe('when a client connects', () => {
    it('checks its access rights, responds in a single write, and reports the new connection', async () => {
      const client = await connect()
      const ids = `${process.pid} ${process.getuid?.()} ${process.getgid?.()}`
      assert.deepEqual(owner.told, [`admit ${ids}`, `connected 1 ${SERVICE_ID} ${process.pid}`])
      assert.deepEqual(client.stream.pieces, [12328])
      assert.equal(client.handshake.type, 1)
      assert.equal(client.handshake.maxMessage, MAX_MESSAGE)
      assert.equal(owner.connections[0]?.statistics.processName, processName())
      assert.equal(server.activeCount, 1)
    })

    it('sends nothing but the reason for a refusal, in a single write', async () => {
      owner.answer = -13
      const raw = await stream()
      const { error, type, request } = await drive(raw.handshake(1 << 20))
      assert.deepEqual([error, type, request], [-13, 0, ''])
      await until(() => raw.closed)
      assert.deepEqual(raw.pieces, [12328])
      assert.equal(owner.count('connected'), 0)
    })

    it('waits a limited time for the handshake', async () => {
      const raw = await stream()
      turn()
      assert.equal(server.nextDeadline(), now + HANDSHAKE_TIMEOUT_MS)
      now += HANDSHAKE_TIMEOUT_MS - 1
      turn()
      assert.equal(loop.size, 2)
      now += 1
      turn()
      assert.equal(loop.size, 1)
      assert.equal(server.nextDeadline(), Number.POSITIVE_INFINITY)
      await eventually('end', () => raw.closed)
    })
  })

  describe('with a request rate limit', () => {
    const QUOTAS: readonly (readonly [IpcRate, number])[] = [
      ['fast', 50],
      ['normal', 5],
      ['slow', 1],
      ['off', 0],
      ['off2', 0],
    ]
    for (const [rate, quota] of QUOTAS) {
      it(`handles a client's requests at ${quota} per event loop iteration when the limit is set to '${rate}'`, async () => {
        const client = await connect()
        server.setRate(service, rate)
        for (let i = 0; i < 120; i++) client.put(1)
        client.ring()
        // The byte may take a moment.
        if (quota > 0) await until(() => owner.count('request') > 0)
        else await drive(new Promise(resolve => setTimeout(resolve, 20)))
        const taken = owner.count('request')
        assert.ok(quota === 0 ? taken === 0 : taken <= 120)
        const before = owner.count('request')
        if (before + quota <= 120) {
          turn()
          assert.equal(owner.count('request') - before, quota)
        }
        assert.equal(
          server.nextDeadline(),
          quota === 0 || owner.count('request') >= 120 ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY,
        )
        server.setRate(service, 'fast')
        await until(() => owner.count('request') === 120)
      })
    }

    it('publishes the flow control level, also to new clients, and counts its changes', async () => {
      const client = await connect()
      const seen: unknown[] = []
      for (const [rate] of QUOTAS) {
        server.setRate(service, rate)
        const { flowControl, flowControlCount } = owner.connections[0]!.statistics
        seen.push([client.request.headerWord(RingHeader.level), flowControl, flowControlCount])
      }
      assert.deepEqual(seen, [
        [0, 0, 0],
        [0, 0, 0],
        [0, 0, 0],
        [1, 1, 1],
        [2, 2, 2],
      ])
      const later = await connect()
      assert.equal(later.request.headerWord(RingHeader.level), 2)
      assert.equal(owner.connections[1]?.statistics.flowControl, 2)
    })

    it('stops processing requests immediately when a request handler lowers the rate to zero', async () => {
      const client = await connect()
      server.setRate(service, 'fast')
      owner.onRequest = () => {
        server.setRate(service, 'off2')
        return true
      }
      for (let i = 0; i < 10; i++) client.put(1)
      client.ring()
      await until(() => owner.count('request') === 1)
      turn()
      assert.equal(owner.count('request'), 1)
    })
  })

  it('retries a request that its handler has deferred once resume() is called, ahead of later requests', async () => {
    const client = await connect()
    owner.onRequest = () => false
    for (const id of [7, 8]) client.put(id)
    client.ring()
    await until(() => owner.count('later') === 1)
    turn()
    assert.equal(server.nextDeadline(), Number.POSITIVE_INFINITY)
    server.resume()
    assert.equal(server.nextDeadline(), Number.NEGATIVE_INFINITY)
    turn()
    owner.onRequest = () => true
    server.resume()
    turn()
    assert.deepEqual(owner.told.slice(2), ['later 1 7 16', 'later 1 7 16', 'request 1 7 16', 'request 1 8 16'])
    const { requests, receiveRetries } = owner.connections[0]!.statistics
    assert.deepEqual([requests, receiveRetries], [2, 2])
  })

  describe('with a separate socket for client requests', () => {
    let client: IpcClient
    const head = event(16)

    beforeEach(async () => {
      server.closeAll()
      server = create({ transport: 'socket' })
      server.open(service, SERVICE_ID)
      client = await drive(IpcClient.connect(service, {}, { event() {}, lost() {} }))
      clients.push(client)
    })

    /** Whether the loop sleeps: a turn may last that long and does. */
    function sleeps(): boolean {
      // The first turn handles a newly signalled request.
      loop.turn(server, 0)
      const began = performance.now()
      loop.turn(server, 40)
      return performance.now() - began > 30
    }

    it('does not poll for requests while the rate limit allows none', async () => {
      server.setRate(service, 'off2')
      await drive(client.post(head, new Uint8Array(0), 0))
      assert.ok(sleeps())
      assert.equal(owner.count('request'), 0)
      server.setRate(service, 'fast')
      await until(() => owner.count('request') === 1)
      await drive(client.post(head, new Uint8Array(0), 0))
      await until(() => owner.count('request') === 2)
    })

    it('does not poll for requests while the daemon cannot accept them', async () => {
      owner.onRequest = () => false
      await drive(client.post(head, new Uint8Array(0), 0))
      await until(() => owner.count('later') === 1)
      await drive(client.post(head, new Uint8Array(0), 0))
      server.setRate(service, 'off2')
      server.setRate(service, 'fast')
      assert.ok(sleeps())
      owner.onRequest = () => true
      server.resume()
      await until(() => owner.count('request') === 2)
      await drive(client.post(head, new Uint8Array(0), 0))
      await until(() => owner.count('request') === 3)
    })
  })

  describe('when the ring waits for the next request of a client', () => {
    /** Two clients, of which the first has made the last request. */
    async function afterCall() {
      const [caller, other] = [await connect(), await connect()]
      caller.put(1)
      caller.ring()
      await until(() => owner.count('request') === 1)
      const notify = (index: number) => owner.connections[index]!.notify(event(16), 0, 16, new Uint8Array(), 0, 0)
      return { caller, other, notify }
    }

    it('chooses the last caller of the service once, when it has an event', async () => {
      const { notify } = await afterCall()
      notify(1)
      assert.equal(server.answerCaller(service), false)
      notify(0)
      assert.equal(server.answerCaller('another'), false)
      assert.equal(server.answerCaller(service), true)
      assert.equal(server.isWanted, false, 'the events are announced')
      notify(0)
      assert.equal(server.answerCaller(service), false)
    })

    it('serves only that client, even before its wake-up byte', async () => {
      const { caller, other, notify } = await afterCall()
      notify(0)
      server.answerCaller(service)
      other.put(2)
      other.ring()
      assert.equal(server.awaitCaller(1), false)
      caller.put(3)
      assert.equal(server.awaitCaller(1), true)
      server.serveCaller()
      assert.deepEqual(owner.told.slice(-2), ['request 1 1 16', 'request 1 3 16'])
    })

    it('sleeps again after the byte of an earlier request', async () => {
      const { caller, notify } = await afterCall()
      notify(0)
      server.answerCaller(service)
      caller.ring()
      assert.equal(server.awaitCaller(1000), false)
      const before = performance.now()
      assert.equal(server.awaitCaller(20), false)
      assert.ok(performance.now() - before >= 19)
    })

    it('still notices that the client has disconnected', async () => {
      const { caller, notify } = await afterCall()
      notify(0)
      server.answerCaller(service)
      clients.splice(clients.indexOf(caller), 1)
      caller.close()
      assert.equal(server.awaitCaller(20), false)
      await until(() => owner.count('disconnected 1') === 1)
    })
  })

  describe('when it sends events', () => {
    it('wakes the client with one byte per event, written once per event loop iteration', async () => {
      const client = await connect()
      const connection = owner.connections[0]!
      for (let i = 0; i < 30; i++) connection.notify(event(40), 0, 24, event(40), 24, 16)
      assert.equal(server.nextDeadline(), Number.NEGATIVE_INFINITY)
      turn()
      await until(() => client.stream.received === 12328 + 30)
      assert.deepEqual(client.stream.pieces, [12328, 30])
      assert.equal(client.event.headerWord(RingHeader.semaphore), 30)
    })

    it("queues those that do not fit the client's buffer in order, and retries with backoff", async () => {
      const client = await connect()
      const connection = owner.connections[0]!
      const total = 40
      for (let i = 0; i < total; i++) {
        const message = event(1000)
        message[24] = i
        connection.notify(message, 0, 24, message, 24, 976)
      }
      const fit = client.event.headerWord(RingHeader.semaphore)
      const { statistics } = connection
      assert.deepEqual([statistics.queueing, statistics.queued, statistics.sent], [1, total - fit, fit])
      const waits: number[] = []
      turn()
      for (let i = 0; i < 8; i++) {
        waits.push(server.nextDeadline() - now)
        now = server.nextDeadline()
        turn()
      }
      assert.deepEqual(waits, [1, 2, 4, 8, 16, 20, 20, 20])
      const seen: (number | undefined)[] = []
      for (let i = 0; i < fit; i++) seen.push((await client.take(client.event))[24])
      now = server.nextDeadline()
      turn()
      await until(() => client.stream.received >= 12328 + 2 * fit)
      while (seen.length < total) {
        now += 20
        seen.push((await drive(client.take(client.event)))[24])
      }
      assert.deepEqual(seen, [...Array(total).keys()])
      turn()
      assert.equal(client.stream.received, 12328 + total)
      assert.deepEqual([statistics.queueing, statistics.queued, statistics.sent], [0, 0, total])
      assert.equal(server.nextDeadline(), Number.POSITIVE_INFINITY)
    })

    describe('to many clients', () => {
      const programs: RawClient[] = []

      beforeEach(async () => {
        server.closeAll()
        server = create({ writtenBytesPerTurn: 8000 })
        server.open(service, SERVICE_ID)
        programs.length = 0
        for (let i = 0; i < 4; i++) programs.push(await connect())
        for (let i = 0; i < 4; i++) {
          const message = event(1000)
          message[24] = i
          for (const connection of owner.connections) connection.notifyShared(message)
        }
      })

      const sent = () => owner.connections.map(({ statistics }) => statistics.sent)

      it('writes a limited number per event loop iteration, in order, and skips disconnected clients', async () => {
        assert.deepEqual(sent(), [2, 2, 2, 2])
        assert.equal(server.nextDeadline(), Number.NEGATIVE_INFINITY)
        programs[3]!.close()
        await until(() => server.nextDeadline() === Number.POSITIVE_INFINITY)
        assert.deepEqual(sent(), [4, 4, 4, 2])
        assert.equal(owner.count('disconnected'), 1)
        for (const program of programs.slice(0, 3)) {
          const seen: (number | undefined)[] = []
          for (let i = 0; i < 4; i++) seen.push((await drive(program.take(program.event)))[24])
          assert.deepEqual(seen, [0, 1, 2, 3])
        }
      })

      it('writes the remaining events before the service closes', () => {
        server.close(service)
        assert.deepEqual(sent(), [4, 4, 4, 4])
      })
    })

    /** Synchronously reads the stream's unread bytes, and returns their number. */
    function unreadBytes(client: RawClient): number {
      const { fd } = (client.stream.socket as unknown as { _handle: { fd: number } })._handle
      return Math.max(0, discardNotifications(fd))
    }

    it('wakes all clients that have pending events before it sends the next response', async () => {
      const asking = await connect()
      const tracking = await connect()
      const seen: number[] = []
      owner.onRequest = connection => {
        for (const told of owner.connections) told.notify(event(24), 0, 24, event(24), 0, 0)
        connection.respond(event(24), 0, 24)
        seen.push(unreadBytes(asking), unreadBytes(tracking))
        return true
      }
      asking.put(1)
      asking.ring()
      await until(() => owner.count('request') === 1)
      assert.deepEqual(seen, [1, 1])
    })

    it('flushes queued events before the next response to the same client', async () => {
      const asking = await connect()
      const tracking = await connect()
      const told = owner.connections[1]!
      for (let i = 0; i < 40; i++) told.notify(event(1000), 0, 24, event(1000), 24, 976)
      const fit = tracking.event.headerWord(RingHeader.semaphore)
      for (let i = 0; i < fit; i++) await tracking.take(tracking.event)
      let found = 0
      owner.onRequest = connection => {
        connection.respond(event(24), 0, 24)
        found = tracking.event.headerWord(RingHeader.semaphore)
        return true
      }
      // The clock is frozen, and only the request reaches the server.
      tracking.stream.socket.pause()
      asking.put(1)
      asking.ring()
      await until(() => owner.count('request') === 1)
      assert.ok(found > 0)
    })

    it('sends queued events as soon as the client has read, without waiting for a timer', async () => {
      const client = await connect()
      const { socket } = client.stream
      socket.pause()
      const total = 60
      for (let i = 0; i < total; i++) owner.connections[0]!.notify(event(1000), 0, 24, event(1000), 24, 976)
      for (let i = 0; i < 12; i++) {
        turn()
        now = Math.max(now, server.nextDeadline() - 1)
      }
      const { statistics } = owner.connections[0]!
      let taken = 0
      while (statistics.queued > 0) {
        const { queued } = statistics
        // Consume as libqb does: an event, then its byte.
        for (let left = client.event.headerWord(RingHeader.semaphore); left > 0; left--) {
          await client.take(client.event)
          taken++
        }
        unreadBytes(client)
        await until(() => statistics.queued < queued)
      }
      assert.equal(taken + client.event.headerWord(RingHeader.semaphore), total)
    })

    it('refuses only the multicast requests of a client that has too many unread events, until it reads them', async () => {
      const limit = 400_000
      server.closeAll()
      server = create({ waitingEventBytes: { each: limit, all: limit } })
      server.open(service, SERVICE_ID)
      const client = await connect()
      const other = await connect()
      const connection = owner.connections[0]!
      const level = (of: RawClient) => of.request.headerWord(RingHeader.level)
      let sent = 0
      while (level(client) === 0) {
        assert.ok(sent++ * 1000 < limit, 'it is refused before the connection ends')
        connection.notify(event(1000), 0, 24, event(1000), 24, 976)
      }
      assert.ok(sent * 1000 >= limit / 2)
      assert.match(log.join('\n'), /^warning Process \d+ \(.*\) has left 0 MiB of events .* refused until it reads$/m)
      assert.deepEqual([level(client), level(other), connection.statistics.flowControl], [2, 0, 2])
      server.setRate(service, 'off')
      server.setRate(service, 'fast')
      assert.equal(level(client), 2)
      owner.onRequest = asking => {
        asking.respond(event(24), 0, 24)
        return true
      }
      client.put(1)
      client.ring()
      await drive(client.take(client.response))
      let read = 0
      for (; level(client) > 0; read++) {
        now += 20
        await drive(client.take(client.event))
      }
      assert.ok(read < sent / 2, `it has to read ${read} of ${sent} events before it may send again`)
      assert.equal(connection.statistics.flowControl, 0)
    })

    it('lets one client accumulate more unread events while the other clients have few', async () => {
      server.closeAll()
      server = create({ waitingEventBytes: { each: 400_000, all: 2_000_000 } })
      server.open(service, SERVICE_ID)
      const [first, second] = [await connect(), await connect()]
      const flood = (client: RawClient, connection: IpcConnection) => {
        let sent = 0
        while (client.request.headerWord(RingHeader.level) === 0) {
          assert.ok(sent++ < 3000)
          connection.notify(event(1000), 0, 24, event(1000), 24, 976)
        }
        return sent * 1000
      }
      const near = (bytes: number, wanted: number) =>
        assert.ok(bytes >= wanted && bytes < wanted + 100_000, `${bytes} instead of ${wanted}`)
      near(flood(first, owner.connections[0]!), 1_000_000)
      near(flood(second, owner.connections[1]!), 500_000)
      first.close()
      await until(() => owner.count('disconnected') === 1)
      // The memory of the first connection has been freed.
      now += 20
      assert.equal(second.request.headerWord(RingHeader.level), 2)
      near(flood(await connect(), owner.connections[2]!), 750_000)
    })

    it('closes a connection if an event exceeds the negotiated message size, and logs the reason', async () => {
      await connect()
      const long = event(MAX_MESSAGE + 1)
      owner.connections[0]!.notify(long, 0, 24, long, 24, MAX_MESSAGE + 1 - 24)
      turn()
      assert.equal(owner.count('disconnected'), 1)
      assert.match(log.join('\n'), new RegExp(`ended: it cannot receive a message of ${MAX_MESSAGE + 1} bytes$`))
    })

    it('holds back the wake-up bytes for a client whose socket is full until that client reads again', async () => {
      const client = await connect()
      const { socket } = client.stream
      socket.pause()
      const total = 500
      for (let i = 0; i < total; i++) {
        owner.connections[0]!.notify(event(24), 0, 24, event(24), 0, 0)
        // One byte at a time fills the stream soonest.
        turn()
      }
      socket.resume()
      await until(() => client.stream.received === 12328 + total)
      turn()
      assert.equal(client.stream.received, 12328 + total)
    })
  })

  describe('when a system call fails', () => {
    const refusal = (call: string) => sysError(Errno.ENOMEM, call)

    it('rejects a client whose descriptor cannot be polled, and accepts the next one', async () => {
      const { addFd } = loop
      const raw = await stream()
      turn()
      loop.addFd = () => {
        throw refusal('epoll_ctl')
      }
      const { error } = await drive(raw.handshake(MAX_MESSAGE))
      assert.equal(error, -Errno.ENOMEM)
      loop.addFd = addFd
      assert.deepEqual(readdirSync(directory), [])
      assert.match(log.join(), /Cannot connect process \d+ to \S+: epoll_ctl: /)
      assert.deepEqual([owner.count('connected'), owner.count('disconnected')], [0, 0])
      await connect()
    })

    it('stops accepting clients while it cannot add sockets to its event loop, and resumes later', async () => {
      const { addFd } = loop
      loop.addFd = () => {
        throw refusal('epoll_ctl')
      }
      const raw = await stream()
      await until(() => log.length > 0)
      assert.match(log.join(), /error Cannot accept new client connections: accept: /)
      await eventually('end', () => raw.closed)
      now = server.nextDeadline()
      turn()
      assert.ok(server.nextDeadline() > now, 'still nothing can be watched')
      loop.addFd = addFd
      now = server.nextDeadline()
      turn()
      await connect()
    })

    it('keeps running if the memory of a client cannot be released yet', async () => {
      const client = await connect()
      const { clear } = ArenaSlot.prototype
      ArenaSlot.prototype.clear = () => {
        throw refusal('mmap')
      }
      try {
        client.close()
        await until(() => owner.count('disconnected') === 1)
      } finally {
        ArenaSlot.prototype.clear = clear
      }
      await connect()
    })

    it('closes a connection if there is no memory for its events', async () => {
      await connect()
      const connection = owner.connections[0]!
      const { push } = EventQueue.prototype
      EventQueue.prototype.push = () => {
        throw new RangeError('Array buffer allocation failed')
      }
      try {
        for (let i = 0; i < 40; i++) connection.notify(event(1000), 0, 24, event(1000), 24, 976)
      } finally {
        EventQueue.prototype.push = push
      }
      turn()
      assert.equal(owner.count('disconnected'), 1)
      assert.match(log.join(), /ended: it has 0 unread events, and there is no memory for more/)
    })
  })

  describe('when a connection closes', () => {
    it('reports the close once, whichever side closes, and ignores further input', async () => {
      await connect()
      const connection = owner.connections[0]!
      connection.drop('is not liked')
      connection.drop('is still not liked')
      connection.respond(event(24), 0, 24)
      connection.notify(event(24), 0, 24, event(24), 0, 0)
      turn()
      turn()
      assert.equal(owner.count('disconnected'), 1)
      assert.deepEqual(log, [
        `warning Connection of process ${process.pid} (${processName()}) to ${service} ended: it is not liked`,
      ])
      assert.deepEqual([server.activeCount, server.closedCount], [0, 1])
    })

    it('supports a close from within a request handler', async () => {
      const client = await connect()
      owner.onRequest = connection => {
        connection.drop('asked for it')
        return true
      }
      for (let i = 0; i < 3; i++) client.put(1)
      client.ring()
      await until(() => owner.count('disconnected') === 1)
      assert.equal(owner.count('request'), 1)
      await client.untilClosed()
    })

    it('processes the requests that the client sent before it disconnected', async () => {
      const client = await connect()
      server.setRate(service, 'fast')
      for (let i = 0; i < 20; i++) client.put(1)
      client.close()
      await until(() => owner.count('disconnected') === 1)
      assert.equal(owner.count('request'), 20)
      assert.equal(owner.told.at(-1), 'disconnected 1')
      assert.deepEqual(log, [])
    })

    it('closes all connections of a service that closes', async () => {
      const client = await connect()
      const raw = await stream()
      turn()
      server.close(service)
      assert.deepEqual(owner.told.slice(-1), ['disconnected 1'])
      assert.equal(existsSync(dirname(client.handshake.request)), false)
      await client.untilClosed()
      await eventually('end', () => raw.closed)
      await assert.rejects(RawStream.connect(abstractName(service)), { code: 'ECONNREFUSED' })
    })

    it('disconnects a client that does not read its responses', async () => {
      const client = await connect()
      const connection = owner.connections[0]!
      for (let i = 0; i < 100; i++) connection.respond(event(1000), 0, 1000)
      turn()
      await client.untilClosed()
      assert.match(log.join(), /does not read its responses/)
    })
  })

  it('reports an error if another daemon already uses its socket name', () => {
    const other = create()
    assert.throws(() => other.open(service, SERVICE_ID), { code: 'EADDRINUSE' })
  })

  it('restarts its statistics from zero after they are cleared', async () => {
    const client = await connect()
    client.put(1)
    client.ring()
    await until(() => owner.count('request') === 1)
    server.clearStatistics()
    assert.deepEqual(
      [...server.connections()].map(({ statistics }) => statistics.requests),
      [0],
    )
  })

  it('listens on a file system socket, and replaces a stale one', async () => {
    const sockets = mkdtempSync(join(tmpdir(), 'corosync-ts-sockets-'))
    const first = create({ socketDirectory: sockets, prefix: 'x-' })
    const name = `${service}-fs`
    first.open(name, SERVICE_ID)
    assert.equal(existsSync(join(sockets, `x-${name}`)), true)
    const second = create({ socketDirectory: sockets, prefix: 'x-' })
    second.open(name, SERVICE_ID)
    const raw = await RawStream.connect(join(sockets, `x-${name}`))
    clients.push(raw)
    loop.turnAt(second, now)
    second.closeAll()
    assert.deepEqual(readdirSync(sockets), [])
    first.closeAll()
    rmSync(sockets, { recursive: true })
  })
})
