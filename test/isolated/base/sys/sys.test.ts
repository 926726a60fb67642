// The binding against the running kernel, as far as an ordinary user may go.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ReceiveBatch } from '../../../../src/base/sys/datagrams.js'
import { EventPoll } from '../../../../src/base/sys/epoll.js'
import { SysError } from '../../../../src/base/sys/errno.js'
import { clearEventFd, openEventFd, signalEventFd } from '../../../../src/base/sys/eventfd.js'
import { Epoll, SocketOption } from '../../../../src/base/sys/layout.js'
import { NativeMemory } from '../../../../src/base/sys/native.js'
import { InterfaceDump, InterfaceMonitor } from '../../../../src/base/sys/netlink.js'
import { UdpSocket } from '../../../../src/base/sys/socket.js'
import { lockFile, lockMemory, setThreadName } from '../../../../src/base/sys/thread.js'
import { closeFd } from '../../../../src/base/sys/thread-fd.js'
import { unless } from '../../../support/requirements.js'
import { until } from '../../../support/testbed/testbed.js'

const threadModule = new URL('../../../../src/base/sys/thread.js', import.meta.url).href
const loopback = Uint8Array.of(127, 0, 0, 1)

describe('a native UDP socket', { skip: unless('binding') }, () => {
  it('stays readable until its last datagram is read', async t => {
    const socket = new UdpSocket(4)
    t.after(() => socket.close())
    socket.bind(loopback, 0)
    assert.equal(socket.hasUnread, false)
    const batch = new ReceiveBatch(1)
    for (let n = 0; n < 2; n++) socket.sendEmpty(loopback, socket.port)
    for (let n = 0; n < 2; n++) {
      await until('a datagram', 30_000, () => socket.hasUnread || undefined)
      assert.equal(batch.receive(socket.fd), 1)
    }
    assert.equal(socket.hasUnread, false)
  })
})

describe('a failed system call', { skip: unless('binding') }, () => {
  it('throws an error with the errno name, the errno number and the name of the call', () => {
    const socket = new UdpSocket(4)
    socket.bind(loopback, 0)
    assert.throws(
      () => socket.bind(loopback, 0),
      (error: unknown) =>
        error instanceof SysError &&
        error.code === 'EINVAL' &&
        error.errno === 22 &&
        error.syscall === 'bind' &&
        error.message === 'bind: Invalid argument (22)',
    )
    socket.close()
  })
})

describe('native memory', () => {
  it('stores pointers and sizes in the layout that the kernel expects', () => {
    const memory = new NativeMemory(16)
    memory.setPointer(0, 0x7f12_3456_789a)
    memory.setSize(8, 65536)
    assert.equal(memory.view.getBigUint64(0, true), 0x7f12_3456_789an)
    assert.equal(memory.view.getBigUint64(8, true), 65536n)
    assert.equal(BigInt(memory.address), memory.pointer)
  })
})

describe('the epoll binding', { skip: unless('binding') }, () => {
  it('reports only the file descriptors that are ready', () => {
    const poll = new EventPoll()
    const [a, b] = [openEventFd(), openEventFd()]
    poll.add(a, Epoll.IN, 0xfffffff0)
    poll.add(b, Epoll.IN, 2)
    assert.equal(poll.wait(0), 0)
    signalEventFd(a)
    assert.equal(poll.wait(0), 1)
    assert.equal(poll.tagAt(0), 0xfffffff0)
    assert.equal(poll.eventsAt(0), Epoll.IN)
    signalEventFd(b)
    assert.equal(poll.wait(0), 2)
    assert.deepEqual([poll.tagAt(0), poll.tagAt(1)].sort(), [2, 0xfffffff0].sort())
    clearEventFd(a)
    clearEventFd(b)
    poll.modify(b, Epoll.OUT, 3)
    assert.equal(poll.wait(0), 1)
    assert.equal(poll.tagAt(0), 3)
    poll.remove(b)
    assert.equal(poll.wait(0), 0)
    poll.close()
    closeFd(a)
    closeFd(b)
  })

  it('never waits longer than a quarter of a second', () => {
    const poll = new EventPoll()
    const before = performance.now()
    assert.equal(poll.wait(Number.POSITIVE_INFINITY), 0)
    const waited = performance.now() - before
    assert.ok(waited >= 240 && waited < 60_000, `waited ${waited}`)
    poll.close()
  })
})

describe('a native UDP socket', { skip: unless('binding') }, () => {
  it('reports its bound port and accepts socket options', () => {
    const socket = new UdpSocket(4)
    socket.bind(loopback, 0)
    assert.ok(socket.port > 0)
    socket.setInt(SocketOption.SOL_SOCKET, SocketOption.SO_PRIORITY, 6)
    assert.equal(socket.getInt(SocketOption.SOL_SOCKET, SocketOption.SO_PRIORITY), 6)
    assert.throws(() => socket.setInt(SocketOption.SOL_SOCKET, 9999, 1), { code: 'ENOPROTOOPT' })
    assert.equal(socket.trySetInt(SocketOption.SOL_SOCKET, 9999, 1), false)
    socket.close()
  })

  it('grows its receive buffer as far as the kernel allows', () => {
    const socket = new UdpSocket(4)
    const limit = Number(readFileSync('/proc/sys/net/core/rmem_max', 'utf8'))
    const granted = socket.growReceiveBuffer(8 * 1024 * 1024)
    assert.ok(granted >= Math.min(limit, 8 * 1024 * 1024), `granted ${granted}`)
    assert.ok(granted <= 8 * 1024 * 1024)
    socket.close()
  })

  it('returns EAGAIN from a receive before any datagram has arrived', () => {
    const socket = new UdpSocket(4)
    socket.bind(loopback, 0)
    assert.equal(new ReceiveBatch(2).receive(socket.fd), -os.constants.errno.EAGAIN)
    socket.close()
  })
})

