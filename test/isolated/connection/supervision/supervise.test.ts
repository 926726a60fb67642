// Supervised processes: the decisions of the supervisor alone, then real processes, with a map and quorum of the test.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { EventStream } from '../../../../src/connection/core/event-stream.js'
import type { QuorumTrackEvent } from '../../../../src/connection/core/quorum.js'
import { isSupervised, supervised } from '../../../../src/connection/supervision/child.js'
import { STORED_DATA_MAX, storedData } from '../../../../src/connection/supervision/messages.js'
import {
  ProcessRecovery,
  type RecoveryAction,
  type RecoveryRules,
} from '../../../../src/connection/supervision/recovery.js'
import { type SuperviseOptions, supervise, superviseAs } from '../../../../src/connection/supervision/supervise.js'
import type { MapValue } from '../../../../src/engine/config/map.js'
import { startNode } from '../../../../src/node/startup/start.js'
import { Child } from '../../../support/processes/child.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'

const program = (name: string) => fileURLToPath(new URL(`../../../support/saforum/${name}.js`, import.meta.url))
const SUPERVISED = program('supervised-process')

const RULES: RecoveryRules = {
  policy: 'restart',
  needsQuorum: false,
  intervalMs: 100,
  startupMs: 1000,
  graceMs: 50,
  restarts: 2,
  withinMs: 10_000,
  watchesOnRequest: false,
}

/** Formats actions as text. */
const told = (actions: readonly RecoveryAction[]) => actions.map(action => Object.values(action).join(' ')).join(', ')

describe('data that a supervised process stores', () => {
  it('is unaffected when the process reuses its buffer', () => {
    const buffer = Buffer.from('stored')
    const data = storedData('data', buffer)
    buffer.fill(0)
    assert.equal(new TextDecoder().decode(data), 'stored')
  })
})

