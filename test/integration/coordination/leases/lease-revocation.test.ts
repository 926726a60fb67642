// A majority of the lock replicas restarts while the process of another replica hangs, in virtual time.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ClusterError, OwnershipLostError } from '../../../../src/connection/core/errors.js'
import { IdleGroup } from '../../../../src/coordination/leases/idle-group.js'
import type { Lock } from '../../../../src/coordination/locks/api.js'
import { loadedReplicas } from '../../../../src/coordination/service/service-replica.js'
import { QuorumDecisions } from '../../../../src/coordination/voters/quorum-decisions.js'
import { SHARED_STATE_KEY } from '../../../../src/engine/config/shared-state.js'
import { preloadServices } from '../../../../src/node/operations/services.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { decodeGroupMessage } from '../../../../src/replication/consensus/messages.js'
import * as sa from '../../../../src/sa.js'
import type { Host } from '../../../support/coordination/history/deployment.js'
import { Fixture } from '../../../support/coordination/history/fixture.js'
import type { Focus, Setup } from '../../../support/coordination/history/setup.js'

interface Case extends Focus {
  /** The hung node is one of three voters, and not a fourth node without a vote. */
  readonly isVoter?: boolean
  /** The other hosts restart too, and not only their replicas. */
  readonly cutsPower?: boolean
}

const CASES: Readonly<Record<string, Case>> = {
  'an embedded non-voter': { kind: 'embedded', isDurable: true, cutsPower: true },
  'an embedded non-voter of locks in memory': { kind: 'embedded', cutsPower: true },
  'an embedded voter': { kind: 'embedded', isDurable: true, cutsPower: true, isVoter: true },
  'a daemon client without a vote': { kind: 'daemon' },
  'a daemon client with a vote': { kind: 'daemon', isDurable: true, isVoter: true },
  'a client of a C daemon': { kind: 'daemon', isAgreedOnly: true },
  'a coordination server without a vote': { kind: 'server', isDurable: true },
  'a coordination server with a vote': { kind: 'server', isDurable: true, isVoter: true },
}

/** For the elections, and for timers that check once a second. */
const SLACK_MS = 6000

const driverOf = ({ keeper }: Host) => loadedReplicas(keeper!.cluster).get('locks')!.driver!

class Site {
  readonly fixture: Fixture
  readonly hung: Host
  readonly others: readonly Host[]
  readonly #cutsPower: boolean

  constructor({ isVoter = false, cutsPower = false, ...focus }: Case, service = 'locks') {
    this.fixture = new Fixture(service as Setup['services'][number], {
      ...focus,
      nodes: isVoter ? [1, 2, 3] : [1, 2, 3, 4],
    })
    const { hosts } = this.fixture.stage.deployment
    this.hung = hosts.at(-1)!
    this.others = hosts.slice(0, -1)
    this.#cutsPower = cutsPower
    if (!isVoter) for (const { listed } of hosts) listed.reload({ 1: 'yes', 2: 'yes', 3: 'yes', 4: 'no' })
  }

  get leaseMs(): number {
    return this.fixture.stage.setup.leaseMs
  }

  hang(): void {
    this.fixture.stage.scheduler.block(this.hung.keeper!.process)
  }

  wake(): void {
    this.fixture.stage.scheduler.unblock(this.hung.keeper!.process, true)
  }

