// The search of failover on the shipped code, and on mutants of it. Its work is fixed, and does not depend on time.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { expectClean } from '../support/availability/search/expect-clean.js'
import { firstViolation, MutantSearch } from '../support/availability/search/mutants.js'
import { loadWithChange, stateMutants } from '../support/availability/search/mutations.js'
import { MUTANT_SCENARIOS, PARTS, scenariosOf } from '../support/availability/search/plan.js'
import { SEARCH_RULES } from '../support/availability/search/rules.js'

/** The campaign searches all of them. */
const MUTANT_STRIDE = 8

/** The services of services.ts, for titles. */
const SERVICE_TITLES: Readonly<Record<string, string>> = {
  any: 'every type of service',
  'redis-grep': 'Redis',
  'redis-e': 'Redis under redis-cli -e',
  postgres: 'PostgreSQL',
  'postgres-codes': 'PostgreSQL (with status exit codes)',
  mount: 'a mounted file system',
  docker: 'a Docker container',
  container: 'a container',
  'container-codes': 'a container with status exit codes',
  helper: 'a container with a helper process',
  remote: 'a service whose monitor also reaches other nodes',
  'no-probe': 'a service that is not probed on standbys',
  'no-monitor': 'a service without a monitor',
  daemon: 'a daemon',
  'daemon-no-monitor': 'a daemon without a monitor',
  address: 'a service with a floating IP address',
  run: 'a foreground process',
  'run-monitor': 'a monitored foreground process',
  'run-no-probe': 'a foreground process that is not probed on standbys',
  'run-cleanup': 'a foreground process with a cleanup command',
  'run-probed': 'a monitored foreground process with a cleanup command',
  client: 'a container under "docker run"',
  ocf: 'an OCF resource',
  systemd: 'a systemd unit',
}

/** The faults of faults.ts, for titles. A name that is missing here reads well after "the". */
const FAULT_TITLES: Readonly<Record<string, string>> = {
  any: 'any single fault occurs',
  crash: 'the service crashes',
  busy: 'the service is overloaded',
  hung: 'the service hangs',
  misconfigured: 'the service is misconfigured',
  'not installed': 'the service is not installed',
  'restart by hand': 'the service is restarted by hand',
  'copy by hand': 'a second instance is started by hand',
  'stop by hand': 'the service is stopped by hand',
  swap: 'a switchover is requested',
  maintenance: 'maintenance mode begins',
  lock: 'an administrator disables the service',
  repair: 'an administrator marks the service as repaired',
  'late repair': 'an administrator repairs the service after it has recovered',
  'copy warning': 'a copy that cannot be stopped is reported',
  'power loss': 'the power is lost',
  leave: 'the failover agent leaves the cluster',
  partition: 'the network is lost',
  'agent dies': 'the failover agent dies',
  'agent and guard die': 'the failover agent and the process supervisor die',
  'agent dies adding the address': 'the failover agent dies while adding the address',
  'start fails': 'the start command fails',
  'start fails after the launch': 'the start command fails after launching the service',
  'spawn fails': 'the start command cannot be spawned',
  'stop fails': 'the stop command fails',
  'stop hangs': 'the stop command hangs',
  'stop returns early': 'the stop command returns too early',
  'monitor is missing': 'the monitor command is missing',
  'monitor lags': 'the monitor still succeeds after the stop',
  ...Object.fromEntries(
    Array.from({ length: 256 }, (_, code) => [`monitor ends with ${code}`, `the monitor exits with status ${code}`]),
  ),
  'monitor ends with SIGKILL': 'the monitor is killed',
  'monitor ends with spawn ENOENT': 'the monitor cannot be spawned',
  'fence fails': 'fencing fails',
  'slow probe': 'a status probe is slow',
  'late report': 'a probe result is committed late',
  'late event': 'an outdated request or result arrives',
  'result is lost': 'the result of a cleanup is lost',
  'no time to check': 'a deadline skips the status check before a stop',
  'program escapes': 'the process forks away from its supervisor',
  'run record deleted': 'the file that records the run is deleted',
  'record of 0.2.0': 'a state file of release 0.2.0 is found',
}

/** The kinds of fencing, for titles. */
const FENCING_TITLES: Readonly<Record<string, string>> = {
  any: 'with or without fencing',
  fence: 'with fencing',
  undeclared: 'without a choice of fencing',
  watchdog: 'with a watchdog',
}

/** Spells out a scenario of plan.ts, which is written as `SERVICE/FENCING/FAULT,FAULT...`. */
function titleOf(text: string): string {
  const [services = '', cluster = '', faults = '', isSafetyOnly] = text.split('/')
  const [fencing = '', level] = cluster.split('@')
  const spell = (names: string, titles: typeof SERVICE_TITLES) =>
    names
      .split('|')
      .map(name => titles[name] ?? name)
      .join(' or ')
  const steps = faults.split(',').map(fault => fault.split('@n'))
  const events = steps.map(([name = '', node], i) => {
    const event = FAULT_TITLES[name] ?? `the ${name}`
    const again = steps[i - 1]?.join() === steps[i]?.join() ? ' again' : ''
    return node ? `${event}${again} on node ${node}` : event
  })
  const setup = [
    fencing !== 'none' && spell(fencing, FENCING_TITLES),
    level && `in an older cluster (feature level ${level})`,
  ].filter(Boolean)
  const where = setup.length === 0 ? '' : `, ${setup.join(', ')},`
  const verdict = isSafetyOnly ? 'safe' : 'safe and available'
  return `stays ${verdict} for ${spell(services, SERVICE_TITLES)}${where} if ${events.join(', then ')}`
}

describe('in a state-space search, service failover', () => {
  for (const text of [...PARTS.singles, ...PARTS.sequences]) it(titleOf(text), () => expectClean(text))
})

describe('the state-space search of service failover detects an injected bug in which', () => {
  for (const { words, change, scenario, violation } of SEARCH_RULES) {
    it(words, async () => {
      expectClean(scenario)
      assert.match(firstViolation(await loadWithChange(change), scenariosOf(scenario)[0]!) ?? 'none', violation)
    })
  }

  it('a condition of the state machine is forced to a constant, or a transition is removed', async () => {
    const search = new MutantSearch(MUTANT_SCENARIOS.flatMap(scenariosOf))
    const sample = (await stateMutants()).filter((_, index) => index % MUTANT_STRIDE === 0)
    assert.ok(sample.length > 0)
    assert.deepEqual(
      sample.filter(each => 'survival' in search.fateOf(each)).map(({ name }) => name),
      [],
    )
  })
})