describe('the restart logic of the process supervisor', () => {
  const begun = (rules: Partial<RecoveryRules> = {}) => {
    const recovery = new ProcessRecovery({ ...RULES, ...rules })
    return { recovery, first: told(recovery.begin(0)) }
  }

  it('warns a process that sends no heartbeats, kills it, and starts another one', () => {
    const { recovery, first } = begun()
    assert.equal(first, 'start 1')
    assert.equal(recovery.nextDeadline, 1000)
    assert.equal(told(recovery.register(10)), 'state running, watch')
    recovery.alive(60)
    assert.equal(recovery.nextDeadline, 160)
    assert.equal(told(recovery.expire(159)), '')
    assert.equal(told(recovery.expire(160)), 'warn silence')
    recovery.alive(170)
    assert.equal(recovery.nextDeadline, 210, 'a late sign changes nothing')
    assert.equal(told(recovery.expire(210)), 'kill')
    assert.equal(told(recovery.exited(211)), 'state stopped, start 2 silence')
  })

  it('does not wait forever for the first heartbeat', () => {
    const { recovery } = begun()
    assert.equal(told(recovery.expire(1000)), 'warn silence')
  })

  it('expects no heartbeats if the interval is 0', () => {
    const { recovery, first } = begun({ intervalMs: 0 })
    assert.equal(first, 'start 1, state running')
    assert.equal(told(recovery.register(5)), 'watch')
    assert.equal(recovery.nextDeadline, Number.POSITIVE_INFINITY)
    assert.equal(told(recovery.exited(6)), 'state stopped, start 2 exit, state running')
  })

  it('does not restart a failed process under the "quit" recovery policy', () => {
    const { recovery } = begun({ policy: 'quit' })
    recovery.register(1)
    assert.equal(told(recovery.exited(2)), 'state failed, end exit')
    assert.equal(recovery.isOver, true)
    assert.equal(told(recovery.stop(3)), '')
  })

  it('finishes when a process unregisters and exits', () => {
    const { recovery } = begun()
    recovery.register(1)
    assert.equal(told(recovery.release()), 'state stopped')
    assert.equal(told(recovery.expire(5000)), '')
    assert.equal(told(recovery.exited(5001)), 'end finished')
  })

  it('stops restarting only after too many restarts in a short time', () => {
    const { recovery } = begun()
    for (const now of [0, 9000, 10_000, 19_500]) assert.match(told(recovery.exited(now)), /start/)
    assert.equal(told(recovery.exited(19_999)), 'state failed, end restarts')
  })

  it('kills a permanently failed process without a warning', () => {
    const { recovery } = begun()
    recovery.register(1)
    assert.equal(told(recovery.fail()), 'state failed, kill')
    assert.equal(told(recovery.stop(2)), '')
    assert.equal(told(recovery.exited(3)), 'end failed')
  })

  it('starts no process once the supervisor is stopped, whatever its state was', () => {
    const { recovery } = begun()
    recovery.register(1)
    recovery.expire(101)
    assert.equal(told(recovery.stop(102)), '')
    assert.equal(told(recovery.exited(103)), 'end stopped')
    const waiting = begun({ needsQuorum: true })
    assert.equal(told(waiting.recovery.stop(1)), 'end stopped')
  })

  it('waits for quorum before each start, and does not count restarts caused by quorum loss', () => {
    const { recovery, first } = begun({ needsQuorum: true, restarts: 0 })
    assert.equal(first, 'state waiting for quorum')
    assert.equal(told(recovery.quorum(true, 1)), 'start 1')
    assert.equal(told(recovery.quorum(true, 2)), '')
    recovery.register(3)
    assert.equal(told(recovery.quorum(false, 4)), 'warn quorum')
    assert.equal(told(recovery.quorum(true, 5)), '', 'it has been warned')
    recovery.quorum(false, 6)
    assert.equal(told(recovery.exited(7)), 'state stopped, state waiting for quorum')
    assert.equal(told(recovery.quorum(true, 8)), 'start 2 quorum')
  })

  it('starts no process once the quorum state is unknown', () => {
    const { recovery } = begun({ needsQuorum: true })
    recovery.quorum(true, 1)
    assert.equal(told(recovery.loseSight(2)), 'warn quorum')
    assert.equal(told(recovery.exited(3)), 'state failed, end quorum')
    assert.equal(told(begun({ needsQuorum: true }).recovery.loseSight(1)), 'state failed, end quorum')
  })

  it('ignores a finished process, even if the quorum state is unknown', () => {
    const { recovery } = begun({ needsQuorum: true })
    recovery.quorum(true, 1)
    recovery.register(2)
    recovery.release()
    assert.equal(told(recovery.loseSight(3)), '')
    assert.equal(told(recovery.exited(4)), 'end finished')
    const late = begun({ needsQuorum: true, watchesOnRequest: true }).recovery
    assert.equal(told(late.loseSight(1)), '')
    assert.equal(told(late.register(2)), 'warn quorum', 'it wants to be watched, and cannot be')
  })

  it("delays a process's request to start monitoring (as in sam.h) until the node has quorum", () => {
    const { recovery, first } = begun({ needsQuorum: true, watchesOnRequest: true })
    assert.equal(first, 'start 1')
    assert.equal(told(recovery.quorum(false, 1)), '')
    assert.equal(told(recovery.register(2)), 'state waiting for quorum')
    assert.equal(told(recovery.quorum(true, 3)), 'state running, watch')
    assert.equal(told(recovery.exited(4)), 'state stopped, start 2 exit')
    assert.equal(told(recovery.exited(5)), 'end finished', 'it has not asked')
  })
})

/** Run concurrently, because process startup dominates the time. */
const TOGETHER = { concurrency: 4 }

