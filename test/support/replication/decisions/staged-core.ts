// An observed consensus core with made-up surroundings: its storage, its hosts and its primary component.

import type { PrimaryView, ServiceOptions } from '../../../../src/replication/consensus/context.js'
import type { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import type { ReplicaId } from '../../../../src/replication/consensus/replica-id.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'
import type { MajorityReplica } from '../../../../src/replication/majority/replica.js'
import type { ReplicaCode } from '../search/code.js'
import { type Draws, directoryOn } from './made-up.js'
import { note, OUTPUTS, observeCores } from './trace.js'

export interface Way {
  readonly hasDisk: boolean
  readonly service?: Pick<ServiceOptions, 'commitsInMemory' | 'followsQuorum'>
  readonly hasPrimary?: boolean
}

const ignore = (): void => {}
const SILENT_OUTPUT = {
  ...Object.fromEntries(OUTPUTS.map(name => [name, ignore])),
  snapshot: (done: (state: Uint8Array) => void) => done(Uint8Array.of(1)),
}

/** History 1 is this node's, and 2 is defeated. The incarnation 10 + N marks a directory that was on node N. */
function primaryOf(voters: readonly number[], draws: Draws): PrimaryView {
  const isPrimary = draws.vary<boolean | undefined>(true, false, undefined)
  const mayStore = draws.vary(true, false)
  const unknownHosts = draws.pick(['', 'same host', 'same'])
  return {
    isPrimary: () => isPrimary,
    root: draws.vary<number | undefined>(1, undefined),
    relationTo: root => (root === 1 ? 'own' : root === 2 ? 'defeated' : 'unknown'),
    outranksOlderRelease: draws.chance(0.5),
    mayStoreLogOf: () => mayStore,
    formerIdsOf: ({ incarnation }, hosts) =>
      incarnation > 10 && !(unknownHosts && hosts.startsWith(unknownHosts)) ? [directoryOn(incarnation - 10)] : [],
    members: voters,
    founders: draws.vary(voters, [], [2, 3]),
    absentFounders: draws.vary([], [3]),
    missing: [3],
    isChanging: draws.vary(false, true),
    takesPart: () => true,
    forceRecovery: ignore,
    ...{ outrankedBy: [], outranked: [], withOtherFolder: [], hasMovedDisk: false },
  }
}

export class StagedCore {
  readonly replica: MajorityReplica<void>
  core!: ConsensusCore
  /** The replicas on the ring, including those outside the view. */
  running: readonly ReplicaId[] = []
  excluded: readonly number[] = []
  readonly revocations: (() => void)[] = []
  /** What the storage has been asked to write. */
  readonly written = { promise: NO_TERM, log: 0, length: 0 }

  /** A MajorityReplica derives the options of the core, as in the product. The core's outputs then bypass it. */
  constructor(code: ReplicaCode, self: ReplicaId, voters: readonly number[], way: Way, draws: Draws) {
    const { written } = this
    const host = (hasStoredState: boolean) => ({ version: '1', supportedLevel: 7, hasStoredState })
    const hosts = [0, 1, 2, 3, 4].map(() =>
      draws.vary<ReturnType<typeof host> | undefined>(host(false), host(true), undefined),
    )
    const [maxLevel, isUnsure] = [draws.vary(code.FEATURE_LEVEL, 4, 6), draws.vary(false, true)]
    const local = { hasUnreadState: false, wasDurable: false }
    const root = draws.vary<number | undefined>(1, 2, 2, 3, undefined)
    const revokeLeases: ServiceOptions['revokeLeases'] = (replica, done) => {
      note('revokes', replica)
      this.revocations.push(done)
      return () => note('cancels the revocation', replica)
    }
    const nodes = draws.vary(voters, [], [1, 2, 3, 4])
    this.replica = new code.MajorityReplica({
      self: { nodeId: self.nodeId, pid: self.pid },
      incarnation: self.incarnation,
      configured: nodes,
      configuration: () => ({ nodes, voters }),
      stepBytes: draws.pick([1, undefined]),
      service: way.service && {
        ...way.service,
        level: draws.isOdd(0.3) ? 7 : code.FEATURE_LEVEL,
        maxLevel: () => maxLevel,
        running: () => this.running,
        mayBeOfOtherCluster: () => isUnsure,
        hosts: draws.isOdd() ? undefined : { areKnown: !draws.isOdd(), of: node => hosts[node], local },
        revokeLeases: way.service.commitsInMemory ? revokeLeases : undefined,
        ...(way.hasPrimary && {
          primary: primaryOf(voters, draws),
          primaryLabel: { root, identity: undefined, storeRoot: stored => note('stores the root', stored) },
        }),
      },
      directory: {
        directoryId: directoryOn(self.nodeId),
        isSynced: way.hasDisk !== draws.isOdd(0.3),
        attach: core => {
          this.core = core as ConsensusCore
        },
        takeFound: () => undefined,
        promise: promise => Object.assign(written, { promise }),
        append: ({ index }) => Object.assign(written, { length: index }),
        startImage: (log, length) => {
          Object.assign(written, { log, length })
          return ignore
        },
        ...{ committed: ignore, markDiverged: ignore, markCompared: ignore, keepReplaced: ignore },
      },
      machine: { apply: ignore, snapshot: () => new Uint8Array(), restore: ignore },
      output: { wake: ignore, changed: ignore, discarded: ignore, failed: ignore },
    })
    Object.assign(this.core.options.output, SILENT_OUTPUT)
    Object.assign(this.core.options, { excluded: () => this.excluded, backlogBytes: draws.vary(1000, 0) })
    observeCores(Object.getPrototypeOf(this.core))
  }
}
