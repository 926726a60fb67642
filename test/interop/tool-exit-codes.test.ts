// Compares the recorded entries of support/availability/tool-exit-codes.ts with the real programs. Each tool has a
// host with its own processes, network and mounts.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { ACTIONS, type Action, type Outcome, TOOLS, type ToolName } from '../support/availability/tool-exit-codes.js'
import { LoopDisk } from '../support/failover/loop-disk.js'
import { WAIT_MS } from '../support/processes/eventually.js'
import { AS_POSTGRES, createDatabase, postgresBin } from '../support/testbed/postgres-files.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const CONDITION_TITLES: Readonly<Record<string, string>> = {
  misconfiguredRunning: 'misconfigured and running',
  misconfiguredStopped: 'misconfigured and stopped',
}
/** Applies only where the table expects a hang, so that a slow machine fails no other entry. */
const HANG_SECONDS = 2
const TIMED_OUT = 124

type Fault = readonly [begin: string, end: string]

/** Shell commands. */
interface Fixture {
  readonly install: string
  readonly prefix?: string
  readonly isRunning: string
  /** Succeeds once the start is complete. */
  readonly isSettled?: string
  readonly faults: Readonly<Record<string, Fault>>
}

const freeze = (pidFile: string): Fault => [`kill -STOP $(head -1 ${pidFile})`, `kill -CONT $(head -1 ${pidFile})`]
const typo = (file: string): Fault => [`echo 'typo;' >>${file}`, `sed -i /typo/d ${file}`]
const hide = (path: string): Fault => [`mv ${path} ${path}.hidden`, `mv ${path}.hidden ${path}`]

const REDIS: Fixture = {
  install: `printf '%s\\n' 'save ""' 'busy-reply-threshold 1' >/srv/redis.conf`,
  isRunning: 'redis-cli ping',
  faults: {
    busy: [
      `redis-cli eval 'while true do end' 0 & until redis-cli ping | grep BUSY; do sleep 0.02; done; kill $!; wait`,
      'redis-cli script kill; until redis-cli -e ping; do sleep 0.02; done',
    ],
    frozen: [
      'redis-cli info | sed -n s/^process_id://p | tr -dc 0-9 >/srv/pid; kill -STOP $(cat /srv/pid)',
      'kill -CONT $(cat /srv/pid)',
    ],
    misconfigured: typo('/srv/redis.conf'),
  },
}

const FIXTURES = {
  'redis-cli': () => REDIS,
  'redis-cli -e': () => REDIS,
  pg_ctl: () => ({
    install: `mkdir /srv/db; ${createDatabase('/srv/db')}`,
    prefix: `${AS_POSTGRES} ${postgresBin()}/`,
    isRunning: `${postgresBin()}/pg_isready -h 127.0.0.1 -t 0`,
    faults: { busy: freeze('/srv/db/data/postmaster.pid'), misconfigured: hide('/srv/db/data') },
  }),
  nginx: () => ({
    install: `echo 'pid /srv/pid; error_log /srv/log; events {} http { access_log off; server {} }' >/srv/nginx.conf`,
    isRunning: 'ss -Hltn | grep :80',
    isSettled: 'pgrep -P $(cat /srv/pid)',
    faults: { busy: freeze('/srv/pid'), misconfigured: typo('/srv/nginx.conf') },
  }),
  mount: () => ({
    install: 'mkdir /srv/files',
    isRunning: 'grep /srv/files /proc/mounts',
    faults: {
      busy: ['cd /srv/files; sleep 600 & echo $! >/srv/pid', 'while kill $(cat /srv/pid); do sleep 0.02; done'],
      misconfigured: hide('/srv/device'),
    },
  }),
} satisfies Partial<Record<ToolName, () => Fixture>>

for (const name of Object.keys(FIXTURES) as (keyof typeof FIXTURES)[]) {
  describe(`the real ${name} program, used by failover scripts to control a service,`, { skip: interopSkip() }, () => {
    const { commands, outcomes } = TOOLS[name]
    let testbed: Testbed
    let fixture: Fixture

    // A daemon would keep the output pipes open.
    const exitOf = async (script: string) =>
      (await testbed.host(1).run('sh', ['-ec', `exec >/dev/null 2>&1; ${script}`], WAIT_MS)).code
    const sh = async (script: string) => assert.equal(await exitOf(script), 0, script)
    const command = (action: Action) => (fixture.prefix ?? '') + commands[action]
    const isRunning = async () => (await exitOf(fixture.isRunning)) === 0
    const waitFor = (what: string, isTrue: () => Promise<boolean>) =>
      until(what, WAIT_MS, async () => (await isTrue()) || undefined)
    /** The children of the host's first process, except the one that keeps the host alive. */
    const daemons = async () => Number((await testbed.host(1).run('pgrep', ['-c', '-P', '1'], WAIT_MS)).stdout) - 1

    async function setRunning(isWanted: boolean): Promise<void> {
      if (await isRunning()) {
        if (isWanted) return
        await sh(command('stop'))
      }
      await waitFor('all processes to exit', async () => (await daemons()) === 0)
      if (!isWanted) return
      await sh(command('start'))
      await started()
    }

    function started(): Promise<unknown> {
      return waitFor('the start', async () => (await exitOf(fixture.isSettled ?? fixture.isRunning)) === 0)
    }

    async function compare(condition: string, action: Action, expected: Outcome): Promise<void> {
      const wasRunning = !/stopped/i.test(condition)
      const [begin, end] = fixture.faults[condition.replace(/Running|Stopped/, '')] ?? [':', ':']
      await setRunning(wasRunning)
      await sh(begin)
      try {
        const count = (await daemons()) + Number(expected.leavesProcesses)
        const code = await exitOf(`timeout ${expected.exit === 'hangs' ? HANG_SECONDS : 0} ${command(action)}`)
        assert.equal(code === TIMED_OUT ? 'hangs' : code, expected.exit)
        if (action === 'start') await waitFor(`${count} daemons`, async () => (await daemons()) === count)
      } finally {
        await sh(end)
      }
      if (expected.effect === 'later') await waitFor('the effect', async () => (await isRunning()) !== wasRunning)
      const runs = await isRunning()
      assert.equal(runs !== wasRunning, expected.effect !== 'none')
      if (runs) await started()
    }

    before(async () => {
      testbed = await Testbed.create({ hosts: 1 })
      fixture = FIXTURES[name]()
      await sh(`mount -t tmpfs srv /srv; ${fixture.install}`)
      if (name === 'mount') await sh(`ln -s ${(await LoopDisk.mount(testbed.host(1), '/mnt', 8)).device} /srv/device`)
    })
    // A killed PostgreSQL would leave its System V memory behind.
    after(() => setRunning(false).finally(() => testbed.down()))

    for (const [condition, row] of Object.entries(outcomes)) {
      const state = CONDITION_TITLES[condition] ?? condition
      for (const action of ACTIONS)
        it(`behaves as the simulator assumes when asked to ${action} a service that is ${state}`, () =>
          compare(condition, action, row[action]))
    }
  })
}
