// The modes that have a scenario. Each combines one with a way to commit.

import { MODES, type Mode } from '../modes.js'
import { CleanStops } from './clean-stops.js'
import { Crashes } from './crashes.js'
import { Damage, Flushes, SwitchToDisks, UnreadDirectories } from './directories.js'
import { DiskReplacements, Handovers } from './handovers.js'
import { TieBreaker, Upgrade } from './levels.js'
import { NewVoterDisks, OddDirectory, TwoClusters } from './meetings.js'
import { SingleHistory } from './scenario.js'
import { ForcedRecovery, SplitBrain } from './split-brain.js'
import { LostDisk, Takeovers } from './takeovers.js'
import { Views } from './views.js'

const { memory, maps, locks, quorum, witness } = MODES
const two = { nodes: [1, 2] }
const five = { nodes: [1, 2, 3, 4, 5] }
const nonVoter = { nonVoter: 3 }
const inMemory = { hasDisks: false }
const cDaemons = { agreed: five.nodes }
const running = { starts: ['running'] } as const
const founded = { starts: ['running', 'restarted'] } as const
const hosts = { reads: 'hosts' } as const

const handovers = { ...running, scenario: Handovers }
const replacements = { ...running, scenario: DiskReplacements }
const crashes = { starts: ['new', 'running'], scenario: Crashes } as const
const stops = { ...MODES['closing-locks'], ...running, scenario: CleanStops }
const takeovers = { ...quorum, ...running, scenario: Takeovers }
const split = { ...quorum, ...running, splits: true, scenario: SplitBrain }
const unread = { ...hosts, starts: ['restarted'], scenario: UnreadDirectories } as const

export const SCENARIO_MODES: Readonly<Record<string, Mode>> = {
  'handover-memory': { ...memory, ...handovers },
  'handover-locks': { ...locks, ...cDaemons, ...handovers },
  'handover-quorum': { ...quorum, ...nonVoter, ...inMemory, ...handovers },
  'replace-three': { ...maps, ...replacements },
  'replace-two': { ...maps, ...two, ...replacements },
  'replace-quorum': { ...quorum, ...two, ...replacements },
  'replace-non-voter': { ...quorum, ...nonVoter, ...replacements },
  'crash-memory': { ...memory, ...crashes },
  'crash-witness': { ...witness, ...crashes },
  'crash-service': { ...maps, ...inMemory, ...crashes },
  'crash-non-voter': { ...maps, ...nonVoter, ...inMemory, ...crashes },
  'crash-unsynced': { ...maps, ...founded, scenario: Crashes },
  'takeover-two': { ...takeovers, ...two },
  'takeover-non-voter': { ...takeovers, ...nonVoter },
  'takeover-locks': { ...takeovers, ...MODES['two-node-locks'] },
  'pause-two': { ...takeovers, ...two, reads: 'pauses' },
  'pause-three': { ...takeovers, reads: 'pauses' },
  'lost-disk': { ...quorum, ...two, ...running, scenario: LostDisk },
  flushes: { ...locks, ...running, scenario: Flushes },
  'clean-stops': stops,
  'clean-stops-non-voter': { ...stops, nodes: [1, 2, 3, 4], nonVoter: 4 },
  'clean-stops-siblings': { ...stops, nodes: [1, 2, 2, 3] },
  'clean-stops-voters': { ...stops, changesVoters: true },
  'clean-stops-c-daemon': { ...stops, ...cDaemons },
  'split-brain': { ...split, ...two },
  'split-client': { ...split, ...nonVoter, diskless: 3 },
  'forced-recovery': { ...maps, ...founded, scenario: ForcedRecovery },
  'forced-application': { ...MODES.durable, ...founded, scenario: ForcedRecovery },
  'forced-half': { ...maps, nodes: [1, 2, 3, 4], ...founded, scenario: ForcedRecovery },
  'two-clusters': { ...maps, ...five, scenario: TwoClusters },
  'two-quorums': { ...quorum, splits: true, scenario: TwoClusters },
  'odd-directory': { ...maps, scenario: OddDirectory },
  'new-voter-disks': { ...maps, ...nonVoter, scenario: NewVoterDisks },
  damage: { ...maps, ...running, scenario: Damage },
  'switch-to-disks': { ...maps, ...running, scenario: SwitchToDisks },
  unread: { ...maps, ...unread },
  'c-unread': { ...maps, ...cDaemons, ...unread },
  'quorum-unread': { ...quorum, ...unread, ...running },
  upgrade: { ...maps, ...hosts, ...running, scenario: Upgrade },
  'quorum-upgrade': { ...quorum, ...two, ...hosts, ...running, scenario: Upgrade },
  'tie-breaker': { ...maps, ...hosts, starts: ['new'], scenario: TieBreaker },
  views: { ...MODES['mixed-daemons'], scenario: Views },
  'c-views': { ...MODES.durable, ...cDaemons, writesAtOnce: true, scenario: Views },
  'first-start': { ...maps, starts: ['new'], scenario: SingleHistory },
  'slow-new-disk': { ...MODES['new-disk'], ...running, scenario: SingleHistory },
  'slow-voters': { ...MODES.voters, ...running, scenario: SingleHistory },
  'slow-witness': { ...witness, ...running, scenario: SingleHistory },
}

export const ALL_MODES: Readonly<Record<string, Mode>> = { ...MODES, ...SCENARIO_MODES }
