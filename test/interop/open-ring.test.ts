// Daemons on a ring without a key. Nodes 1 and 2 run a service, and node 3 loads other commands: first as a node of the
// previous release, and then of this one.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { UNDOS_MAX } from '../../src/failover/agent/acceptance/foreign-models.js'
import { eventually } from '../support/processes/eventually.js'
import { PREVIOUS_RELEASE, previousBuild, THIS_BUILD } from '../support/releases/release.js'
import { ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

const TOOL_MS = 60_000
const PASSWORD = 'hunter2'

describe('the availability manager on a ring without a key', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  const builds: string[] = []
  const path = (name: string) => join(cluster.testbed.directory, name)
  const runs = () => (existsSync(path('runs')) ? readFileSync(path('runs'), 'utf8') : '')
  const starts = (word: string) => runs().split(`${word} start`).length - 1

  /** Every command records its word. */
  function model(word: string, monitorWord = word): string {
    const command = (action: string, own = word) => `${path('command')} ${own} ${action}`
    const fence = (node: string) =>
      `node = ${node} {\nfence = ${path('fence')} word=${word}\nfence_test_interval = 1000\n}`
    return `notify = ${command('notify')}\n${fence('n1')}\n${fence('n2')}
service = web {\nnodes = n1 n2\nstandby_check = ${command('check')}\ncomponent = server {
run = ${command('start')}\ncleanup = ${command('cleanup')}
monitor = ${command('monitor', monitorWord)} -a ${PASSWORD}\nmonitor_interval = 500\nprobe = no\n}\n}\n`
  }

  function copy(text: string, ...nodes: readonly number[]): void {
    for (const node of nodes) writeFileSync(path(`amf-${node}.conf`), text)
  }

  function tool(node: number, ...words: readonly string[]) {
    return cluster.host(node).run(process.execPath, [join(builds[node]!, 'bin/corosync-amf'), ...words], TOOL_MS)
  }

  function load(node: number, text: string, ...options: readonly string[]) {
    writeFileSync(path('loaded.conf'), text)
    return tool(node, 'load', ...options, path('loaded.conf'))
  }

  function start(node: number, build: string): void {
    builds[node] = build
    const file = `COROSYNC_AMF_CONFIG_FILE=${path(`amf-${node}.conf`)}`
    cluster.start(node, ['env', file, process.execPath, join(build, 'bin/corosync')])
  }

  async function restart(node: number): Promise<void> {
    await cluster.stop(node)
    start(node, THIS_BUILD)
    await cluster.settled()
  }

  /** Waits until the service is active, and has its standby. */
  async function whole(): Promise<void> {
    let last = ''
    const isWhole = async () => {
      const { code, stdout } = await tool(1, 'check', '--timeout', `${TOOL_MS / 1000}`, 'web')
      last = stdout
      return code === 0
    }
    await eventually('the service', isWhole, () => `${last}${cluster.log(1)}`)
  }

  before(async () => {
    const previous = previousBuild(PREVIOUS_RELEASE)
    cluster = await ServiceCluster.create(['ours', 'ours', 'ours'], {
      totem: 'token: 5000\n',
      more: 'amf {\n  mode: enabled\n}',
    })
    const script = `#!/bin/sh\necho "$1 $2" >>${path('runs')}\n[ $2 != start ] || { echo "logging in with ${PASSWORD}"; exec sleep 1000; }
[ $2 != monitor ] || ! rm ${path('fail')} 2>/dev/null || { echo "wrong password $4"; exit 1; }\n`
    writeFileSync(path('command'), script, { mode: 0o755 })
    writeFileSync(path('fence'), `#!/bin/sh\ngrep word= >>${path('runs')}\n`, { mode: 0o755 })
    copy(model('first'), 1, 2, 3)
    for (const node of cluster.nodes) start(node, previous)
    await cluster.settled()
    await whole()
  })
  after(() => cluster?.down())

  it('keeps running a model that the previous release has stored, and that no file has', async () => {
    assert.equal((await load(3, model('stored'))).code, 0)
    for (const node of [2, 1, 2]) {
      await restart(node)
      await whole()
    }
    assert.ok(starts('stored') > 1)
  })

  it('masks a password in the output of commands, and shows no arguments', async () => {
    const count = starts('stored')
    writeFileSync(path('fail'), '')
    await eventually(() => starts('stored') > count)
    await whole()
    const logs = [1, 2].flatMap(node => [cluster.log(node), cluster.daemon(node).stdout]).join('')
    const { stdout } = await tool(1, 'status', '--json')
    for (const text of [logs, stdout]) {
      assert.match(text, /\/command': exit code 1; last output: wrong password \*\*\*/)
      assert.ok(!text.includes(PASSWORD))
    }
    assert.match(logs, /logging in with \*\*\*/)
  })

  it('runs no monitor that a node of the previous release wants to try, and undoes its load', async () => {
    const count = starts('stored')
    assert.match((await load(3, model('stored', 'foreign'))).stderr, /not be verified on n\d: the model is missing/)
    // The node that is slower may find the load undone already.
    await eventually(() =>
      [1, 2].some(node => cluster.log(node).includes(`undoing a load, because the model is missing on n${node}`)),
    )
    await whole()
    assert.deepEqual([starts('foreign'), starts('stored')], [0, count])
    assert.doesNotMatch(runs(), /foreign/)
  })

  it('starts its own program again after such a load has stopped it', async () => {
    const count = starts('stored')
    assert.equal((await load(3, model('foreign'))).code, 1)
    await eventually(() => starts('stored') > count)
    await whole()
    assert.doesNotMatch(runs(), /foreign/)
  })

  it('runs nothing of a foreign model that it has stored, and starts once its file has that model', async () => {
    const isGivenUp = () => [1, 2].every(node => /starting no application that differs/.test(cluster.log(node)))
    for (let i = 0; i <= 2 * UNDOS_MAX && !isGivenUp(); i++) await load(3, model('foreign'))
    await restart(1)
    await cluster.logs(1, /starting no application that differs/)
    await eventually(async () => /the model is missing on n1/.test((await tool(1, 'explain', 'web-n1')).stdout))
    assert.doesNotMatch(runs(), /foreign/)
    copy(model('foreign'), 1, 2)
    await whole()
    assert.equal(starts('foreign'), 1)
  })

  it('refuses a load, even with --force, until the file is on the nodes', async () => {
    copy(model('next'), 3)
    await restart(3)
    await whole()
    const refusal = async () => (await load(3, model('next'), '--force')).stderr
    assert.match(await refusal(), /nothing has changed: the model is missing on n1, n2\./)
    copy(model('next'), 1)
    assert.match(await refusal(), /missing on n2\./)
    assert.doesNotMatch(runs(), /next/)
    assert.equal(starts('foreign'), 1)
    copy(model('next'), 2)
    assert.match((await load(3, model('next'))).stdout, /is in force/)
    assert.equal(starts('next'), 1)
  })

  it('says to restore the copies of a file that it refuses', async () => {
    const broken = model('next').replace(`run = ${path('command')}`, `run = ${path('mistyped')}`)
    copy(broken, 1, 2, 3)
    const { stderr } = await load(3, broken)
    copy(model('next'), 1, 2, 3)
    assert.match(stderr, /nothing has changed.*also the amf\.conf of node 1, 2.*: restore that/)
  })

  it('starts no second copy beside a node that has returned without the monitor of a new service', async () => {
    const script = `#!/bin/sh\nown=${path('db')}-$(readlink /proc/self/ns/net | tr -dc 0-9)
case $1 in start) : >$own;; stop) rm -f $own;; *) [ -e $own ] || exit 7;; esac\n`
    writeFileSync(path('db'), script, { mode: 0o755 })
    const commands = ['start', 'stop', 'monitor'].map(each => `${each} = ${path('db')} ${each}\n`).join('')
    const added = `${model('next')}service = db {\nnodes = n1 n2\ncomponent = db {\n${commands}monitor_stopped_codes = 7\n}\n}\n`
    const db = async (node: number, action: string) =>
      (await cluster.host(node).run(path('db'), [action], TOOL_MS)).code
    const shows = (pattern: RegExp) => eventually(async () => pattern.test((await tool(3, 'check')).stdout))
    await cluster.stop(2)
    copy(added, 1, 3)
    assert.match((await load(3, added)).stdout, /is in force/)
    await db(2, 'start')
    start(2, THIS_BUILD)
    await shows(/the model is missing on n2/)
    await restart(1)
    await whole()
    await shows(/n2 must probe .*db/)
    assert.deepEqual([await db(1, 'monitor'), await db(2, 'monitor')], [7, 0])
    copy(added, 2)
    // The agent notices the file only at its next look.
    await eventually(async () => (await tool(3, 'check', '--timeout', `${TOOL_MS / 1000}`, 'db')).code === 0)
    assert.deepEqual([await db(1, 'monitor'), await db(2, 'monitor')], [0, 7])
  })
})
