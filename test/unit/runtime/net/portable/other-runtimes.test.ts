// What the portable sockets do for Deno and Bun. test/interop/portable.test.ts runs on those runtimes.

import assert from 'node:assert/strict'
import { Socket } from 'node:dgram'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { SocketBinder } from '../../../../../src/runtime/net/portable/binder.js'
import { SerialSends } from '../../../../../src/runtime/net/portable/serial-sends.js'
import { freePort } from '../../../../support/processes/free-port.js'

describe('a UDP socket that binds asynchronously, as on Deno and Bun,', () => {
  it('is handed out once it is bound, and is closed if no caller claims it', async t => {
    const place = { family: 4, address: '127.0.0.1', port: await freePort() } as const
    const { bind } = Socket.prototype
    t.mock.method(Socket.prototype, 'bind', function (this: Socket, ...args: unknown[]) {
      queueMicrotask(() => Reflect.apply(bind, this, args))
    })
    const [binder, other] = [new SocketBinder(false), new SocketBinder(false)]
    assert.throws(() => binder.take(place), /in progress/)
    await setImmediate()
    const socket = binder.take(place)
    assert.match(String(await other.prepare(place)), /EADDRINUSE/)
    assert.throws(() => other.take(place), { code: 'EADDRINUSE' })
    binder.release(socket)
    await binder.close()
    assert.equal(await other.prepare(place), undefined)
    await other.close()
    assert.equal(await binder.prepare(place), undefined)
    binder.take(place).close()
  })
})

describe('serialised UDP sends for Deno and Bun', () => {
  function open() {
    const tried: number[] = []
    const results: (string | undefined)[] = []
    let done: (error: Error | null) => void
    const send = (bytes: Uint8Array, _port: number, _address: string, callback: typeof done) => {
      tried.push(bytes[0]!)
      done = callback
    }
    const sends = new SerialSends({ send } as never)
    const to = { address: '127.0.0.1', port: 1, sent: (error: Error | null) => results.push(error?.message) }
    for (const byte of [1, 2, 3]) sends.add(Uint8Array.of(byte), to)
    const finish = (code?: string) => done(code === undefined ? null : Object.assign(new Error(code), { code }))
    return { sends, tried, results, finish }
  }

  it('keep their order, and retry a datagram after an error that may belong to an earlier one', () => {
    const { sends, tried, results, finish } = open()
    assert.deepEqual([tried, sends.waiting], [[1], 3])
    for (const code of ['ECONNREFUSED', undefined, 'EMSGSIZE', ...Array(3).fill('ENETUNREACH')]) finish(code)
    assert.deepEqual(tried, [1, 1, 2, 3, 3, 3])
    assert.deepEqual(results, [undefined, 'EMSGSIZE', 'ENETUNREACH'])
    assert.deepEqual([sends.waiting, sends.waitingBytes], [0, 0])
  })

  it('stop when their socket closes', () => {
    const { sends, tried, finish } = open()
    sends.close()
    finish()
    assert.deepEqual(tried, [1])
  })
})
