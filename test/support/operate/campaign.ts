// `npm run campaign operate`: the guides' tasks for corosync-node in random order, on one cluster. Needs root.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { interopSkip } from '../testbed/testbed.js'
import { playHistory } from './history.js'
import { STEPS, type Step } from './operator.js'
import { NAMINGS, ROOT } from './site.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    from: { type: 'string' },
    among: { type: 'string' },
    hosts: { type: 'string' },
    mistakes: { type: 'string', default: '30' },
    lease: { type: 'string', default: '10' },
  },
})
const [plan = '100', seed = '1'] = positionals

function refuse(message: string): never {
  console.error(`operate: ${message}`)
  process.exit(2)
}

function stepsIn(list: string): Step[] {
  const stepOf = (name: string): Step =>
    STEPS.find(step => step === name) ?? refuse(`unknown step '${name}'; use ${STEPS.join(', ')}`)
  return list.split(',').map(stepOf)
}

function numberIn(text: string): number {
  return /^\d+$/.test(text) ? Number(text) : refuse(`'${text}' is not a number`)
}

function buildOf(version: string): string {
  return execFileSync(join(ROOT, 'scripts/build-previous-release.sh'), [version], { encoding: 'utf8' }).trim()
}

const missing = interopSkip()
if (missing) refuse(missing)
const hosts = values.hosts ?? NAMINGS[numberIn(seed) % NAMINGS.length]
await playHistory({
  seed: numberIn(seed),
  steps: /^\d/.test(plan) ? numberIn(plan) : stepsIn(plan),
  among: values.among === undefined ? STEPS : stepsIn(values.among),
  naming: NAMINGS.find(naming => naming === hosts) ?? refuse(`--hosts must be one of ${NAMINGS.join(', ')}`),
  mistakeChance: numberIn(values.mistakes) / 100,
  leaseMs: 1000 * numberIn(values.lease),
  previousBuild: values.from && buildOf(values.from),
  log: console.log,
}).catch(error => {
  console.error(error.message)
  process.exitCode = 1
})
