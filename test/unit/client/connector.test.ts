// The choice of a server, with scripted servers on a virtual clock.

import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { CsError } from '../../../src/base/cs-errors.js'
import { parseServerAddress, type ServerAddress } from '../../../src/client/addresses.js'
import { Connector } from '../../../src/client/connector.js'
import { callFailureOf, encodeCallMessage } from '../../../src/connection/call-protocol/messages.js'
import { ClusterError } from '../../../src/connection/core/errors.js'
import { SYSTEM_TIMERS } from '../../../src/connection/core/timers.js'
import { Prng } from '../../../src/sim/prng.js'

const IPS = ['127.0.0.1', '127.0.0.2', '127.0.0.3'] as const
type State = 'up' | 'down' | 'frozen' | 'refusing'

class Site {
  lookUp = async (): Promise<readonly string[]> => IPS
  mayMove = true
  moves = 0
  /** The addresses in each `hello`. */
  listed: readonly string[] | undefined
  readonly dialled: string[] = []
  readonly refusals: Error[] = []
  readonly #states = new Map<string, State>()
  readonly #sockets = new Map<Duplex, string>()
  readonly #timers = new Set<{ at: number; act: () => void }>()
  readonly #prng = new Prng(1, 'clients')
  #now = 0

  async start(count: number, servers: readonly string[] = ['coord']) {
    const settings = { servers: servers.map(parseServerAddress), timeoutMs: 1, label: '' }
    const timers = { ...SYSTEM_TIMERS, now: () => this.#now, after: this.#after }
    const environment = { timers, random: this.#prng.float, lookUp: () => this.lookUp(), dial: this.#dial }
    const connectors = Array.from(
      { length: count },
      () =>
        new Connector(settings, environment, {
          connected: () => {},
          disconnected: () => this.moves++,
          leaseEnd: () => Infinity,
          mayMoveTo: async () => this.mayMove,
          refused: error => this.refusals.push(error),
        }),
    )
    for (const connector of connectors) connector.start()
    await this.advance(2000)
    return connectors[0]!
  }

  set(ip: string, state: State, ms = 3000) {
    this.#states.set(ip, state)
    for (const [socket, peer] of this.#sockets) if (peer === ip) socket.destroy()
    return this.advance(ms)
  }

  counts(ips: readonly string[] = IPS) {
    return ips.map(ip => [...this.#sockets.values()].filter(peer => peer === ip).length)
  }

  async advance(ms: number) {
    const end = this.#now + ms
    while (this.#now < end) {
      await nextTurn()
      this.#now = Math.min(end, ...[...this.#timers].map(({ at }) => at))
      for (const timer of [...this.#timers]) if (timer.at <= this.#now && this.#timers.delete(timer)) timer.act()
    }
    await nextTurn()
  }

  readonly #after = (ms: number, act: () => void) => {
    const timer = { at: this.#now + ms, act, cancel: (): unknown => this.#timers.delete(timer), unref: () => timer }
    this.#timers.add(timer)
    return timer
  }

  readonly #dial = ({ text, ip = text }: ServerAddress) => {
    const socket: Duplex = new Duplex({ read() {} }).on('close', () => this.#sockets.delete(socket))
    const state = this.#states.get(ip) ?? 'up'
    const servers = this.listed?.map((address, nodeId) => ({ nodeId, address }))
    this.#sockets.set(socket, ip)
    this.dialled.push(ip)
    if (state === 'down') socket.destroy()
    if (state === 'up') socket.push(encodeCallMessage({ event: 'hello', nodeId: ip.at(-1), servers }))
    if (state === 'refusing')
      socket.push(encodeCallMessage({ event: 'error', error: callFailureOf(new ClusterError(CsError.ACCESS, 'no')) }))
    return socket as Socket
  }
}

const notFound = () => Promise.reject(Object.assign(new Error(), { code: 'ENOTFOUND' }))

describe('a server host name with several addresses', () => {
  for (const [what, lookUp] of [
    ['fails', notFound],
    ['hangs', () => new Promise<never>(() => {})],
  ] as const) {
    it(`lets the client skip frozen servers, even if the next lookup ${what}`, async () => {
      const site = new Site()
      await site.start(9)
      site.lookUp = lookUp
      for (const ip of IPS.slice(0, 2)) await site.set(ip, 'frozen')
      assert.deepEqual(site.counts(), [0, 0, 9])
    })
  }

  it('may become resolvable late, and change its addresses', async () => {
    const site = new Site()
    site.lookUp = notFound
    assert.equal((await site.start(1)).reasons, 'coord: ENOTFOUND')
    site.lookUp = async () => [IPS[0]]
    await site.advance(3000)
    assert.deepEqual(site.counts(), [1, 0, 0])
    site.lookUp = async () => [IPS[1]]
    await site.set(IPS[0], 'frozen')
    assert.deepEqual(site.counts(), [0, 1, 0])
  })

  it('is treated as refusing the client if most of its IPv4 or most of its IPv6 addresses refuse it', async () => {
    const site = new Site()
    await site.set(IPS[0], 'refusing')
    await site.start(9)
    assert.equal(site.refusals.length, 0)
    site.lookUp = async () => ['::1', IPS[0]]
    await site.set('::1', 'down')
    await site.start(1)
    assert.ok(site.refusals.length > 0)
  })
})

describe('network clients after a rolling restart of the servers', () => {
  async function restartAll(site: Site) {
    for (const ip of IPS) for (const state of ['down', 'up'] as const) await site.set(ip, state)
    await site.advance(60_000)
  }

  for (const servers of [['coord'], IPS]) {
    it(`spread over the servers as before, and then stop moving, given ${servers === IPS ? 'a list of IP addresses' : 'one host name'}`, async () => {
      const site = new Site()
      await site.start(45, servers)
      const before = site.counts()
      assert.ok(Math.min(...before) >= 8, `${before}`)
      await restartAll(site)
      const { moves } = site
      assert.deepEqual(site.counts(), before)
      await site.advance(3_600_000)
      assert.equal(site.moves, moves)
    })
  }

  it('are spread over the remaining servers while one is down', async () => {
    const site = new Site()
    await site.start(90)
    const before = site.counts()
    await site.set(IPS[2], 'down')
    for (const i of [0, 1]) assert.ok(site.counts()[i]! - before[i]! > before[2]! / 4)
  })

  it('find a server that returns with another address', async () => {
    const site = new Site()
    await site.start(45)
    await site.set(IPS[0], 'down')
    site.lookUp = async () => [...IPS.slice(1), '127.0.0.4']
    await site.advance(60_000)
    assert.ok(site.counts(['127.0.0.4'])[0]! >= 3)
  })

  it('stay on their server while rebalancing is not allowed', async () => {
    const site = new Site()
    site.mayMove = false
    await site.start(9)
    await restartAll(site)
    assert.equal(site.counts()[2], 0)
  })

  it('do not return to a frozen server', async () => {
    const site = new Site()
    await site.start(9)
    await site.set(IPS[0], 'frozen')
    const { moves } = site
    await site.advance(600_000)
    assert.ok(moves > 0 && site.moves === moves)
  })
})

describe('servers that a network client has learned from the cluster', () => {
  const PROXY = '127.0.0.9'

  async function siteWith(listed: readonly string[], configured: readonly string[] = [PROXY]) {
    const site = Object.assign(new Site(), { listed })
    return { site, connector: await site.start(1, configured) }
  }

  it('are contacted only over TLS', async () => {
    const { site } = await siteWith(['tcp://127.0.0.1', '/run/node.sock', IPS[1]])
    await site.set(IPS[1], 'down')
    await site.set(PROXY, 'down')
    assert.deepEqual([...new Set(site.dialled)], [PROXY, IPS[1]])
  })

  it('are not replaced by an older list', async () => {
    const { site, connector } = await siteWith([])
    connector.contacts.adopt({ learned: { ringSeq: 9, servers: [{ nodeId: 2, address: IPS[1] }] } })
    connector.contacts.adopt({ learned: { ringSeq: 8, servers: [{ nodeId: 1, address: IPS[0] }] } })
    await site.set(PROXY, 'down')
    assert.deepEqual(site.counts(), [0, 1, 0])
  })

  it('are no longer used once a configured server works again', async () => {
    const { site } = await siteWith(IPS)
    await site.set(PROXY, 'down')
    assert.ok(site.counts().includes(1))
    await site.set(PROXY, 'up', 120_000)
    assert.deepEqual(site.counts([PROXY, ...IPS]), [1, 0, 0, 0])
  })

  it('are tried if the configured servers keep accepting and then dropping the client', async () => {
    const { site } = await siteWith([IPS[2]], IPS.slice(0, 2))
    for (let i = 0; i < 6; i++) for (const ip of IPS.slice(0, 2)) await site.set(ip, 'up', 1000)
    assert.deepEqual(site.counts(), [0, 0, 1])
  })

  it('are reached within 2 s, even after many unresponsive hosts in the list', async () => {
    const retired = Array.from({ length: 20 }, (_, i) => `127.0.1.${i + 1}`)
    const { site } = await siteWith([IPS[0]], retired)
    for (const ip of retired) await site.set(ip, 'frozen', 0)
    await site.advance(2000)
    assert.deepEqual(site.counts(), [1, 0, 0])
  })

  it('do not keep the client from learning that its credential is revoked, even if they are unreachable', async () => {
    for (const state of ['frozen', 'refusing'] as const) {
      const { site } = await siteWith(IPS)
      for (const ip of IPS) await site.set(ip, state, 0)
      await site.set(PROXY, 'refusing', 15_000)
      assert.match(site.refusals[0]!.message, /closed the connection: no/)
    }
  })

  it('report the revocation of a credential after all configured servers are gone', async () => {
    const { site } = await siteWith(IPS)
    await site.set(PROXY, 'down')
    for (const ip of IPS) await site.set(ip, 'refusing')
    assert.ok(site.refusals.length > 0)
  })
})
