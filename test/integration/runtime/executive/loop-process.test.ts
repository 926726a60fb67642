// Process exit while a worker thread waits in the real loop. A thread that waits forever would block the exit.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { RingLoop } from '../../../../src/runtime/executive/loop.js'
import { WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { FakeNode, MemoryRingId, unicastTransport } from '../../../support/runtime/fake-node.js'

const program = fileURLToPath(new URL('../../../support/runtime/loop-process.js', import.meta.url))

async function ending(how: string): Promise<{ code: number | null; out: string; err: string }> {
  const child: ChildProcess = spawn(process.execPath, [program, how, String(await freePort())])
  let out = ''
  let err = ''
  child.stdout?.on('data', data => {
    out += data
  })
  child.stderr?.on('data', data => {
    err += data
  })
  const killer = setTimeout(() => child.kill('SIGKILL'), WAIT_MS)
  const [code] = (await once(child, 'close')) as [number | null]
  clearTimeout(killer)
  return { code, out, err }
}

async function assertEnds(how: string, expected: number): Promise<void> {
  const { code, err } = await ending(how)
  assert.equal(code, expected, err)
}

describe('a process whose worker thread is blocked in the native event loop', () => {
  it('exits on process.exit', async () => {
    await assertEnds('exit', 7)
  })

  it('exits on an exception in the main thread', async () => {
    const { code, err } = await ending('throw')
    assert.equal(code, 1)
    assert.match(err, /main is broken/)
  })

  it('can terminate the worker', async () => {
    await assertEnds('terminate', 8)
  })

  it('exits when an exit handler stops the loop, wakes it and waits for it', async () => {
    await assertEnds('handler', 9)
  })

  it('runs its timers, and exits when the loop is stopped', async () => {
    const { code, out, err } = await ending('stop')
    assert.equal(code, 0, err)
    assert.equal(out, 'a timer fired in the worker\nstopped\n')
  })
})

describe('a native event loop that is never idle', () => {
  it('still lets Node.js timers fire', async () => {
    const loop = new RingLoop({
      transport: unicastTransport(1, ['127.0.0.1'], await freePort()),
      ringId: new MemoryRingId(),
      log: () => {},
      shutdownRequested: () => {},
    })
    const node = new FakeNode()
    node.deadline = 0
    node.onExpire = () => {}
    loop.attach(node)
    let fired = false
    setTimeout(() => {
      fired = true
    }, 10)
    const before = performance.now()
    await loop.run(() => fired || performance.now() - before > WAIT_MS)
    loop.close()
    assert.equal(fired, true)
  })
})

describe('a signal that interrupts the wait of the native event loop', () => {
  it('is not reported as an event', async () => {
    const loop = new RingLoop({
      transport: unicastTransport(1, ['127.0.0.1'], await freePort()),
      ringId: new MemoryRingId(),
      log: () => {},
      shutdownRequested: () => {},
    })
    loop.attach(new FakeNode())
    loop.turn(0)
    let signals = 0
    process.on('SIGWINCH', () => signals++)
    const sender = spawn('sh', ['-c', `sleep 0.1; kill -WINCH ${process.pid}; sleep 0.1; kill -WINCH ${process.pid}`])
    try {
      const ended = once(sender, 'exit')
      let over = false
      void ended.then(() => {
        over = true
      })
      await loop.run(() => over && signals > 0)
    } finally {
      loop.close()
      process.removeAllListeners('SIGWINCH')
    }
    assert.ok(signals >= 1)
  })
})
