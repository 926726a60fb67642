// The mutations of `npm run campaign mutations`, and those that its arguments select.

import { parseArgs } from 'node:util'
import { TIMED_RULES } from '../coordination/timed-rules.js'
import { ADDRESS_MUTATIONS } from './address-rules.js'
import type { BrokenRule } from './broken-rules.js'
import { CLEAN_STOP_MUTATIONS } from './clean-stop-rules.js'
import { CLIENT_MUTATIONS } from './client-rules.js'
import { CLOCK_MUTATIONS } from './clock-rules.js'
import { DIFFERENCE_MUTATIONS } from './difference-rules.js'
import { DURABILITY_MUTATIONS, type TestedMutation } from './durability-rules.js'
import { FAST_PATH_MUTATIONS } from './fast-path-rules.js'
import { FORWARDING_MUTATIONS } from './forwarding-rules.js'
import { GUARANTEE_MUTATIONS } from './guarantee-rules.js'
import { JOB_MUTATIONS } from './job-rules.js'
import { LINK_MUTATIONS } from './link-rules.js'
import { PRIMARY_MUTATIONS } from './primary-rules.js'
import { QUORUM_MUTATIONS } from './quorum-rules.js'
import { REMOVAL_MUTATIONS } from './removal-rules.js'
import { REPEAT_MUTATIONS } from './repeat-rules.js'
import { APPLICATION_MUTATIONS, RESTART_MUTATIONS } from './restart-rules.js'
import { RETIRED_HOST_MUTATIONS } from './retired-host-rules.js'
import { ROLE_MUTATIONS } from './role-rules.js'
import { SICK_NODE_MUTATIONS } from './sick-node-rules.js'
import { SNAPSHOT_MUTATIONS } from './snapshot-rules.js'
import { UNORDERED_MUTATIONS } from './unordered-rules.js'
import { VERSION_MUTATIONS } from './version-rules.js'

export type CampaignMutation = TestedMutation | BrokenRule

export const TESTED_MUTATIONS: readonly TestedMutation[] = [
  ...DURABILITY_MUTATIONS,
  ...FORWARDING_MUTATIONS,
  ...REPEAT_MUTATIONS,
  ...FAST_PATH_MUTATIONS,
  ...LINK_MUTATIONS,
  ...UNORDERED_MUTATIONS,
  ...ADDRESS_MUTATIONS,
  ...CLOCK_MUTATIONS,
  ...VERSION_MUTATIONS,
  ...JOB_MUTATIONS,
  ...DIFFERENCE_MUTATIONS,
  ...ROLE_MUTATIONS,
  ...CLIENT_MUTATIONS,
  ...SICK_NODE_MUTATIONS,
  ...RETIRED_HOST_MUTATIONS,
  ...RESTART_MUTATIONS,
  ...CLEAN_STOP_MUTATIONS,
  ...APPLICATION_MUTATIONS,
  ...REMOVAL_MUTATIONS,
  ...PRIMARY_MUTATIONS,
  ...QUORUM_MUTATIONS,
  ...GUARANTEE_MUTATIONS,
  ...SNAPSHOT_MUTATIONS,
]

/**
 * `--histories` selects those that random histories catch, and `--share K/N` every Nth from the Kth. Other arguments
 * name switch points. Throws if an argument is invalid or selects nothing.
 */
export function selectMutations(args: readonly string[]): readonly CampaignMutation[] {
  const options = { histories: { type: 'boolean' }, share: { type: 'string', default: '1/1' } } as const
  const { values, positionals: rules } = parseArgs({ args: [...args], options, allowPositionals: true })
  const all: readonly CampaignMutation[] = values.histories ? TIMED_RULES : [...TIMED_RULES, ...TESTED_MUTATIONS]
  const unknown = rules.find(rule => !all.some(({ change }) => change[0]!.rule === rule))
  if (unknown !== undefined) throw new Error(`no mutation starts with the rule '${unknown}'`)
  const named = all.filter(({ change }) => rules.length === 0 || rules.includes(change[0]!.rule))
  const [, share = 0, shares = 0] = /^(\d+)\/(\d+)$/.exec(values.share)?.map(Number) ?? []
  if (share < 1 || share > shares || shares > named.length)
    throw new Error(`--share must be K/N with 1 <= K <= N <= ${named.length}, not '${values.share}'`)
  return named.filter((_, index) => index % shares === share - 1)
}
