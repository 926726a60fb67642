import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import { type CampaignOptions, campaignKey, readState, runCampaign } from '../../../src/cli/sim/campaign.js'
import { refusalOf, simulate } from '../../support/sim/command.js'

const COMMAND = fileURLToPath(new URL('../../../../bin/corosync-sim', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'corosync-sim-'))
after(() => rmSync(folder, { recursive: true, force: true }))

function command(...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [COMMAND, ...args], {
    encoding: 'utf8',
    timeout: 60_000,
  })
  return { status, stdout, stderr }
}

describe('corosync-sim run', () => {
  it('simulates a range of seeds, saves its progress, and can resume from there', async () => {
    const state = join(folder, 'deep', 'state.json')
    const small = ['--nodes', '2', '--faults', 'crash', '--jobs', '2', '--resume', state]
    const first = command('run', '--seeds', '1..2', ...small)
    assert.equal(first.status, 0, first.stderr)
    assert.equal(first.stdout, '')
    const second = await simulate('run', '--seeds', '1..3', ...small)
    assert.equal(second.status, 0, second.stderr)
    const { campaigns } = JSON.parse(readFileSync(state, 'utf8'))
    const [record] = Object.values(campaigns) as { seeds: number; next: number; failures: number[] }[]
    assert.equal(Object.keys(campaigns).length, 1)
    assert.deepEqual([record!.seeds, record!.next, record!.failures], [3, 4, []])
  })

  it('checks votequorum against its model, saves its progress, and resumes', async () => {
    const state = join(folder, 'votequorum.json')
    const first = await simulate('votequorum', '--histories', '40', '--scenarios', '1', '--resume', state)
    assert.equal(first.status, 0, first.stderr)
    assert.match(first.stdout, /^40 histories, \d{3,} answers compared, 0 faults$/m)
    const second = await simulate('votequorum', '--histories', '60', '--scenarios', '2', '--resume', state)
    assert.match(second.stdout, /^60 histories, /m)
    assert.match(second.stdout, /^2 scenarios on whole nodes, /m)
    const { nextHistory, nextScenario } = JSON.parse(readFileSync(state, 'utf8'))
    assert.deepEqual([nextHistory, nextScenario], [61, 3])
  })

  it('refuses a state file that is from another command, damaged, or at an unusable path', async () => {
    const file = join(folder, 'refused.json')
    const refusals: [string, RegExp][] = [
      ['{"version":1,"campaigns":{}}', /refused\.json holds the progress of another command of corosync-sim$/m],
      ['{"version":2,"nextSeed":1}', /refused\.json was written by another version of corosync-sim$/m],
      ['{"version":1,"next', /refused\.json is not JSON: /],
      ['[]', /refused\.json does not hold the progress of a campaign$/m],
    ]
    for (const [text, reason] of refusals) {
      writeFileSync(file, text)
      assert.match(await refusalOf(['replicas', '--histories', '1', '--resume', file]), reason)
      assert.equal(readFileSync(file, 'utf8'), text)
    }
    const { status, stderr } = await simulate(
      'run',
      '--seeds',
      '1..1',
      '--jobs',
      '1',
      '--resume',
      join(file, 'state.json'),
    )
    assert.deepEqual([status, /refused\.json/.test(stderr)], [2, true], stderr)
  })

  it('simulates replicated state, saves its progress, and prints the history of one seed', async () => {
    const state = join(folder, 'replicas.json')
    const first = await simulate('replicas', '--histories', '2', '--resume', state)
    assert.equal(first.status, 0, first.stderr)
    assert.match(first.stdout, /^2 histories, \d{2,} entries committed, 0 faults$/m)
    assert.match((await simulate('replicas', '--histories', '3', '--resume', state)).stdout, /^3 histories, /m)
    const story = await simulate('replicas', '3')
    assert.equal(story.status, 0, story.stderr)
    const lines = [/^a ring of 1 2/m, /^ {2}\d:\d:\d+ commits 1: /m, /^all is repaired$/m, /^seed 3: nothing is lost$/m]
    for (const line of lines) assert.match(story.stdout, line)
  })

  it('reports an invalid command line, and exits with status 2', async () => {
    for (const args of [
      ['run', '--seeds', '5'],
      ['run', '--seeds', '9..3'],
      ['run', '--nodes', '385'],
      ['run', '--wire', '2.3'],
      ['run', '--wire', '1.4', '--transport', 'knet'],
      ['run', '--faults', 'gravity'],
      ['run', '--jobs', '0'],
      ['run', '--minutes', 'few'],
      ['run', '--colour'],
      ['replay'],
      ['replay', 'x'],
      ['check'],
      ['record', '--group', 'g'],
      ['record', '--group', 'g', '--out', 'x', '--load', '0'],
      ['record', '--group', 'g', '--out', 'x', '--bytes', '4'],
      ['replay', '1', '--html'],
      ['run', '--html', 'run.html'],
      ['replay', '1', '--nodes', '2', '--html', join(folder, 'missing', 'run.html')],
      ['repeat', '1'],
      ['votequorum', '--histories', 'all'],
      ['votequorum', '--seeds', '1..3'],
      ['replicas', '--histories', '0'],
      ['replicas', '1', '2'],
      ['replicas', '1', '--histories', '3'],
      ['fuzz', '--packets', '0'],
      ['fuzz', '--packets', 'many'],
      ['fuzz', '--nodes', '1'],
      ['fuzz', '--wire', '4'],
      ['fuzz', '--nodes', '3..5'],
      ['fuzz', '--rounds', 'garbage,rubbish'],
      ['fuzz', '3'],
    ]) {
      assert.match(await refusalOf(args), /^corosync-sim: /)
    }
    const { status, stderr } = command()
    assert.equal(status, 2)
    assert.match(stderr, /^corosync-sim: /)
  })
})

