// The rules of the election whose mutants the histories of operations catch, and where they look for each.

import assert from 'node:assert/strict'
import { BROKEN_LEADER_RULES } from '../../../sim/replica-rules/leader-rules.js'
import { BROKEN_OPERATOR_RULES } from '../../../sim/replica-rules/operator-rules.js'
import { BROKEN_RULES } from '../../../sim/replica-rules/rules.js'
import type { EngineSetup, Focus, ProcedureName } from '../../coordination/history/setup.js'
import type { BrokenRule } from '../../mutants/broken-rules.js'

/** The seed only saves time. */
type Row = readonly [rule: string, fault: RegExp, firstSeed: number]

const MUTANTS: readonly Pick<BrokenRule, 'words' | 'change'>[] = [
  ...BROKEN_RULES,
  ...BROKEN_OPERATOR_RULES,
  ...BROKEN_LEADER_RULES.map(([words, , change]) => ({ words, change })),
]

const LOST = /acknowledged write \d+ is lost/
const NOT_READY = /does not become ready/
const NOT_SERVING = /does not (serve|continue) within/
const FALSE_LOSS = /reports a loss without a cause/
const SILENT_LOSS = /no process reports a loss/
const LEVEL = /the level is \d+, but node \d+ holds/
const NOT_STOPPED = /another cluster does not stop/

function onDisks(count: number, engineFocus: Partial<EngineSetup> = {}): Focus {
  const nodes = Array.from({ length: count }, (_, i) => i + 1)
  return { nodes, voters: nodes, isDurable: true, engineFocus }
}

const IN_MEMORY: Focus = { ...onDisks(3), isDurable: false }
const BOTH_SIDES = { follows: 'no provider' } as const

function rulesOf(procedures: readonly ProcedureName[], focus: Focus, rows: readonly Row[]): readonly BrokenRule[] {
  return rows.map(([rule, fault, firstSeed]) => {
    const mutant = MUTANTS.find(({ change }) => change[0]!.rule === rule) ?? assert.fail(`${rule} has no mutant`)
    return { words: mutant.words, change: mutant.change, fault, firstSeed, focus: { ...focus, procedures } }
  })
}

export const OPERATION_RULES: readonly BrokenRule[] = [
  ...rulesOf(['rollingRestart'], IN_MEMORY, [
    ['hand-over-before-leaving', FALSE_LOSS, 106],
    ['sure-after-departures', LOST, 1],
  ]),
  ...rulesOf(['rollingRestart'], onDisks(3), [
    ['hand-over-to-new-directories', NOT_READY, 22],
    ['last-directory-waits', NOT_READY, 2],
  ]),
  ...rulesOf(['rollingRestart'], onDisks(2), [
    ['new-directory-is-committed', FALSE_LOSS, 4],
    ['half-of-the-directories-suffice', NOT_READY, 1],
  ]),
  ...rulesOf(['rollingRestart'], onDisks(2, { follows: 'two_node' }), [['hand-over-the-vote', FALSE_LOSS, 4]]),
  ...rulesOf(['rollingRestart'], onDisks(3, { heldLevel: 8 }), [
    ['upgrade-needs-all-voters', LEVEL, 1],
    ['any-member-holds-level', LEVEL, 1],
  ]),
  ...rulesOf(['rollingRestart'], onDisks(2, { follows: 'two_node', heldLevel: 8 }), [
    ['takeover-keeps-level', LEVEL, 8],
  ]),
  ...rulesOf(['crashes'], IN_MEMORY, [
    ['report-emptied-state', SILENT_LOSS, 2],
    ['restart-unused-state', /does not serve although it is ready/, 5],
  ]),
  ...rulesOf(['crashes'], { ...IN_MEMORY, voters: [1, 2] }, [
    ['state-of-voters-wins', NOT_READY, 1],
    ['busy-non-voter-is-awaited', LOST, 2],
  ]),
  ...rulesOf(['restartBesideHang'], IN_MEMORY, [['exclusion-keeps-certainty', NOT_SERVING, 1]]),
  ...rulesOf(['slowSnapshots'], onDisks(3), [['election-timeout-doubles', NOT_SERVING, 1]]),
  ...rulesOf(['outage'], onDisks(2, BOTH_SIDES), [
    ['pause-ends-sync', LOST, 1],
    ['quorum-waits-for-pause-check', LOST, 1],
    ['sync-needs-entry-after-pause', LOST, 2],
    ['takeover-ends-certainty', LOST, 1],
    ['sure-half-suffices', LOST, 1],
  ]),
  ...rulesOf(['outage'], onDisks(3, BOTH_SIDES), [['report-sync-after-check', LOST, 13]]),
  ...rulesOf(['splitBrain'], onDisks(2, BOTH_SIDES), [
    ['later-write-wins', FALSE_LOSS, 1],
    ['bookkeeping-is-no-write', FALSE_LOSS, 3],
    ['late-writer-keeps-its-log', FALSE_LOSS, 39],
    ['longer-history-is-kept', FALSE_LOSS, 39],
    ['report-discarded-writes', SILENT_LOSS, 2],
    ['report-tail-from-disk', SILENT_LOSS, 7],
  ]),
  ...rulesOf(['sickDisks'], onDisks(3), [['message-resets-election-timeout', /accuses a process that responds/, 7]]),
  ...rulesOf(['sickDisks'], onDisks(2, { follows: 'two_node' }), [['sick-disk-allows-takeover', NOT_SERVING, 1]]),
  ...rulesOf(['rebuild'], onDisks(3), [
    ['refuse-other-cluster', NOT_STOPPED, 1],
    ['refuse-old-cluster', NOT_STOPPED, 3],
  ]),
  ...rulesOf(['rebuild', 'forcedRecovery'], onDisks(3), [
    ['rank-unrelated-states', NOT_STOPPED, 1],
    ['restored-cluster-wins', NOT_SERVING, 18],
  ]),
  ...rulesOf(['strayBackup'], onDisks(3), [['keep-restored-directory', /another cluster is overwritten/, 1]]),
]
