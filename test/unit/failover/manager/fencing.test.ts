// When the work of a lost node may move to another node: after its lease, after fencing, or after an administrator's
// confirmation.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NodeTimes } from '../../../../src/failover/agent/leases/node-times.js'
import { explainAmf } from '../../../../src/failover/manager/explanations/explain.js'
import { fenceDelayMs, needsFence } from '../../../../src/failover/manager/fencing.js'
import { AmfManager, amfCommand } from '../../../../src/failover/manager/manager.js'
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const SERVICE = 'service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\n'
const FENCED = `${SERVICE}${[1, 2].map(node => `node = n${node} {\nfence = fence_x\n}\n`).join('')}`
const [N1, N2, INSTANCE] = ['safAmfNode=n1', 'safAmfNode=n2', 'safSi=s,safApp=s']
const TAKEOVER = ['n2 instantiate a']
const SWAP = { do: 'administer', operation: 'swap', name: INSTANCE } as const

const claim = (side: ManagerSide, from = 2) => side.submit(from, { do: 'fence', node: `n${3 - from}` }).claim
const report = (side: ManagerSide, number: number | undefined, isDone: boolean) =>
  side.submit(2, { do: 'fenced', number: number!, isDone, reason: 'no route' })

describe('a node with a fence agent', () => {
  const lost = (facts = {}) => {
    const side = new ManagerSide(FENCED, facts).start()
    side.lose(1)
    return side
  }

  it('has its services taken over as soon as fencing succeeds, and not after a failed attempt', () => {
    const side = lost()
    for (const backoffMs of [1000, 2000]) {
      report(side, claim(side), false)
      assert.deepEqual([side.obey(), claim(side), side.timer('fence')?.ms], [[], undefined, backoffMs])
      side.expire('fence')
    }
    assert.match(side.explain(INSTANCE), /Fencing has failed 2 times, and is retried: no route.*confirm-down n1/s)
    assert.equal(side.manager.state!.events.filter(({ what }) => what === 'fence_failed').length, 1)
    report(side, claim(side), true)
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('does not have its services taken over at lease expiry alone, unless it has a watchdog', () => {
    const [without, watched] = [lost(), lost({ hasWatchdog: true })]
    for (const side of [without, watched]) side.expire(`lost ${N1}`)
    assert.deepEqual([without.obey(), watched.obey()], [[], TAKEOVER])
    assert.equal(without.submit(2, { do: 'confirm-down', node: 'n2' }).refusal, 'bad_operation')
    without.submit(2, { do: 'confirm-down', node: 'n1' })
    assert.deepEqual(without.obey(), TAKEOVER)
  })

  it('cannot rejoin while it is being fenced, and a late fencing result is ignored', () => {
    const side = lost()
    const number = claim(side)
    assert.deepEqual([claim(side), side.join(1).reason], [undefined, `${N1} is being fenced`])
    side.expire('fence')
    assert.ok(side.join(1).isDone)
    assert.equal(report(side, number, true).isDone, false)
    assert.notEqual(side.manager.state!.nodes.get(N1)!.owner, undefined)
  })

  it('is not fenced after a clean leave, or if it was only a standby', () => {
    const side = new ManagerSide(FENCED).start()
    side.lose(2)
    assert.equal(claim(side, 1), undefined)
    side.submit(1, { do: 'leave' })
    assert.equal(needsFence(AmfManager.contextOf(side.manager)!, N1), false)
  })

  it('is fenced after a failed cleanup', () => {
    const side = new ManagerSide(FENCED).start()
    side.fails = words => words.startsWith('n1')
    side.submit(1, SWAP)
    assert.deepEqual(side.obey(), ['n1 terminate a', 'n1 cleanup a'])
    assert.equal(side.submit(1, { do: 'fence', node: 'n1' }).isDone, false)
    report(side, claim(side), true)
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('is not fenced in an older cluster without fencing support, where lease expiry allows the takeover', () => {
    const side = new ManagerSide(FENCED, { quorum: 'split' }, BASE_LEVEL).start()
    side.lose(1)
    assert.throws(() => claim(side), /unknown command: fence/)
    side.expire(`lost ${N1}`)
    assert.deepEqual(side.obey(), TAKEOVER)
  })
})

describe('a failed cleanup of a component', () => {
  it('is retried with backoff, and blocks the takeover even when its node is lost', () => {
    const side = new ManagerSide(SERVICE).start()
    side.fails = words => words.startsWith('n1')
    side.submit(1, SWAP)
    side.obey()
    const { length } = side.manager.state!.events
    for (const backoffMs of [1000, 2000, 4000, 8000, 16_000, 30_000]) {
      assert.equal(side.timer('cleanup')?.ms, backoffMs)
      side.expire('cleanup')
      assert.deepEqual(side.obey(), ['n1 cleanup a'])
    }
    assert.equal(side.manager.state!.events.length, length)
    const lost = side.copy()
    lost.lose(1)
    lost.expire(`lost ${N1}`)
    assert.deepEqual(lost.obey(), [])
    side.fails = () => false
    side.expire('cleanup')
    assert.deepEqual(side.obey(), ['n1 cleanup a', ...TAKEOVER])
    side.expire('retry')
    assert.match(side.explain(INSTANCE), /s-n1 on node n1 is ready to take over/)
  })

  it('is reported by a node that rejoins, and keeps the service blocked', () => {
    const side = new ManagerSide(SERVICE).start()
    const failed = [{ component: side.component('a', 1), reason: 'exit code 1' }]
    side.lose(1)
    const late = side.copy()
    side.join(1, { failed })
    assert.deepEqual(side.obey(), [])
    assert.ok([...side.manager.state!.parts.values()].some(({ mayBeActive }) => mayBeActive))
    late.expire(`lost ${N1}`)
    late.obey()
    late.join(1, { failed })
    assert.match(
      late.explain(INSTANCE),
      /could not be cleaned up \(exit code 1\) and may still run, beside the active unit on node n2/,
    )
  })
})

describe('failover between two nodes that can both be quorate', () => {
  /** The sides of n1, which is active, and of n2, after their leases have expired. */
  function partition(text: string, level?: typeof FEATURE_LEVEL): [ManagerSide, ManagerSide] {
    const first = new ManagerSide(text, { quorum: 'split' }, level).start()
    const second = first.copy()
    first.lose(2)
    first.expire(`lost ${N2}`)
    second.lose(1)
    second.expire(`lost ${N1}`)
    return [first, second]
  }

  it('leaves the service with the active node, which may keep restarting it until that node reboots', () => {
    const [first, second] = partition(SERVICE)
    assert.deepEqual([first.obey(), second.obey()], [[], []])
    first.crash('a', 1)
    assert.deepEqual(first.obey(), ['n1 cleanup a', 'n1 instantiate a'])
    first.join(1)
    assert.deepEqual(first.obey(), ['n1 instantiate a'])
    first.join(1, { bootId: 'second' })
    assert.deepEqual(first.obey(), [])
    assert.match(
      first.explain(INSTANCE),
      /n2 is lost .*, and may be active on the other side of a partition. It has no fence agent/,
    )
  })

  it('does not restart a service that was locked or has failed, as the peer may have taken it over', () => {
    const lock = (side: ManagerSide) => {
      for (const operation of ['lock', 'unlock'] as const) {
        side.submit(1, { do: 'administer', operation, name: N1 })
        if (operation === 'lock') side.obey()
      }
    }
    const failStarts = (side: ManagerSide) => {
      side.fails = order => order.includes('instantiate')
      side.crash('a', 1)
      side.obey()
      side.fails = () => false
      side.expire('retry')
    }
    for (const stop of [lock, failStarts]) {
      const [first] = partition(SERVICE, FEATURE_LEVEL)
      first.join(1)
      assert.deepEqual(first.obey(), ['n1 instantiate a'])
      stop(first)
      assert.deepEqual(first.obey(), [])
      assert.match(first.explain(INSTANCE), /runs neither corosync nor a component: corosync-amf confirm-down n2/)
      first.submit(1, { do: 'confirm-down', node: 'n2' })
      assert.deepEqual(first.obey(), ['n1 instantiate a'])
    }
  })

  it('starts no newly added service while the other partition might start it too', () => {
    const [first] = partition(SERVICE, FEATURE_LEVEL)
    first.submit(1, { do: 'replace', model: readModel(SERVICE + SERVICE.replace('= s', '= t').replace(' n2', '')) })
    assert.deepEqual(first.obey(), [])
    first.submit(1, { do: 'confirm-down', node: 'n2' })
    assert.deepEqual(first.obey(), ['n1 instantiate a'])
  })

  it('gives components their full stop timeout, unless lease expiry can lead to a takeover', () => {
    const graceOf = (text: string, quorum: 'split' | 'follow') => {
      const node = new NodeTimes('n1', { ms: 1000, decisionMs: 0, quorum }, { commandTimes: () => new Map() })
      const local = { stopMs: 0, addresses: { goneWithinMs: 0 } }
      const times = node.read(
        new ManagerSide(text, { quorum: 'split' }, FEATURE_LEVEL).start().context,
        undefined,
        local,
      )
      assert.deepEqual(node.read(undefined, undefined, local), times, 'the times outlast the replica')
      return times.graceMs
    }
    assert.ok(graceOf(SERVICE, 'split')! > 86_400_000, 'it covers the timeouts of any earlier model')
    assert.deepEqual([graceOf(SERVICE, 'follow'), graceOf(`accept_split_brain = true\n${SERVICE}`, 'split')], [0, 0])
  })

  it('starts no service while a voting node is absent, until that node is in the model and confirmed down', () => {
    const alone = SERVICE.replace(' n2', '')
    const side = new ManagerSide(alone, { quorum: 'split', guard: 'first' }, FEATURE_LEVEL).start()
    const explain = () => `${explainAmf(side.manager.state!, 'safSi=s,safApp=s')}`
    side.lose(1)
    side.join(1, { guard: 'second', otherVoters: [2] })
    assert.match(explain(), /node id 2 is not in amf.conf.*add an empty block/)
    side.submit(1, { do: 'replace', model: readModel(`${alone}\nnode = n2 {\n}`) })
    side.join(1, { guard: 'second', otherVoters: [2] })
    assert.deepEqual(side.obey(), [])
    assert.match(explain(), /confirm-down n2/)
    side.submit(1, { do: 'confirm-down', node: 'n2' })
    assert.deepEqual(side.obey(), ['n1 instantiate a'])
  })

  it('starts a service once a voting node outside the model has reported that it runs no components', () => {
    const side = new ManagerSide(SERVICE.replace(' n2', ''), { quorum: 'split', guard: 'first' }, FEATURE_LEVEL).start()
    const ordersAfter = (guard: string) => {
      side.submit(2, { do: 'idle', guard })
      side.join(1, { guard: 'second', otherVoters: [2] })
      return side.obey()
    }
    side.lose(1)
    side.join(1, { guard: 'second', otherVoters: [2] })
    assert.deepEqual(ordersAfter('first'), [])
    assert.deepEqual(ordersAfter('second'), ['n1 instantiate a'])
  })

  it('explains what a configuration load waits for while no unit is active', () => {
    const second = new ManagerSide(SERVICE, { quorum: 'split' }, FEATURE_LEVEL).start()
    second.lose(1)
    second.submit(2, { do: 'replace', model: readModel(SERVICE.replace('n1 ', '')) })
    assert.match(`${explainAmf(second.manager.state!, 'safSi=s,safApp=s')}`, /not in force yet: node n1 is lost/)
  })

  it('explains that a configuration load is waiting for another service to stop, and names that service', () => {
    const both = `${SERVICE}\n${SERVICE.replace('= s ', '= t ').replace('n1 n2', 'n2 n1')}`
    const side = new ManagerSide(both, { quorum: 'split' }, FEATURE_LEVEL).start()
    side.submit(1, { do: 'replace', model: readModel(both.replaceAll('= a ', '= b ')) })
    for (const { number } of side.manager.ordersOf({ nodeId: 1, pid: 1 }))
      side.submit(1, { do: 'answer', number, isDone: true })
    const text = `${explainAmf(side.manager.state!, 'safSi=s,safApp=s')}`
    assert.match(text, /applies once component a of t-n2 has stopped/)
    assert.doesNotMatch(text, /s-n1 is stopping/)
  })

  it('needs the peer to be confirmed down again before a restarted agent restarts a service', () => {
    for (const isConfirmed of [false, true]) {
      const side = new ManagerSide(SERVICE, { quorum: 'split', guard: 'first' }, FEATURE_LEVEL).start()
      side.lose(2)
      if (isConfirmed) side.submit(1, { do: 'confirm-down', node: 'n2' })
      side.lose(1)
      side.join(1, { guard: 'second' })
      assert.deepEqual(side.obey(), [])
      side.submit(1, { do: 'confirm-down', node: 'n2' })
      assert.deepEqual(side.obey(), ['n1 instantiate a'])
    }
  })

  it('takes over after a clean leave, or with accept_split_brain', () => {
    assert.deepEqual(partition(`${SERVICE}accept_split_brain = true`)[1].obey(), TAKEOVER)
    const side = new ManagerSide(SERVICE, { quorum: 'split' }).start()
    side.submit(1, { do: 'leave' })
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('fences the peer again after a local reboot, even if the peer was known to be down', () => {
    const side = new ManagerSide(FENCED, { quorum: 'split' }).start()
    side.lose(1)
    report(side, claim(side), true)
    assert.deepEqual(side.obey(), TAKEOVER)
    side.lose(2)
    side.join(2, { bootId: 'second' })
    assert.deepEqual([side.obey(), needsFence(AmfManager.contextOf(side.manager)!, N1)], [[], true])
  })

  it('takes over once a new model sets accept_split_brain', () => {
    const [, second] = partition(SERVICE)
    second.submit(2, { do: 'replace', model: readModel(`${SERVICE}accept_split_brain = true`) })
    assert.deepEqual(second.obey(), TAKEOVER)
  })

  it('lets the active node fence first', () => {
    const [first, second] = partition(`${FENCED}fence_delay = 700`)
    assert.deepEqual(
      [
        fenceDelayMs(AmfManager.contextOf(first.manager)!, N1, N2),
        fenceDelayMs(AmfManager.contextOf(second.manager)!, N2, N1),
      ],
      [0, 700],
    )
  })

  it('lets the standby fence first while the active node is being locked or is shutting down', () => {
    for (const command of [{ do: 'administer', operation: 'lock', name: N1 }, { do: 'withdraw' }] as const) {
      const delayOf = (lost: number, from: string, target: string) => {
        const side = new ManagerSide(`${FENCED}fence_delay = 700`, { quorum: 'split' }, FEATURE_LEVEL).start()
        side.submit(1, command)
        side.lose(lost)
        return fenceDelayMs(side.context, from, target)
      }
      assert.deepEqual([delayOf(2, N1, N2), delayOf(1, N2, N1)], [1400, 700])
    }
  })

  it('waits for a node that has never joined', () => {
    const side = new ManagerSide(SERVICE, { quorum: 'split' })
    side.join(2)
    side.expire('startup')
    assert.deepEqual(side.obey(), [])
    side.submit(2, { do: 'confirm-down', node: 'n1' })
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('prefers the state of the partition with active services at a merge', () => {
    const { manager } = new ManagerSide(SERVICE)
    const commands = [{ do: 'alive', isBusy: true }, { do: 'alive' }, { do: 'time', number: 1 }] as const
    assert.deepEqual(
      commands.map(command => manager.isBookkeeping(amfCommand(command))),
      [false, true, true],
    )
  })
})

describe('an availability client of 0.5.0 at feature level 9', () => {
  it('gets a heartbeat in place of a join command, which its own rules would answer with a start', () => {
    const side = new ManagerSide(SERVICE, { quorum: 'split' }, FEATURE_LEVEL).start()
    side.lose(1)
    const { legacy } = side.manager
    side.submit(2, { do: 'confirm-down', node: 'n1' })
    assert.equal(legacy.substitute(), undefined)
    side.join(2)
    assert.match(Buffer.from(legacy.substitute()!).toString(), /"do":"alive"/)
  })
})

describe('two nodes with a quorum device', () => {
  it('wait a full lease for a lost standby, which may have taken over unnoticed', () => {
    const side = new ManagerSide(SERVICE, { quorum: 'follow' }).start()
    const { number } = side.timer(`lost ${N2}`)!
    side.lose(2)
    // Node 1 was frozen. Its own lease has expired, and its old timer ends at once.
    side.join(1)
    side.submit(1, { do: 'time', number })
    assert.deepEqual(side.obey(), [])
    side.expire(`lost ${N2}`)
    assert.deepEqual(side.obey(), ['n1 instantiate a'])
  })
})

describe('a node that has formed a primary component alone', () => {
  it('starts no service until the nodes that it has never seen have joined or are confirmed down', () => {
    const side = new ManagerSide(SERVICE, { quorum: 'primary' }, FEATURE_LEVEL)
    side.join(1)
    side.expire('start')
    assert.deepEqual(side.obey(), [])
    assert.match(side.explain(INSTANCE), /n2 has not joined yet, and may be active on the other side/)
    side.submit(1, { do: 'confirm-down', node: 'n2' })
    assert.deepEqual(side.obey(), ['n1 instantiate a'])
  })
})
