// Deliberately broken variants of votequorum, one fault each, which the reference model must detect.

import { NodeFlag } from '../../../src/base/wire/votequorum.js'
import { VotequorumService, type VotequorumServiceOptions } from '../../../src/engine/services/votequorum/service.js'
import { NodeState, type VoteState } from '../../../src/engine/services/votequorum/state.js'
import type { ServiceFactory } from '../../../src/sim/votequorum/cluster.js'

type Break = (service: VotequorumService) => void

const broken =
  (breakIt: Break): ServiceFactory =>
  options => {
    const service = new VotequorumService(options)
    breakIt(service)
    return service
  }

/** Replaces a method; `old` is the one that was there. */
function replace<T extends object, K extends keyof T>(target: T, key: K, make: (old: T[K]) => T[K]): void {
  const old = target[key]
  const bound = typeof old === 'function' ? (old.bind(target) as T[K]) : old
  Object.defineProperty(target, key, { value: make(bound), configurable: true, writable: true })
}

/** A property that keeps its value whatever is assigned. */
function freeze<K extends keyof VoteState>(state: VoteState, key: K, value: VoteState[K]): void {
  Object.defineProperty(state, key, { get: () => value, set() {}, configurable: true })
}

/** Changes the flags of every NODEINFO before the service sees it. */
function rewriteFlags(service: VotequorumService, change: (flags: number) => number): void {
  const handler = service.handlers[0]!
  replace(handler, 'receive', receive => (buf, off, len, origin, little) => {
    const copy = new DataView(buf.slice(off, off + len).buffer)
    copy.setUint32(28, change(copy.getUint32(28, little)), little)
    receive(new Uint8Array(copy.buffer), 0, len, origin, little)
  })
}

const without =
  (...omitted: (keyof VotequorumServiceOptions)[]): ServiceFactory =>
  options =>
    new VotequorumService(
      Object.fromEntries(
        Object.entries(options).filter(([key]) => !omitted.includes(key as keyof VotequorumServiceOptions)),
      ) as unknown as VotequorumServiceOptions,
    )

/** The faults that are also detectable on whole nodes. */
export const BREAKS: Readonly<Record<string, Break>> = {
  'the quorum threshold drops whenever votes are lost': ({ state }) => {
    replace(
      state,
      'calculate',
      old =>
        (_, ...rest) =>
          old(true, ...rest),
    )
  },
  'the quorate flag of every node is ignored': service => rewriteFlags(service, flags => flags & ~NodeFlag.QUORATE),
  'a quorum device that polls too late keeps its vote': ({ device }) => {
    replace(device, 'pollOverdue', () => () => {
      device.deadline = Number.POSITIVE_INFINITY
      device.awaited = false
    })
  },
  'run-time configuration changes are not sent to other nodes': service =>
    replace(service, 'sendNodeInfo', () => () => {}),
}

export const MUTANTS: Readonly<Record<string, ServiceFactory>> = {
  ...Object.fromEntries(Object.entries(BREAKS).map(([name, breakIt]) => [name, broken(breakIt)])),
  'half of the votes suffice for quorum': broken(({ state }) => {
    replace(state, 'calculate', old => (...args) => {
      const { quorum, total } = old(...args)
      return { quorum: Math.max(1, quorum - (state.highestExpected % 2 === 0 ? 1 : 0)), total }
    })
  }),
  'the quorum threshold never drops': broken(({ state }) => {
    replace(
      state,
      'calculate',
      old =>
        (_, ...rest) =>
          old(false, ...rest),
    )
  }),
  'two_node is ignored': broken(({ state }) => freeze(state, 'twoNode', false)),
  'wait_for_all never waits': broken(({ state }) => replace(state, 'setWaiting', old => () => old(false))),
  'wait_for_all waits forever': broken(({ state }) => replace(state, 'setWaiting', old => () => old(true))),
  'the window of last_man_standing never ends': broken(service => {
    replace(service, 'expire', old => now => {
      const recalculate = service.state.recalculate.bind(service.state)
      service.state.recalculate = (decrease, byNodes) => byNodes || recalculate(decrease, byNodes)
      old(now)
      service.state.recalculate = recalculate
    })
  }),
  'the tie-breaker ignores which nodes are members': broken(({ state }) =>
    replace(state, 'isMember', () => () => true),
  ),
  'a tie-breaker list ignores the previous membership': broken(({ state }) => freeze(state, 'previousMembers', [])),
  'allow_downscale is ignored': broken(({ state }) => freeze(state, 'allowDownscale', false)),
  'the lower limit for expected votes (ev_barrier) is never set': broken(({ state }) => freeze(state, 'barrier', 0)),
  'a quorum device always votes': broken(({ state }) => replace(state, 'totalVotes', old => () => old(true))),
  'synchronisation does not wait for the quorum device': broken(({ device }) => {
    replace(device, 'syncBegins', old => () => {
      old()
      device.awaited = false
    })
  }),
  'the master_wins option of the quorum device is ignored': broken(({ state }) => freeze(state, 'masterWins', false)),
  'every node is treated as waiting under wait_for_all': broken(service =>
    rewriteFlags(service, flags => flags | NodeFlag.WFA_STATUS),
  ),
  'the leaving flag of a node is ignored': broken(service => rewriteFlags(service, flags => flags & ~NodeFlag.LEAVING)),
  'dead nodes are still counted as members': broken(service => {
    replace(service.sync, 'init', old => (transitional, members, ring) => {
      old(transitional, members, ring)
      for (const node of service.state.nodes) if (node.state === NodeState.DEAD) node.state = NodeState.MEMBER
    })
  }),
  'new nodes are appended at the end of the node list': broken(({ state }) => {
    replace(state, 'add', old => nodeId => {
      const node = old(nodeId)
      state.nodes.splice(state.nodes.indexOf(node), 1)
      state.nodes.push(node)
      return node
    })
  }),
  'clients are not notified of changed expected votes': broken(({ library }) => {
    replace(library, 'expectedVotesChanged', () => () => {})
  }),
  'expected_votes_tracking is ignored': without('tracking'),
  'votequorum never reports its result to the quorum service': options =>
    new VotequorumService({ ...options, report() {} }),
}
