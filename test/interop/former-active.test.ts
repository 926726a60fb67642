// "Writes of a former active process" (docs/reference/availability.md) with real processes. One service on n1 and n2
// has three hot standbys: in TypeScript, in C with AMF A.01.01, and in C with libais. The tests share one cluster.

import assert from 'node:assert/strict'
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { AMF_TOOL } from '../support/availability/ticking-site.js'
import { WAIT_MS } from '../support/processes/eventually.js'
import { CLibraries, startServerOn } from '../support/saforum/c-programs.js'
import { daemonCommand, ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

const COMPONENT = fileURLToPath(new URL('../support/availability/writing-component.js', import.meta.url))
const SOURCE = 'test/support/saforum/c/writer.c'
const C_PROGRAMS = ['a01', 'ais']
const PROGRAMS = ['node', ...C_PROGRAMS]
const AGENT = ['-x', 'corosync-amf']
const GUARD = ['-f', 'guard-program']
/** The lease is 9 s, which outlasts the frozen agents of these tests on a busy machine. */
const TIMERS = 'token: 3000\ntoken_coefficient: 0\nconsensus: 3600'

/** The TypeScript program has a result for its checkpoint, its map and its queue. */
const all = (result: unknown) => [`${result} ${result} ${result}`, `${result}`, `${result}`]

describe('the writes of an active process', { skip: interopSkip() }, () => {
  const servers = new Map<number, HostProcess>()
  let cluster: ServiceCluster
  let folder: string
  let active: number
  let standby: number

  const fileOf = (node: number, program: string, kind: string) => join(folder, `${program}-host${node}.${kind}`)
  const logOf = (node: number, program: string) => {
    const file = fileOf(node, program, 'log')
    return existsSync(file) ? readFileSync(file, 'utf8') : ''
  }
  const logs = () =>
    [1, 2]
      .map(
        node => `\nn${node}: ${PROGRAMS.map(each => logOf(node, each).slice(-200))}${cluster.log(node).slice(-2500)}`,
      )
      .join('')
  const linesOf = (node: number, program: string, word: string) =>
    [...logOf(node, program).matchAll(new RegExp(`^${word} (.*)\n`, 'gm'))].map(match => match[1]!)
  const rolesOn = (node: number) => PROGRAMS.map(program => linesOf(node, program, 'role').at(-1) ?? '')
  const are = (node: number, role: string) => rolesOn(node).every(each => each.startsWith(role))
  const waitFor = (what: string, isTrue: () => boolean) => until(what, WAIT_MS, () => isTrue() || undefined, logs)

  function ask(node: number, request: string, programs = PROGRAMS): Promise<string[]> {
    const replies = programs.map(program => {
      const { length } = linesOf(node, program, 'reply')
      appendFileSync(fileOf(node, program, 'requests'), `${request}\n`)
      return until(`${program} on n${node} to ${request}`, WAIT_MS, () => linesOf(node, program, 'reply')[length], logs)
    })
    return Promise.all(replies)
  }

  /** Runs in the host's own process namespace. */
  async function succeeds(node: number, command: string, ...args: string[]) {
    const { code, stdout, stderr } = await cluster.host(node).run(command, args, WAIT_MS)
    assert.equal(code, 0, `${command} ${args.join(' ')}: ${stdout}${stderr}${logs()}`)
    return stdout
  }

  async function signal(node: number, name: string, pattern: string[]) {
    const pids = (await succeeds(node, 'pgrep', ...pattern)).trim().split('\n')
    await succeeds(node, 'kill', `-${name}`, ...pids)
  }

  async function startServer(node: number) {
    servers.set(node, await startServerOn(cluster.host(node)))
  }

  async function restartServer(node: number) {
    await servers.get(node)!.stop('SIGKILL')
    await startServer(node)
  }

  async function buildPrograms() {
    const libraries = await new CLibraries(join(folder, 'libraries'), ['-O0']).install()
    const compile = (name: string, ...flags: string[]) => libraries.compile(SOURCE, ...flags, '-o', join(folder, name))
    await Promise.all([compile('a01', '-DSA_AMF_A01', '-lSaAmf', '-lSaCkpt'), compile('ais', '-lais')])
  }

  before(async () => {
    const more = 'amf {\nmode: enabled\n}\ncheckpoint {\npipelining: yes\n}'
    cluster = await ServiceCluster.create(['ours', 'ours', 'ours'], { totem: TIMERS, more })
    folder = cluster.testbed.directory
    const components = PROGRAMS.map(name => {
      const command = name === 'node' ? `${process.execPath} ${COMPONENT}` : join(folder, name)
      const timeouts = `start_timeout = ${WAIT_MS}\nmonitor_timeout = ${WAIT_MS}\nstop_timeout = 2000`
      return `component = ${name} {\nrun = ${command} ${folder} ${name}\nhot_standby = yes\n${timeouts}\n}\n`
    })
    const model = join(folder, 'amf.conf')
    writeFileSync(
      model,
      `fencing = none\nservice = writers {\nnodes = n1 n2\n${components.join('')}}\nnode = n3 {\n}\n`,
    )
    await buildPrograms()
    for (const node of cluster.nodes)
      cluster.start(node, ['env', `COROSYNC_AMF_CONFIG_FILE=${model}`, ...daemonCommand('ours')])
    await Promise.all(cluster.nodes.map(startServer))
    await waitFor('both roles', () => [1, 2].some(node => are(node, 'active') && are(3 - node, 'standby')))
    active = are(1, 'active') ? 1 : 2
    standby = 3 - active
    // A service starts on its first use, which takes too long for a test with frozen agents.
    assert.deepEqual(await ask(standby, 'write first'), all('ok'))
  })

  after(async () => {
    // A stopped wrapper could not reap its program.
    for (const each of [...servers.values(), ...cluster.nodes.map(node => cluster.host(node).daemon)])
      each?.signal('SIGCONT')
    await cluster.down()
  })

  it('need no agent, not even as the first call to a service', async () => {
    await Promise.all(cluster.nodes.map(node => signal(node, 'STOP', AGENT)))
    const replies = await ask(active, 'write alone')
    await Promise.all(cluster.nodes.map(node => signal(node, 'CONT', AGENT)))
    assert.deepEqual(replies, all('ok'))
    assert.deepEqual(await ask(standby, 'read'), ['alone alone 2', 'alone', 'alone'])
  })

  it('go on while the server of another node restarts', async () => {
    let isRestarted = false
    const restart = restartServer(3).finally(() => {
      isRestarted = true
    })
    while (!isRestarted) assert.deepEqual(await ask(active, 'write meanwhile'), all('ok'))
    await restart
    assert.deepEqual(await ask(active, 'write afterwards'), all('ok'))
  })

  it('all reach the successor in a swap and a swap back, with the same handles', async () => {
    for (const length of [200, 400]) {
      await succeeds(3, process.execPath, AMF_TOOL, 'swap', 'writers')
      ;[active, standby] = [standby, active]
      await waitFor('the swap', () => are(active, 'active') && are(standby, 'standby'))
      assert.deepEqual(
        rolesOn(active),
        all(length).map(lengths => `active ${lengths}`),
      )
      for (const node of [standby, active]) assert.deepEqual(await ask(node, 'write swapped'), all('ok'))
    }
  })

  it('are refused when a paused host resumes after a takeover', async () => {
    const [former, successor] = [active, standby]
    const services = [cluster.daemon(former), servers.get(former)!]
    for (const each of services) each.signal('SIGSTOP')
    const inFlight = ask(former, 'write stale')
    await waitFor('the writes', () => PROGRAMS.every(each => linesOf(former, each, 'writing').includes('stale')))
    await succeeds(former, 'sh', '-c', 'kill -STOP -1')
    await waitFor('the takeover', () => are(successor, 'active'))
    assert.deepEqual(await ask(successor, 'write new'), all('ok'))
    const written = await ask(successor, 'read')

    // The agent and its guard stay frozen, so the programs still consider themselves active. Each refused write asks
    // the agent, and gets its result when the daemon kills that agent.
    for (const each of services) each.signal('SIGCONT')
    await signal(former, 'CONT', ['-f', ` ${folder} (${PROGRAMS.join('|')})$`])
    const replies = await inFlight
    assert.deepEqual(await ask(successor, 'read'), written)
    assert.deepEqual(replies, all('refused'))

    await succeeds(former, 'sh', '-c', 'kill -CONT -1')
    ;[active, standby] = [successor, former]
    await waitFor('a new standby', () => are(standby, 'standby'))
  })

  it('are refused by the C libraries after a restart of their server, unlike those of a standby', async () => {
    const reopenThroughNewServer = async (node: number) => {
      for (const pattern of [GUARD, AGENT]) await signal(node, 'STOP', pattern)
      await restartServer(node)
      await ask(node, 'reopen', C_PROGRAMS)
    }
    // Both at once, because a daemon soon replaces a frozen agent, which stops the programs.
    await Promise.all([active, standby].map(reopenThroughNewServer))
    assert.deepEqual(await ask(standby, 'write allowed', C_PROGRAMS), ['ok', 'ok'])
    assert.deepEqual(await ask(active, 'write stale', C_PROGRAMS), ['refused', 'refused'])
    assert.deepEqual(await ask(standby, 'read', C_PROGRAMS), ['allowed', 'allowed'])
  })
})
