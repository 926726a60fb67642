// Debian's corosync-notifyd and ours, side by side on one cluster. Compares their reports of members, quorum, links and
// clients in the log, on a real message bus and at a real trap manager, while nodes and links fail and return.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { DbusSignals } from '../../src/cli/notifyd/dbus-signals.js'
import { NotifydLog } from '../../src/cli/notifyd/log.js'
import { CLIENT_TRAPS_MAX } from '../../src/cli/notifyd/snmp-traps.js'
import { UnixReceiver } from '../support/daemon/unix-receiver.js'
import { daemonRings, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { HostProcess, interopSkip, until } from '../support/testbed/testbed.js'
import { MessageBus, STANDARD_MIBS, TrapManager } from '../support/tools/notifications.js'

/** Statistics of programs and links are looked at every second and a half. */
const EVENT_MS = 15_000
/** A link times out after half the token timeout. On a busy machine, 500 ms would also drop healthy links. */
const TIMERS = '  token: 3000\n  token_coefficient: 0\n  consensus: 3600\n'
const OURS = fileURLToPath(new URL('../../../bin/corosync-notifyd', import.meta.url))
const MIB = fileURLToPath(new URL('../../../conf/COROSYNC-MIB.txt', import.meta.url))
const PROGRAMS = { theirs: ['corosync-notifyd'], ours: [process.execPath, OURS] } as const
/** The process name of both programs, as the kernel truncates it. */
const PROCESS_NAME = 'corosync-notify'

/** One event as a log line, a D-Bus signal and an SNMP trap. */
interface Notification {
  readonly line: string
  readonly signal: string
  readonly trap: string
}

const SELF = 'node1[1]'

function quorum(state: 'quorate' | 'not quorate'): Notification {
  return {
    line: state === 'quorate' ? `${SELF} is now quorate` : `${SELF} has lost quorum`,
    signal: `QuorumStateChange node1 1 ${state}`,
    trap: `QuorumStatus NodeName=node1 NodeID=1 QuorumStatus=${state}`,
  }
}

function member(id: number, name: string, state: 'joined' | 'left'): Notification {
  const address = `10.77.1.${id}`
  return {
    line: `${name}[${id}] ip:${address} ${state}`,
    signal: `NodeStateChange ${name} ${id} ${address} ${state}`,
    trap: `NodeStatus NodeName=${name} NodeID=${id} NodeAddress=${address} NodeStatus=${state}`,
  }
}

function link(number: number, peer: number, state: 'operational' | 'disconnected'): Notification {
  return {
    line: `${SELF} link ${number} to node ${peer} is now ${state}`,
    signal: `QuorumStateChange node1 1 ${peer} ${number} ${state}`,
    trap: `LinkStatus NodeName=node1 LocalNodeID=1 NodeID=${peer} IfaceNo=${number} LinkStatus=${state}`,
  }
}

function program(name: string, state: 'connected to' | 'disconnected from'): Notification {
  return {
    line: `${SELF} ${name} is now ${state} corosync`,
    signal: `ConnectionStateChange node1 1 ${name} ${state.split(' ')[0]}`,
    trap: `AppStatus NodeName=node1 NodeID=1 AppName=${name} AppStatus=${state.split(' ')[0]}`,
  }
}

/**
 * Connections of programs have a number of their own in the daemon. Those of corosync-notifyd itself depend on who came
 * first.
 */
function comparable(texts: readonly string[]): string[] {
  return texts.map(text => text.replace(/(?<=[ =])0x[0-9a-f]+\.\d+\./, '')).filter(text => !text.includes(PROCESS_NAME))
}

for (const kinds of daemonRings(['c', 'c', 'c'], ['ours', 'c', 'ours'])) {
  describe(`corosync-notifyd on ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let bus: MessageBus
    let manager: TrapManager
    const running: Partial<Record<keyof typeof PROGRAMS, HostProcess>> = {}
    const told: Notification[] = []

    /** corosync-notifyd names the local node after the host. */
    function start(which: keyof typeof PROGRAMS, args: readonly string[], env = process.env): HostProcess {
      const command = `hostname node1; exec ${[...PROGRAMS[which], ...args].join(' ')}`
      return cluster.host(1).spawn('unshare', ['--uts', 'sh', '-c', command], env)
    }

    function seen(): Record<string, readonly string[]> {
      const signals = bus.signals()
      const found: Record<string, readonly string[]> = {}
      for (const [i, which] of (['theirs', 'ours'] as const).entries()) {
        const lines = running[which]?.stderr.matchAll(/^\[notice\] (.*)$/gm) ?? []
        found[`${which}, lines`] = comparable([...lines].map(match => match[1]!))
        found[`${which}, signals`] = comparable(signals[i] ?? [])
        found[`${which}, traps`] = comparable(manager.traps(which))
      }
      return found
    }

    /** Waits for exactly these events in all six outputs, in any order, because they come from several sources. */
    async function tells(...events: readonly Notification[]): Promise<void> {
      told.push(...events)
      const wanted: Record<string, readonly string[]> = {}
      for (const which of Object.keys(PROGRAMS)) {
        wanted[`${which}, lines`] = told.map(({ line }) => line)
        wanted[`${which}, signals`] = told.map(({ signal }) => signal)
        wanted[`${which}, traps`] = told
          .map(({ trap }) => trap)
          // The C program sends no traps about clients.
          .filter(trap => which === 'ours' || !trap.startsWith('AppStatus'))
      }
      await until('events', EVENT_MS, () => {
        const now = seen()
        return Object.entries(wanted).every(([place, texts]) => now[place]!.length >= texts.length) || undefined
      }).catch(() => {})
      const sorted = (places: Record<string, readonly string[]>) =>
        Object.fromEntries(Object.entries(places).map(([place, texts]) => [place, texts.toSorted()]))
      assert.deepEqual(sorted(seen()), sorted(wanted))
    }

    before(async () => {
      cluster = await ServiceCluster.form(kinds, { transport: 'knet', totem: TIMERS }, { links: 2 })
      await cluster.links(1, 'n33', 'n33')
      const host = cluster.host(1)
      // Node 2 has a name, node 3 has none.
      writeFileSync(join(host.directory, 'hosts'), '10.77.1.2 node2b\n127.0.0.1 localhost\n')
      await host.run('mount', ['--bind', join(host.directory, 'hosts'), '/etc/hosts'])
      bus = new MessageBus((...program) => host.spawn(...program), host.directory)
      await bus.start()
      manager = await TrapManager.start((...program) => host.spawn(...program), host.directory)
      for (const which of ['theirs', 'ours'] as const) {
        running[which] = start(which, ['-f', '-o', '-d', '-s', '-c', which], bus.env)
        await until(`${which} to be ready`, EVENT_MS, () => seen()[`${which}, signals`]!.length > 0 || undefined)
      }
    })
    after(() => cluster?.down())

    it('reports that the local node has quorum', () => tells(quorum('quorate')))

    it('reports a client that connects and disconnects', async () => {
      const client = cluster.client(1, 'cpg')
      await client.connect()
      await tells(program('cpg', 'connected to'))
      await client.kill()
      await tells(program('cpg', 'disconnected from'))
    })

    it('reports a link that fails and recovers', async () => {
      cluster.host(3).cut(1)
      await tells(link(1, 3, 'disconnected'))
      cluster.host(3).heal(1)
      await tells(link(1, 3, 'operational'))
    })

    it('reports nodes that leave, die and join, and quorum changes', async () => {
      await cluster.stop(3)
      await tells(member(3, '10.77.1.3', 'left'), link(0, 3, 'disconnected'), link(1, 3, 'disconnected'))
      await cluster.stop(2, 'SIGKILL')
      await tells(
        member(2, 'node2b', 'left'),
        quorum('not quorate'),
        link(0, 2, 'disconnected'),
        link(1, 2, 'disconnected'),
      )
      cluster.start(3)
      await tells(
        member(3, '10.77.1.3', 'joined'),
        quorum('quorate'),
        link(0, 3, 'operational'),
        link(1, 3, 'operational'),
      )
    })

    it('exits with 0 when it is stopped', async () => {
      assert.deepEqual([await running.theirs!.stop(), await running.ours!.stop()], [0, 0])
    })

    it('daemonises, notifies systemd when it is ready, and exits with the corosync daemon', async () => {
      const host = cluster.host(1)
      const inForeground = [start('theirs', ['-f', '-o']), start('ours', ['-f', '-o'])]
      for (const which of ['theirs', 'ours'] as const) {
        const socket = join(host.directory, which)
        const serviceManager = new UnixReceiver(socket)
        assert.equal(await start(which, ['-l'], { ...process.env, NOTIFY_SOCKET: socket }).exited, 0)
        await until(`${which} to be ready`, EVENT_MS, () => serviceManager.take().includes('READY=1') || undefined)
        serviceManager.close()
      }
      await until(
        'those in the foreground',
        EVENT_MS,
        () => inForeground.every(({ stderr }) => stderr.includes('now quorate')) || undefined,
      )
      const alive = async () => (await host.run('pgrep', ['-x', PROCESS_NAME])).stdout.trim().split('\n').length
      assert.equal(await alive(), 4)
      await cluster.stop(1)
      assert.deepEqual(await Promise.all(inForeground.map(({ exited }) => exited)), [1, 1])
      for (const { stderr } of inForeground)
        assert.match(stderr, /^\[error\] Could not dispatch cmap events\. Error 2$/m)
      await until(
        'nobody',
        EVENT_MS,
        async () => (await host.run('pgrep', ['-x', PROCESS_NAME])).code === 1 || undefined,
      )
    })
  })
}

describe('corosync-notifyd -s without other options', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  let manager: TrapManager
  let notifier: HostProcess
  const traps = (pattern: RegExp) => manager.traps('public').filter(trap => pattern.test(trap))
  const arrives = (pattern: RegExp) => until(`a trap ${pattern}`, EVENT_MS, () => traps(pattern)[0])

  before(async () => {
    cluster = await ServiceCluster.form(['ours', 'ours'])
    const host = cluster.host(1)
    manager = await TrapManager.start((...program) => host.spawn(...program), host.directory)
    notifier = host.spawn(process.execPath, [OURS, '-f', '-o', '-s'])
    await arrives(/QuorumStatus=quorate/)
  })
  after(() => cluster?.down())

  it('sends traps for a tool that connects and disconnects, and none for itself', async () => {
    assert.equal((await cluster.host(1).run(process.execPath, [OURS.replace(/notifyd$/, 'objctl')])).code, 0)
    await arrives(/AppName=\S+corosync-objctl AppStatus=connected/)
    await arrives(/AppName=\S+corosync-objctl AppStatus=disconnected/)
    assert.deepEqual(traps(new RegExp(PROCESS_NAME)), [])
  })

  it('limits the traps for a flood of clients, and still reports a node that leaves', async () => {
    const flood = `for i in $(seq ${CLIENT_TRAPS_MAX}); do corosync-cmapctl -g totem.version; done`
    assert.equal((await cluster.host(1).run('sh', ['-ec', flood], 2 * EVENT_MS)).code, 0)
    await until('a warning', EVENT_MS, () => notifier.stderr.includes('[warning] Dropped an SNMP trap') || undefined)
    await cluster.stop(2)
    await arrives(/NodeID=2 .*NodeStatus=left/)
    assert.equal(traps(/^AppStatus/).length, CLIENT_TRAPS_MAX)
  })
})

it('our SNMP MIB passes smilint', { skip: interopSkip() }, () => {
  const env = { ...process.env, SMIPATH: STANDARD_MIBS }
  const { status, stdout, stderr } = spawnSync('smilint', ['-l', '6', '-s', MIB], { env, encoding: 'utf8' })
  assert.deepEqual([status, stdout, stderr], [0, '', ''])
})

describe('the D-Bus signals of our corosync-notifyd', { skip: interopSkip() }, () => {
  let directory: string
  let bus: MessageBus
  const complaints: string[] = []
  const log = new NotifydLog(line => complaints.push(line))
  const event = (id: number) => ({ type: 'quorum', node: { id, name: 'node' }, state: 'quorate' }) as const
  let signals: DbusSignals

  before(() => {
    directory = mkdtempSync(join(tmpdir(), 'corosync-bus-'))
    bus = new MessageBus(
      (command, args, env) => new HostProcess(spawn(command, args, env === undefined ? {} : { env }), 'itself'),
      directory,
    )
    Object.assign(process.env, bus.env)
    signals = new DbusSignals(log)
  })
  after(async () => {
    await signals.close()
    await bus.stop()
    rmSync(directory, { recursive: true })
  })

  it('are sent as soon as a bus is available, even after a bus restart', async () => {
    for (let round = 0; round < 2; round++) {
      signals.send(event(round))
      assert.match(complaints.pop() ?? '', /^\[error\] Could not send the DBus signal QuorumStateChange: /)
      await bus.start()
      signals.send(event(round))
      await until('a signal', EVENT_MS, () => bus.signals()[0])
      await bus.stop()
      await until('its loss to be noticed', EVENT_MS, () => complaints.pop())
    }
  })

  it('are queued while the bus is frozen', async () => {
    const count = 1000
    await bus.start()
    signals.send(event(0))
    bus.signal('SIGSTOP')
    for (let id = 1; id < count; id++) signals.send(event(id))
    bus.signal('SIGCONT')
    const last = () => bus.signals()[0]?.slice(-100)
    await until(
      'the last signal',
      EVENT_MS,
      () =>
        last()
          ?.at(-1)
          ?.includes(` ${count - 1} `) || undefined,
    )
    const wanted = Array.from({ length: 100 }, (_, i) => `QuorumStateChange node ${count - 100 + i} quorate`)
    assert.deepEqual(last(), wanted)
    assert.deepEqual(complaints, [])
  })
})
