// `npm run campaign decisions`: shows that the replicas of this build decide exactly as those of another commit do.
// Out: the number of decisions that each part has compared, its first difference, and an exit status.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { THIS_BUILD } from '../../releases/release.js'
import { loadCode } from '../search/code.js'
import { compareCampaigns } from './histories.js'
import { compareReports } from './reports.js'
import { compareSearch } from './search.js'
import type { Comparison } from './trace.js'

const USAGE = `usage: npm run campaign decisions -- COMMIT [--seconds N] [PART...]

  PART         reports, search or campaigns; by default all
  --seconds N  CPU seconds for each part (240)`

const PARTS: Record<string, (build: string, seconds: number) => Promise<Comparison>> = {
  reports: async (build, seconds) => compareReports(await loadCode(), await loadCode(build), seconds),
  search: async (build, seconds) => compareSearch(await loadCode(), await loadCode(build), seconds),
  campaigns: (build, seconds) => compareCampaigns(THIS_BUILD, build, seconds),
}

function fail(message: string): never {
  console.error(`decisions: ${message}\n${USAGE}`)
  process.exit(2)
}

function parse() {
  try {
    return parseArgs({ options: { seconds: { type: 'string' }, help: { type: 'boolean' } }, allowPositionals: true })
  } catch (error) {
    fail((error as Error).message)
  }
}

const { values, positionals } = parse()
if (values.help) {
  console.log(USAGE)
  process.exit()
}
const [commit = fail('name a commit'), ...names] = positionals
const seconds = Number(values.seconds ?? 240)
if (!(seconds > 0)) fail(`--seconds needs a number above 0, not '${values.seconds}'`)
for (const name of names) if (!Object.hasOwn(PARTS, name)) fail(`no part '${name}'`)
const script = join(THIS_BUILD, 'scripts/build-previous-release.sh')
const built = spawnSync(script, [commit], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] })
if (built.status !== 0) process.exit(2)

for (const name of names.length > 0 ? names : Object.keys(PARTS)) {
  const { decisions, summary, difference } = await PARTS[name]!(built.stdout.trimEnd(), seconds)
  console.log(`${name}: ${decisions} decisions, ${difference ? 'DIFFERENT' : 'all equal'}; ${summary}`)
  if (difference === undefined) continue
  console.log(difference)
  process.exitCode = 1
}
