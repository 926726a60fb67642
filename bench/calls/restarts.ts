// The rows of whole clusters, beside etcd: restarts of all servers, and the load, backup and restore of their data.

import { join } from 'node:path'
import { type Etcd, type Ours, run, type Site } from './clusters.js'
import { keyOf, loadSides } from './maps.js'
import { ONCE, once, type Rows, type Side, sizeText, textOf, times } from './rows.js'

const VALUE_BYTES = 10_000
const STARTS = { turns: 3, warmsUp: false }

/** The sides of a row that runs from the start of the stopped servers until `own` or `other` has resolved. */
function startSides(
  [ours, etcd]: readonly [Ours, Etcd],
  signal: 'SIGTERM' | 'SIGKILL',
  own: () => Promise<unknown>,
  other: () => Promise<unknown>,
): Side[] {
  const side = (system: Ours | Etcd, call: () => Promise<unknown>): Side => ({
    system,
    run: () => once(system.start().then(call)),
    after: () => system.stop(signal),
  })
  return [side(ours, own), side(etcd, other)]
}

/** The sides of a start until each server has answered a read. */
function serveSides(ours: Ours, etcd: Etcd): Side[] {
  const expectValues = async (reads: Promise<unknown>[]): Promise<void> => {
    if ((await Promise.all(reads)).some(value => typeof value !== 'string')) throw new Error('a key is missing')
  }
  return startSides(
    [ours, etcd],
    'SIGKILL',
    () => expectValues(ours.clients.map(client => client.map('big').get(keyOf(0)))),
    () => expectValues(etcd.clients.map(client => client.get(`big/${keyOf(0)}`).string())),
  )
}

async function measureCleanRestarts(rows: Rows, site: Site): Promise<void> {
  const [ours, etcd] = await Promise.all([site.ours(rows.scaled(30)), site.etcd()])
  const write = (): Promise<unknown> => ours.client(0).map('m').set('k', 'v')
  const writeEtcd = (): Promise<unknown> => etcd.client(0).put('k').value('v').exec()
  const lock = (): Promise<unknown> => ours.client(0).lock('l', () => {})
  const lockEtcd = (): Promise<unknown> =>
    etcd
      .client(0)
      .lock('l')
      .do(() => {})
  // A new cluster grants its first lock after the longest lease.
  await lock()
  for (const keys of [100, 100_000].map(size => rows.scaled(size))) {
    for (const { run } of loadSides(ours, etcd, { map: 'big', keys, bytes: 100 })) await run()
    await Promise.all([ours.stop('SIGTERM'), etcd.stop('SIGTERM')])
    const input = `${keys} keys`
    await rows.measure(
      'clean restart: first write',
      input,
      startSides([ours, etcd], 'SIGTERM', write, writeEtcd),
      STARTS,
    )
    await rows.measure('clean restart: first lock', input, startSides([ours, etcd], 'SIGTERM', lock, lockEtcd), STARTS)
    await Promise.all([ours.start(), etcd.start()])
  }
  await site.clear()
}

/** A tenth of the keys is written again, one by one, so that the log is not empty. */
async function measureKeys(rows: Rows, site: Site, keys: number): Promise<void> {
  const [[ours, etcd], value] = [await Promise.all([site.ours(), site.etcd()]), textOf(100)]
  for (const { run } of loadSides(ours, etcd, { map: 'big', keys, bytes: 100 })) await run()
  await times(keys / 10, 256, i => ours.client(0).map('big').set(keyOf(i), value))
  await times(keys / 10, 256, i =>
    etcd
      .client(0)
      .put(`big/${keyOf(i)}`)
      .value(value)
      .exec(),
  )
  await site.clear()
  await rows.measure('restart after a kill', `${keys} keys`, serveSides(ours, etcd), STARTS)
}

function restoreEtcd(etcd: Etcd, index: number, file: string): Promise<unknown> {
  const command = etcd.command(index)
  const names = ['--name', '--data-dir', '--initial-cluster', '--initial-advertise-peer-urls']
  return run(
    'etcdutl',
    'snapshot',
    'restore',
    file,
    ...names.flatMap(name => [name, command[command.indexOf(name) + 1]!]),
  )
}

async function measureData(rows: Rows, site: Site, bytes: number): Promise<void> {
  const [[ours, etcd], input] = [await Promise.all([site.ours(), site.etcd()]), sizeText(bytes)]
  const [own, other] = ['ours', 'etcd'].map(name => join(site.newDirectory(), name)) as [string, string]
  /** Most of the CPU time is that of a program. */
  const programs = (first: () => Promise<unknown>, second: () => Promise<unknown>): Side[] => [
    { system: { name: ours.name, pids: [] }, run: () => once(first()) },
    { system: { name: etcd.name, pids: [] }, run: () => once(second()) },
  ]
  await rows.measure(
    'load',
    input,
    loadSides(ours, etcd, { map: 'big', keys: bytes / VALUE_BYTES, bytes: VALUE_BYTES }),
    ONCE,
  )
  const backups = programs(
    () => site.shell(['backup'], own),
    () => run('etcdctl', ...site.etcdctlOptions, 'snapshot', 'save', other),
  )
  await rows.measure('backup', input, backups, ONCE)
  await site.clear()
  await rows.measure('restart after a kill', input, serveSides(ours, etcd), STARTS)
  for (const cluster of [ours, etcd]) cluster.directory = site.newDirectory()
  const restores = programs(
    () => run(...ours.command(0), '--restore', own),
    () => restoreEtcd(etcd, 0, other),
  )
  await rows.measure('restore on one host', input, restores, ONCE)
  // Our other nodes get the state from the first. Those of etcd each restore the file.
  const [serves, etcdServes] = serveSides(ours, etcd) as [Side, Side]
  const restoreOthers = (): Promise<unknown> => Promise.all([1, 2].map(index => restoreEtcd(etcd, index, other)))
  const sides = [serves, { ...etcdServes, run: () => restoreOthers().then(etcdServes.run) }]
  await rows.measure('then until all serve', input, sides, ONCE)
}

export async function measureRestarts(rows: Rows, site: Site): Promise<void> {
  await measureCleanRestarts(rows, site)
  for (const keys of [30_000, 300_000]) await measureKeys(rows, site, rows.scaled(keys))
  for (const bytes of [20e6, 50e6, 200e6]) await measureData(rows, site, rows.scaled(bytes))
}