describe('the list of network interfaces from netlink', () => {
  it('matches the interfaces that Node.js reports as up', { skip: unless('binding') }, () => {
    const monitor = new InterfaceMonitor()
    const ours = monitor
      .list()
      .filter(entry => entry.up)
      .map(entry => `${entry.name}/${entry.family}/${Buffer.from(entry.address).toString('hex')}`)
    monitor.close()
    for (const [name, entries] of Object.entries(os.networkInterfaces())) {
      for (const entry of entries ?? []) {
        if (entry.family !== 'IPv4') continue
        const hex = Buffer.from(entry.address.split('.').map(Number)).toString('hex')
        assert.ok(ours.includes(`${name}/4/${hex}`), `${name} ${entry.address}`)
      }
    }
    assert.ok(ours.includes('lo/4/7f000001'))
  })

  it('is parsed safely despite invalid lengths', () => {
    // A link message and an address message, then every truncation and every one-byte change of them.
    const link = '2c00000010000200000000000000000000000100020000004310010000000000090003006574683000000000'
    const address = '28000000140002000000000000000000021880000200000008000100' + '0a4d0003' + '08000200' + '0a4d0003'
    const dump = new Uint8Array(Buffer.from(link + address, 'hex'))
    const read = (bytes: Uint8Array) => {
      const into = new InterfaceDump()
      into.read(bytes, bytes.length)
      return into
    }
    assert.deepEqual(read(dump).list(), [
      { name: 'eth0', index: 2, up: true, family: 4, address: Uint8Array.of(10, 77, 0, 3), prefixLength: 24 },
    ])
    assert.equal(read(dump).interrupted, false)
    const interrupted = dump.slice()
    interrupted[6]! |= 0x10
    assert.equal(read(interrupted).interrupted, true)
    for (let end = 0; end < dump.length; end++) read(dump.slice(0, end))
    for (let i = 0; i < dump.length; i++) {
      for (let value = 0; value < 256; value++) {
        const changed = dump.slice()
        changed[i] = value
        read(changed)
      }
    }
  })
})

describe('a POSIX record lock on a file', { skip: unless('binding') }, () => {
  it('cannot be acquired by another process while it is held', () => {
    const folder = mkdtempSync(join(os.tmpdir(), 'corosync-ts-'))
    const path = join(folder, 'pid')
    const fd = openSync(path, 'w')
    const other = () =>
      spawnSync(process.execPath, ['--input-type=module', '-e', program], { env: { ...process.env, LOCKED: path } })
        .status
    const program = `
      import { openSync } from 'node:fs'
      const { lockFile } = await import(${JSON.stringify(threadModule)})
      process.exit(lockFile(openSync(process.env.LOCKED, 'r+')) ? 10 : 11)`
    try {
      assert.equal(other(), 10)
      assert.equal(lockFile(fd), true)
      assert.equal(other(), 11)
      closeSync(fd)
      assert.equal(other(), 10)
    } finally {
      rmSync(folder, { recursive: true })
    }
  })
})

describe('the native thread controls', { skip: unless('binding') }, () => {
  it('set the thread name that ps shows, truncated to fifteen bytes', () => {
    const before = readFileSync('/proc/self/comm', 'utf8').trim()
    setThreadName('corosync-with-a-long-name')
    assert.equal(readFileSync('/proc/self/comm', 'utf8').trim(), 'corosync-with-a')
    setThreadName(before)
  })

  it('report whether real-time priority and locked memory are allowed, and can always raise the nice value', () => {
    // Run in a separate process, so that neither setting affects the other tests.
    const program = `
      import { readFileSync } from 'node:fs'
      const { isRoundRobin, liftLockedMemoryLimit, setNice, setRoundRobin } = await import(${JSON.stringify(threadModule)})
      const nicer = setNice(19) === undefined
      const refused = setRoundRobin()
      const lifted = liftLockedMemoryLimit()
      const limit = /^Max locked memory +(\\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))[1]
      console.log(JSON.stringify([
        nicer,
        refused === undefined ? isRoundRobin() : refused.code,
        lifted === undefined ? limit : lifted.code,
      ]))`
    const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
    const [nicer, priority, memory] = JSON.parse(stdout) as [boolean, boolean | string, string]
    assert.equal(nicer, true)
    assert.ok(priority === true || priority === 'EPERM', String(priority))
    assert.ok(memory === 'unlimited' || memory === 'EPERM', memory)
  })

  it('lock a memory region, or report why the kernel refused', () => {
    const refused = lockMemory(new NativeMemory(65536))
    if (refused !== undefined) assert.ok(['EPERM', 'ENOMEM', 'ENOSYS'].includes(refused.code), refused.message)
    else assert.notEqual(/VmLck:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1], '0')
  })
})