describe('a supervised process', TOGETHER, () => {
  const children: ChildProcess[] = []
  const programs: Child[] = []

  after(async () => {
    for (const child of children) {
      if (child.exitCode === null && child.signalCode === null) child.kill('SIGKILL')
    }
    for (const each of programs) await each.stop()
  })

  /** Intervals are long where no silence is wanted: the machine may be busy. */
  const start = async (deeds: string, options: SuperviseOptions = {}) => {
    const log: string[] = []
    let wake = () => {}
    const note = (line: string) => {
      log.push(line)
      wake()
    }
    const supervision = await supervise(SUPERVISED, [deeds], {
      intervalMs: WAIT_MS,
      graceMs: WAIT_MS,
      onStart: child => {
        children.push(child)
        child.on('message', message => {
          if (!('mark' in (message as object)))
            note(
              Object.entries(message as object)
                .flat()
                .join(' '),
            )
        })
      },
      onWarning: ({ instance, reason }) => note(`warning ${instance} ${reason}`),
      onRestart: ({ instance, reason, code, signal }) => note(`restart ${instance} ${reason} ${code ?? signal}`),
      ...options,
    })
    const until = async (line: string) => {
      while (!log.includes(line)) {
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
    }
    return { supervision, log, until }
  }

  const fakeMap = () => {
    const values = new Map<string, MapValue>()
    const states: unknown[] = []
    // With a number behind the process id if this program supervises several processes.
    const name = (key: string) => key.replace(new RegExp(`^resources\\.process\\.${process.pid}(-\\d)?\\.`), '')
    const cmap: NonNullable<SuperviseOptions['cmap']> = {
      set: async (key, value) => {
        values.set(name(key), value as MapValue)
        if (key.endsWith('.state')) states.push(value.value)
      },
      delete: async key => {
        values.delete(name(key))
      },
    }
    return { values, states, cmap }
  }

  it('is restarted with its stored data after a crash, but not after it finishes', async () => {
    const { values, states, cmap } = fakeMap()
    const { supervision, log, until } = await start('store,exit,finish', { data: 'a', cmap })
    await until('restart 2 exit 4')
    assert.deepEqual(values.get('recovery'), { type: 'str', value: 'restart' })
    assert.deepEqual(values.get('poll_period'), { type: 'u64', value: BigInt(WAIT_MS) })
    const updated = values.get('last_updated')
    assert.ok(updated?.type === 'u64' && updated.value > 0n && updated.value <= process.hrtime.bigint())
    assert.deepEqual(await supervision.ended, { code: 7, signal: null, reason: 'finished', instance: 3 })
    assert.deepEqual(log, [
      'instance 1 data a',
      'restart 2 exit 4',
      'instance 2 data ax',
      'restart 3 exit 3',
      'instance 3 data ax',
    ])
    assert.equal(`${Buffer.from(supervision.data)}`, 'ax')
    assert.equal(supervision.pid, undefined)
    assert.deepEqual(states, ['stopped', 'running', 'stopped', 'running', 'stopped', 'running', 'stopped'])
    assert.equal(values.size, 0, 'the keys are those of the C library, and go with the process')
  })

  it('is warned and killed when its event loop stalls', async () => {
    const { supervision, log } = await start('hang,hang', {
      intervalMs: 400,
      graceMs: 50,
      restartLimit: { restarts: 1, withinMs: 60_000 },
    })
    const end = await supervision.ended
    assert.deepEqual(end, { code: null, signal: 'SIGKILL', reason: 'restarts', instance: 2 })
    assert.deepEqual(
      log.filter(line => !line.startsWith('instance')),
      ['warning 1 silence', 'restart 2 silence SIGKILL', 'warning 2 silence'],
    )
  })

  it('sends no heartbeat when its health check fails', async () => {
    const { supervision } = await start('unwell', { intervalMs: 200, policy: 'quit' })
    assert.deepEqual(await supervision.ended, { code: null, signal: 'SIGTERM', reason: 'silence', instance: 1 })
  })

  it('treats null options as absent', async () => {
    const { supervision } = await start('unwell', {
      ...({ policy: null, intervalMs: null, graceMs: null, quorum: null, cmap: null } as never as SuperviseOptions),
      restartLimit: { restarts: 0, withinMs: 1000 },
    })
    assert.deepEqual(await supervision.ended, { code: null, signal: 'SIGTERM', reason: 'restarts', instance: 1 })
  })

  it('sends heartbeats if its health check is null', async () => {
    const { cmap } = fakeMap()
    let updates = 0
    const signs = new Promise<string>(resolve => {
      const { set } = cmap
      cmap.set = (key, value) => {
        // The first updates are from startup.
        if (key.endsWith('.last_updated') && ++updates === 4) resolve('alive')
        return set(key, value)
      }
    })
    // With a harmless warning signal, a heartbeat may be late.
    const { supervision } = await start('unchecked', { cmap, intervalMs: 200, policy: 'quit', warnSignal: 'SIGCONT' })
    assert.equal(await Promise.race([signs, supervision.ended.then(({ reason }) => reason)]), 'alive')
    process.kill(supervision.pid!, 'SIGKILL')
    await supervision.ended
  })

  it('may have an infinite heartbeat interval', async () => {
    const { values, cmap } = fakeMap()
    const { supervision } = await start('rest', { cmap, intervalMs: Number.POSITIVE_INFINITY })
    assert.deepEqual(values.get('poll_period'), { type: 'u64', value: 0n })
    await supervision.stop()
  })

  it('is not restarted under the "quit" recovery policy, and its cmap keys remain for the watchdog', async () => {
    const { values, cmap } = fakeMap()
    const { supervision } = await start('exit', { policy: 'quit', cmap })
    assert.deepEqual(await supervision.ended, { code: 3, signal: null, reason: 'exit', instance: 1 })
    assert.deepEqual(values.get('state'), { type: 'str', value: 'failed' })
    assert.deepEqual(values.get('recovery'), { type: 'str', value: 'quit' })
  })

  it('is not restarted after a permanent failure', async () => {
    const { supervision } = await start('fail')
    assert.deepEqual(await supervision.ended, { code: null, signal: 'SIGKILL', reason: 'failed', instance: 1 })
  })

  it('runs only while the node is known to be quorate', async () => {
    const stream = new EventStream<QuorumTrackEvent>('quorum', async () => {})
    const tell = (quorate: boolean) =>
      stream.push({ type: 'quorum', quorate, ring: { nodeId: 1, seq: 4 }, members: [1] })
    const { supervision, log, until } = await start('rest,rest', { quorum: { track: async () => stream } })
    assert.equal(supervision.pid, undefined)
    tell(true)
    await until('resting 1')
    tell(false)
    await until('warned 1')
    tell(true)
    await until('resting 2')
    assert.ok(log.includes('restart 2 quorum 0'))
    const error = new Error('the daemon has gone')
    stream.end(error)
    assert.deepEqual(await supervision.ended, { code: 0, signal: null, reason: 'quorum', instance: 2, error })
  })

  it('can stop waiting for quorum through the C-style API', async () => {
    const stream = new EventStream<QuorumTrackEvent>('quorum', async () => {})
    const options = { quorum: { track: async () => stream }, onStart: (child: ChildProcess) => children.push(child) }
    const supervision = await superviseAs(program('sam-stop-process'), [], options, true)
    assert.deepEqual(await supervision.ended, { code: 7, signal: null, reason: 'finished', instance: 1 })
  })

  it('is listed in cmap, and shuts down cleanly when it is stopped', async () => {
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port: await freePort() }
    await using cluster = await startNode({ config, engine: 'dgram' })
    const { cmap, quorum } = cluster
    const { supervision, log, until } = await start('rest', { cmap, quorum })
    await until('resting 1')
    const keys = async () => {
      const values: unknown[] = []
      for await (const [, { value }] of cmap.entries('resources.process.')) values.push(value)
      return values
    }
    await eventually(async () => (await keys()).includes('running'))
    assert.deepEqual(await supervision.stop(), { code: 0, signal: null, reason: 'stopped', instance: 1 })
    assert.deepEqual(log.slice(-2), ['warning 1 stopped', 'warned 1'])
    assert.deepEqual(await keys(), [])
  })

  it('receives messages from its supervisor, and keeps running while it listens', async () => {
    const { supervision, log, until } = await start('listen')
    const child = children.find(({ pid }) => pid === supervision.pid)!
    child.send('early')
    await until('heard early')
    child.send('late')
    await until('heard late')
    assert.deepEqual(log, ['instance 1 data ', 'heard early', 'heard late'])
    await supervision.stop()
  })

  it('is not stopped by an unknown signal name, and can still be stopped afterwards', async () => {
    const { supervision, until } = await start('rest')
    await until('resting 1')
    await assert.rejects(async () => supervision.stop('SIGNOT' as 'SIGTERM'), /signal must be a signal/)
    assert.equal((await supervision.stop()).reason, 'stopped')
  })

  it('is not started if its cmap keys cannot be written', async () => {
    const cmap = { set: () => Promise.reject(new Error('no access')), delete: async () => {} }
    const onStart = () => assert.fail('it was started')
    await assert.rejects(start('rest', { cmap, onStart }), /no access/)
  })

  const run = (name: string, ...args: string[]) => {
    const child = new Child(process.execPath, [program(name), ...args])
    programs.push(child)
    return child
  }

  it('receives the signals sent to its supervisor, and passes its exit code back', async () => {
    const finished = run('supervisor-process', 'finish')
    const stopped = run('supervisor-process', 'rest')
    await stopped.until(/resting/)
    stopped.kill('SIGTERM')
    assert.equal((await finished.ended).code, 7)
    assert.equal((await stopped.ended).code, 0, 'it has said goodbye')
  })

  it('does not outlive its supervisor', async () => {
    const supervisor = run('supervisor-process', 'rest')
    await supervisor.until(/resting/)
    const pid = Number(/pid (\d+)/.exec(supervisor.stdout)?.[1])
    let wasKilled = false
    const late = setTimeout(() => (wasKilled = process.kill(pid, 'SIGKILL')), WAIT_MS)
    supervisor.kill('SIGKILL')
    // Both write to the same pipe, which closes when both have exited.
    await supervisor.ended
    clearTimeout(late)
    assert.equal(wasKilled, false)
  })

  it('can finish and close after its supervisor has exited', async () => {
    const supervisor = run('supervisor-process', 'close')
    await supervisor.until(/resting/)
    supervisor.kill('SIGKILL')
    await supervisor.ended
    assert.match(supervisor.stdout, /closed/)
  })

  it('is still monitored if the callbacks of its supervisor throw', async () => {
    const uncaught = new Set<string>()
    const listeners = process.listeners('uncaughtException')
    process.removeAllListeners('uncaughtException')
    process.on('uncaughtException', error => uncaught.add(error.message))
    const fail = (what: string) => () => {
      throw new Error(what)
    }
    let writes = 0
    const cmap = {
      // The writes at startup must succeed.
      set: async () => (++writes > 4 ? fail('write')() : undefined),
      delete: async () => {},
    }
    try {
      const supervision = await supervise(SUPERVISED, ['unwell'], {
        intervalMs: 200,
        policy: 'quit',
        cmap,
        onStart: fail('start'),
        onWarning: fail('warning'),
        onError: fail('error'),
      })
      assert.equal((await supervision.ended).reason, 'silence')
      assert.deepEqual([...uncaught].sort(), ['error', 'start', 'warning'])
    } finally {
      process.removeAllListeners('uncaughtException')
      for (const listener of listeners) process.on('uncaughtException', listener)
    }
  })

  it('gets clear error messages for invalid options', async () => {
    await assert.rejects(supervise('/nowhere/to/be/found.js'), /there is no script \/nowhere/)
    await assert.rejects(
      supervise(SUPERVISED, [], { warnSignal: 'SIGNOT' as 'SIGTERM' }),
      /warnSignal must be a signal/,
    )
    await assert.rejects(supervise(SUPERVISED, [], { data: new Uint8Array(STORED_DATA_MAX + 1) }), /data has/)
    assert.equal(isSupervised(), false)
    await assert.rejects(supervised({ manual: 'yes' as never }), /manual must be true or false/)
    await assert.rejects(supervised(), /start it with supervise/)
  })
})