describe('corosync-sim fuzz', () => {
  it('sends forged packets to a ring, and counts them by message type', async () => {
    const { status, stdout, stderr } = await simulate('fuzz', '--packets', '500', '--seed', '5', '--nodes', '3')
    assert.equal(status, 0, stdout + stderr)
    assert.match(stdout, /^datagrams +sent +refused +dropped +unmoved +acted$/m)
    assert.match(stdout, /^orf_token( +\d+){5}$/m)
    assert.match(stdout, /^cpg +\d+$/m)
    assert.match(stdout, /packets in 1 sessions and 5 rounds, .* 0 failures\n$/)
  })

  it('runs only the fuzzing rounds that the command line selects', async () => {
    const { status, stdout } = await simulate('fuzz', '--packets', '500', '--rounds', 'garbage')
    assert.equal(status, 0, stdout)
    assert.match(stdout, /packets in 1 sessions and 1 rounds/)
  })
})

describe('corosync-sim replay', () => {
  it('prints the events of the simulation with a given seed', async () => {
    const { status, stdout } = await simulate('replay', '3', '--nodes', '3', '--faults', 'crash')
    assert.equal(status, 0)
    assert.match(stdout, /^seed 3: /)
    assert.match(stdout, /node \d+ +GATHER/)
    assert.match(stdout, /regular configuration [0-9a-f]+\.[0-9a-f]+ \{\d+ \d+ \d+\}/)
    assert.match(stdout, /crashes, down for/)
    assert.match(stdout, /all faults end/)
    assert.match(stdout, /node \d+ +delivers \d+ packets? of [0-9a-f]+\.[0-9a-f]+, seq /)
    assert.doesNotMatch(stdout, /\[TOTEM\]/)
    assert.match(stdout, /seed 3 passed\n$/)
  })

  it('shows which node declares which other node failed, and why', async () => {
    const { stdout } = await simulate('replay', '3', '--nodes', '3', '--faults', 'partition')
    assert.match(stdout, /node \d+ +loses the token: none for \d+ ms/)
    assert.match(stdout, /node \d+ +declares \d+( \d+)? failed: no consensus/)
  })

  it('prints more detail on request', async () => {
    const lines = async (...more: string[]) =>
      (await simulate('replay', '3', '--nodes', '1', '--faults', 'crash', ...more)).stdout
    const detailed = await lines('--log', '--packets')
    assert.match(detailed, /notice \[TOTEM\] A new membership/)
    assert.doesNotMatch(detailed, /debug \[/)
    assert.match(detailed, /delivers [0-9a-f]+ of [0-9a-f]+\.[0-9a-f]+, sent by \d+/)
    assert.match(await lines('--debug'), /debug \[TOTEM\] entering GATHER/)
  })

  it('renders the run of a seed as one HTML timeline', async () => {
    const file = join(folder, 'run.html')
    const { status, stdout } = await simulate('replay', '3', '--nodes', '3', '--faults', 'crash', '--html', file)
    assert.equal(status, 0)
    assert.match(stdout, /run\.html: \d+ kB/)
    const html = readFileSync(file, 'utf8')
    assert.match(html, /^<!doctype html>/)
    assert.ok(html.length < 1_500_000, `${html.length} characters`)
    // The modules of the page have become one script.
    const script = /<script>(.*)<\/script>/s.exec(html)![1]!
    assert.doesNotMatch(script, /^(import|export) /m)
    assert.doesNotThrow(() => new Script(script))
  })
})

describe('a simulation campaign over many seeds', () => {
  const worker = new URL('../../support/sim/campaign-worker.js', import.meta.url)
  const options: CampaignOptions = {
    firstSeed: 1,
    lastSeed: 40,
    scenario: {},
    jobs: 2,
    minutes: Number.POSITIVE_INFINITY,
    resume: join(folder, 'failures.json'),
    worker,
  }

  it('prints one line for each failure, saves the failure, and does not report it again', async () => {
    const lines: string[] = []
    assert.equal(await runCampaign(options, line => lines.push(line)), 1)
    assert.deepEqual(lines, ['seed 13 D2 at 1.0 s: something'])
    const record = readState(options.resume!).campaigns[campaignKey(options)]!
    assert.deepEqual([record.seeds, record.failures, record.virtualSeconds, record.undecided], [40, [13], 4, 4])
    assert.equal(await runCampaign({ ...options, lastSeed: 50 }, line => lines.push(line)), 0, 'nothing new')
    assert.equal(lines.length, 1)
  })

  it('reports a worker process that dies', async () => {
    const lines: string[] = []
    const status = await runCampaign({ ...options, firstSeed: 661, lastSeed: 670, resume: undefined }, line =>
      lines.push(line),
    )
    assert.equal(status, 1)
    assert.deepEqual(lines, ['campaign stopped: the worker for seeds 661..670 exited (3)'])
  })

  it('starts no seeds beyond its time limit', async t => {
    const state = join(folder, 'short.json')
    let now = Date.now()
    t.mock.method(Date, 'now', () => (now += 1000))
    // Start beyond the seed that kills the worker.
    const unending = { ...options, firstSeed: 1001, lastSeed: 1e12, minutes: 1, resume: state }
    assert.equal(await runCampaign(unending, () => {}), 0)
    const { seeds } = readState(state).campaigns[campaignKey(unending)]!
    assert.ok(seeds > 0 && seeds < 1000, `${seeds} seeds`)
  })
})