  async restartOthers(): Promise<void> {
    const { deployment } = this.fixture.stage
    for (const host of this.others) {
      if (this.#cutsPower) deployment.cutPower(host)
      else deployment.killKeeper(host)
    }
    await this.fixture.sleep(100)
    for (const host of this.others) await deployment.start(host)
  }

  /** Asks for the lock 'a' on node 1 until it is granted, or the time is over. */
  tryLock(ms: number): Promise<Lock | undefined> {
    const { fixture } = this
    const end = fixture.stage.now + ms
    return fixture.on(this.others[0]!, async cluster => {
      while (fixture.stage.now < end) {
        try {
          return await cluster.lock('a', { waitMs: Math.ceil(end - fixture.stage.now) })
        } catch (error) {
          if (!(error instanceof ClusterError)) throw error
          await fixture.sleep(100)
        }
      }
      return undefined
    })
  }

  /** The hung process holds the lock 'a', which has reached no disk. */
  play(script: (held: Awaited<ReturnType<Fixture['lock']>>) => Promise<void>): Promise<void> {
    return this.fixture.play(async () => {
      const held = await this.fixture.lock(this.hung)
      this.hang()
      await this.restartOthers()
      await script(held)
    })
  }
}

for (const [name, settings] of Object.entries(CASES).filter(([, { isVoter }]) => isVoter))
  describe(`when the other lock replicas restart while ${name} is blocked`, () => {
    it('they wait for it, and grant its lock to no other client', () => {
      const site = new Site(settings)
      return site.play(async () => assert.equal(await site.tryLock(6 * site.leaseMs), undefined))
    })
  })

for (const [name, settings] of Object.entries(CASES).filter(([, { isVoter }]) => !isVoter))
  describe(`when the other lock replicas restart while ${name} hangs`, () => {
    it('its lock passes on after two leases, and is lost as soon as it resumes', () => {
      const site = new Site(settings)
      const { fixture } = site
      return site.play(async ({ lock, lostAt }) => {
        const restartedAt = fixture.stage.now
        const next = await site.tryLock(2 * site.leaseMs + 2 * SLACK_MS)
        assert.ok(next !== undefined && next.fence > lock.fence)
        assert.ok(fixture.stage.now > restartedAt + site.leaseMs)
        if (settings.kind === 'server') assert.ok(lostAt() < fixture.stage.now, 'its client has lost the lock first')
        // The new state cannot arrive, so only the events that it has missed can tell the holder.
        for (const { keeper } of site.others) fixture.stage.scheduler.block(keeper!.process)
        site.wake()
        await fixture.sleep(20)
        assert.ok(lock.signal.reason instanceof OwnershipLostError)
        assert.equal(await fixture.on(site.hung, async () => lock.isHeld), false)
        for (const { keeper } of site.others) fixture.stage.scheduler.unblock(keeper!.process, true)
        await fixture.sleep(SLACK_MS)
        assert.equal(await fixture.on(site.others[0]!, async () => next.isHeld), true)
        await fixture.on(site.others[0]!, () => next.release())
        assert.ok((await fixture.lock(site.hung, { waitMs: SLACK_MS })).lock.fence > next.fence)
      })
    })
  })

describe('a hung holder whose replica alone remembers the locks', () => {
  for (const name of ['a daemon client without a vote', 'a daemon client with a vote'])
    it(`keeps its lock if it resumes within a lease, as ${name}`, () => {
      const site = new Site(CASES[name]!)
      return site.play(async ({ lock }) => {
        await site.fixture.sleep(site.leaseMs - 1000)
        site.wake()
        assert.equal(await site.tryLock(4 * site.leaseMs), undefined)
        assert.equal(lock.signal.aborted, false)
      })
    })

  it('renews no lease of its clients if it reads its heartbeats, but not its log', () => {
    const site = new Site(CASES['a coordination server without a vote']!)
    const { fixture } = site
    return fixture.play(async () => {
      const { lostAt } = await fixture.lock(site.hung)
      const { keeper } = site.hung
      driverOf(site.hung).algorithm.take = () => undefined
      await site.restartOthers()
      const restartedAt = fixture.stage.now
      // The server hangs before the final notice.
      await fixture.sleep(site.leaseMs)
      fixture.stage.scheduler.block(keeper!.process)
      await fixture.sleep(SLACK_MS)
      assert.ok(lostAt() < restartedAt + site.leaseMs + SLACK_MS)
    })
  })

  it('is excluded first if it hangs in the view of the others, so that the new state has the full level', () => {
    const site = new Site(CASES['a daemon client without a vote']!)
    const { fixture } = site
    return fixture.play(async () => {
      await fixture.lock(site.hung)
      const { algorithm } = driverOf(site.hung)
      const take = algorithm.take.bind(algorithm)
      // It admits the others to its view, and sends nothing else.
      algorithm.take = () => {
        let bytes = take()
        while (bytes !== undefined && decodeGroupMessage(bytes) !== undefined) bytes = take()
        return bytes
      }
      await site.restartOthers()
      await fixture.sleep(1000)
      site.hang()
      assert.equal(driverOf(site.others[0]!).algorithm.members.length, 4)
      assert.notEqual(await site.tryLock(2 * site.leaseMs + 2 * SLACK_MS), undefined)
      assert.equal(driverOf(site.others[0]!).status.featureLevel, FEATURE_LEVEL)
    })
  })

  it('is awaited without limit if its release cannot give up its leases', t => {
    const site = new Site(CASES['a daemon client without a vote']!)
    const { review } = IdleGroup.prototype
    t.mock.method(IdleGroup.prototype, 'review', function (this: IdleGroup) {
      if (site.fixture.stage.scheduler.current?.host !== site.hung) review.call(this)
    })
    return site.play(async ({ lock }) => {
      assert.equal(await site.tryLock(10 * site.leaseMs), undefined)
      site.wake()
      await site.fixture.sleep(SLACK_MS)
      assert.equal(lock.signal.aborted, false)
    })
  })

  it('keeps its lock for any time while the other replicas restart one by one', () => {
    const site = new Site(CASES['a coordination server without a vote']!)
    const { fixture } = site
    return fixture.play(async () => {
      await fixture.lock(site.hung)
      site.hang()
      for (const host of site.others) {
        fixture.stage.deployment.killKeeper(host)
        await fixture.start([host])
        await fixture.sleep(SLACK_MS)
      }
      assert.equal(await site.tryLock(4 * site.leaseMs), undefined)
    })
  })
})

describe('a hung holder of a lock service that follows the quorum', () => {
  /** No node fails in these histories, so every ring is quorate. `nodes` is undefined without a nodelist. */
  function follow(t: TestContext, site: Site, nodes: Readonly<Record<number, string>> | undefined): void {
    t.mock.method(QuorumDecisions.prototype, 'listen', async (listener: (seq: number, isQuorate: boolean) => void) => {
      listener(0, true)
      return () => {}
    })
    const text = (key: string, value: string) => [key, { type: 'str', value }] as const
    const entries = Object.entries(nodes ?? {}).flatMap(([nodeId, shared], i) => [
      [`nodelist.node.${i}.nodeid`, { type: 'u32', value: Number(nodeId) }] as const,
      text(`nodelist.node.${i}.ring0_addr`, `10.0.0.${nodeId}`),
      text(`nodelist.node.${i}.shared_state`, shared),
    ])
    for (const { listed } of site.fixture.stage.deployment.hosts)
      listed.set([...entries, text('quorum.provider', 'corosync_votequorum'), text(SHARED_STATE_KEY, 'follow')])
  }

  const VOTERS = { 1: 'yes', 2: 'yes', 3: 'yes' }
  const REVOKED = {
    'a daemon client without a vote': [CASES['a daemon client without a vote']!, { ...VOTERS, 4: 'no' }],
    'a coordination server without a vote': [CASES['a coordination server without a vote']!, { ...VOTERS, 4: 'no' }],
    'a daemon client without a nodelist': [CASES['a daemon client without a vote']!, undefined],
  } as const

  for (const [name, [settings, nodes]] of Object.entries(REVOKED))
    it(`loses its lock, and does not take it back from the next holder, as ${name}`, t => {
      const site = new Site(settings)
      const { fixture } = site
      follow(t, site, nodes)
      return site.play(async ({ lock }) => {
        const restartedAt = fixture.stage.now
        const next = await site.tryLock(2 * site.leaseMs + 2 * SLACK_MS)
        assert.ok(next !== undefined && next.fence > lock.fence)
        assert.ok(fixture.stage.now > restartedAt + site.leaseMs)
        site.wake()
        await fixture.sleep(20)
        assert.ok(lock.signal.reason instanceof OwnershipLostError)
        await fixture.sleep(SLACK_MS)
        assert.equal(await fixture.on(site.others[0]!, async () => next.isHeld), true)
        await fixture.on(site.others[0]!, () => next.release())
        assert.ok((await fixture.lock(site.hung, { waitMs: SLACK_MS })).lock.fence > next.fence)
      })
    })

  it('is awaited if it has a vote, because it may have taken over', t => {
    const site = new Site(CASES['a daemon client with a vote']!)
    follow(t, site, VOTERS)
    return site.play(async ({ lock }) => {
      assert.equal(await site.tryLock(5 * site.leaseMs), undefined)
      site.wake()
      await site.fixture.sleep(SLACK_MS)
      assert.equal(lock.signal.aborted, false)
      await site.fixture.on(site.hung, () => lock.release())
      assert.notEqual(await site.tryLock(SLACK_MS), undefined)
    })
  })
})

describe('a hung holder of an SA Forum lock', () => {
  /** Repeats its calls until the lock is granted, or the time is over. */
  function lockOn({ fixture }: Site, host: Host, ms: number): Promise<bigint | undefined> {
    const end = fixture.stage.now + ms
    return fixture.on(host, async cluster => {
      sa.saUseCluster(cluster)
      const { lckHandle } = await sa.saLckInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
      const second = 1000n * sa.SA_TIME_ONE_MILLISECOND
      let resource: bigint | undefined
      while (fixture.stage.now < end) {
        resource ??= (await sa.saLckResourceOpen(lckHandle!, 'r', sa.SA_LCK_RESOURCE_CREATE, second)).lockResourceHandle
        const answer = resource
          ? await sa.saLckResourceLock(resource, sa.SA_LCK_EX_LOCK_MODE, 0, 0n, second)
          : undefined
        if (answer?.lockStatus === sa.SA_LCK_LOCK_GRANTED) return answer.lockId
        await fixture.sleep(100)
      }
      return undefined
    })
  }

  async function play(t: TestContext, name: string, script: (site: Site, id: bigint) => Promise<void>): Promise<void> {
    t.after(() => sa.saUseCluster(undefined))
    await preloadServices()
    const site = new Site(CASES[name]!, 'sa locks')
    await site.fixture.play(async () => {
      const id = await lockOn(site, site.hung, SLACK_MS)
      assert.ok(id !== undefined)
      site.hang()
      await site.restartOthers()
      await script(site, id)
    })
  }

  const unlock = async ({ fixture }: Site, host: Host, id: bigint) =>
    (await fixture.on(host, () => sa.saLckResourceUnlock(id))).rc

  for (const name of ['an embedded non-voter', 'a daemon client without a vote', 'a client of a C daemon'])
    it(`loses it after two leases, and learns that from the events that it has missed, as ${name}`, t =>
      play(t, name, async (site, id) => {
        const { scheduler, now: restartedAt } = site.fixture.stage
        const next = await lockOn(site, site.others[0]!, 2 * site.leaseMs + 2 * SLACK_MS)
        assert.ok(next !== undefined && scheduler.now > restartedAt + site.leaseMs)
        for (const { keeper } of site.others) scheduler.block(keeper!.process)
        site.wake()
        await site.fixture.sleep(20)
        assert.equal(await unlock(site, site.hung, id), sa.SA_AIS_ERR_NOT_EXIST)
        for (const { keeper } of site.others) scheduler.unblock(keeper!.process, true)
        assert.equal(await lockOn(site, site.hung, SLACK_MS), undefined)
        assert.equal(await unlock(site, site.others[0]!, next), sa.SA_AIS_OK)
        assert.notEqual(await lockOn(site, site.hung, SLACK_MS), undefined)
      }))

  it('keeps it if it resumes within a lease', t =>
    play(t, 'a daemon client without a vote', async (site, id) => {
      await site.fixture.sleep(site.leaseMs - 1000)
      site.wake()
      assert.equal(await lockOn(site, site.others[0]!, 3 * site.leaseMs), undefined)
      assert.equal(await unlock(site, site.hung, id), sa.SA_AIS_OK)
    }))
})
