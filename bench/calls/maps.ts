// The rows of maps, beside etcd: large values, calls on many keys, many watchers, and mass expiry.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Etcd, Ours, Site } from './clusters.js'
import { Arrivals, ONCE, once, type Rows, type Side, sizeText, textOf, times } from './rows.js'

/** The largest transaction that etcd accepts by default has 128 writes. */
const TRANSACTION_WRITES = 100
const TRANSACTION_BYTES = 500_000
const WATCHING_CLIENTS = 100
/** Leaves both systems the time to store the entries that expire. */
const TTL_SECONDS = 12

export function keyOf(number: number): string {
  return `k${String(number).padStart(7, '0')}`
}

interface Load {
  readonly map: string
  readonly keys: number
  readonly bytes: number
  /** The time at which all entries expire, on the clock of `performance.now()`, and their lease in etcd. */
  readonly expiry?: { readonly atMs: number; readonly lease?: string }
}

/** The sides of a row that loads keys in transactions. In etcd, the name of the map is a prefix. */
export function loadSides(ours: Ours, etcd: Etcd, { map, keys, bytes, expiry }: Load): [Side, Side] {
  const value = textOf(bytes)
  const size = Math.min(TRANSACTION_WRITES, TRANSACTION_BYTES / bytes, keys)
  const load = (write: (keys: string[]) => Promise<unknown>) => (): Promise<undefined> =>
    once(times(keys / size, 2, number => write(Array.from({ length: size }, (_, i) => keyOf(number * size + i)))))
  const ttl = (): object => (expiry ? { ttlMs: Math.max(1, Math.round(expiry.atMs - performance.now())) } : {})
  const put = (key: string): object => ({
    request_put: { key: Buffer.from(`${map}/${key}`), value: Buffer.from(value), lease: expiry?.lease },
  })
  const target = ours.client(0).map(map)
  return [
    { system: ours, run: load(all => target.transaction({ writes: all.map(key => ({ key, value, ...ttl() })) })) },
    { system: etcd, run: load(all => etcd.client(0).kv.txn({ success: all.map(put) })) },
  ]
}

async function measureValues(rows: Rows, ours: Ours, etcd: Etcd): Promise<void> {
  for (const bytes of [100, 100_000, 1_000_000]) {
    const value = textOf(bytes)
    await rows.measure('write', sizeText(bytes), [
      { system: ours, run: () => rows.during(1, i => ours.client(i).map('m').set('k', value)) },
      { system: etcd, run: () => rows.during(1, i => etcd.client(i).put('k').value(value).exec()) },
    ])
  }
}

async function measureKeys(rows: Rows, ours: Ours, etcd: Etcd, keys: number): Promise<void> {
  const [name, input] = [`keys${keys}`, `${keys} keys`]
  const [map, kv] = [ours.client(0).map(name), etcd.client(0)]
  for (const { run } of loadSides(ours, etcd, { map: name, keys, bytes: 100 })) await run()
  const pair = (own: () => PromiseLike<unknown>, other: () => PromiseLike<unknown>): Side[] => [
    { system: ours, run: () => rows.during(1, own) },
    { system: etcd, run: () => rows.during(1, other) },
  ]
  const count = (prefix: string) => (): Promise<number> => kv.getAll().prefix(`${name}/${prefix}`).count()
  /** The prefix of the nth tenth of the keys, if their number is a power of ten. */
  const tenth = (n: number): string => keyOf((n * keys) / 10).slice(0, 2 - `${keys}`.length || undefined)
  await rows.measure(
    'count all',
    input,
    pair(() => map.size(), count('')),
  )
  await rows.measure(
    'count a tenth',
    input,
    pair(() => map.size(tenth(1)), count(tenth(1))),
  )
  const watch = async (): Promise<unknown> => (await map.watch('', { entries: false })).stop()
  const watchEtcd = async (): Promise<unknown> => (await kv.watch().prefix(`${name}/`).create()).cancel()
  await rows.measure('start and stop a watch', input, pair(watch, watchEtcd))
  let [own, other] = [0, 0]
  await rows.measure('delete a tenth', input, [
    { system: ours, run: () => once(map.clear({ prefix: tenth(own++) })) },
    { system: etcd, run: () => once(kv.delete().prefix(`${name}/${tenth(other++)}`)) },
  ])
  const left = [await map.size(), await count('')()]
  if (left[0] !== left[1] || left[0] === keys) throw new Error(`the deletes have left ${left.join(' and ')} keys`)
}

async function measureWatchers(rows: Rows, ours: Ours, etcd: Etcd): Promise<void> {
  const numbers = Array.from({ length: rows.scaled(WATCHING_CLIENTS) }, (_, i) => i)
  const own = await Promise.all(numbers.map(i => ours.open(i)))
  const others = await Promise.all(numbers.map(i => etcd.open(i)))
  const arrivals = new Arrivals()
  for (const count of [500, 5000].map(size => rows.scaled(size))) {
    const [key, input] = [`watched${count}/`, `${count} watchers`]
    const stops: (() => Promise<unknown>)[] = []
    const watch = async (i: number): Promise<void> => {
      const changes = await own[i % own.length]!.map('m').watch(key)
      stops.push(async () => changes.stop())
      arrivals.count(changes)
    }
    const watchEtcd = async (i: number): Promise<void> => {
      const watcher = await others[i % others.length]!.watch().prefix(key).create()
      stops.push(() => watcher.cancel())
      watcher.on('put', arrivals.add)
    }
    const opens = [
      { system: ours, run: () => times(count, 10, watch) },
      { system: etcd, run: () => times(count, 10, watchEtcd) },
    ]
    await rows.measure('add a watcher of one key', input, opens, ONCE)
    const reaches = (write: () => Promise<unknown>) => () =>
      rows.during(1, () => Promise.all([arrivals.expect(count), write()]))
    await rows.measure('a write reaches all', input, [
      { system: ours, run: reaches(() => ours.client(0).map('m').set(key, 'v')) },
      { system: etcd, run: reaches(() => etcd.client(0).put(key).value('v').exec()) },
    ])
    await Promise.all(stops.map(stop => stop()))
  }
}

/** The time runs from the deadline until a watcher has seen all deletes. */
async function measureExpiry(rows: Rows, ours: Ours, etcd: Etcd, keys: number): Promise<void> {
  const [map, arrivals, seconds] = [`expiring${keys}`, new Arrivals(), Math.max(2, rows.scaled(TTL_SECONDS))]
  const side = (index: 0 | 1, watch: () => Promise<unknown>): Side => {
    let expired: Promise<void>
    return {
      system: [ours, etcd][index]!,
      async before() {
        const lease = await etcd.client(0).leaseClient.leaseGrant({ TTL: seconds })
        const expiry = { atMs: performance.now() + seconds * 1000, lease: lease.ID }
        await loadSides(ours, etcd, { map, keys, bytes: 100, expiry })[index].run()
        expired = arrivals.expect(keys)
        await watch()
        if (performance.now() > expiry.atMs) throw new Error('the entries have expired before all were stored')
        await sleep(expiry.atMs - performance.now())
      },
      run: () => once(expired),
    }
  }
  const watch = async (): Promise<void> =>
    void arrivals.count(await ours.client(1).map(map).watch('', { entries: false }))
  let cancel = async (): Promise<void> => {}
  const watchEtcd = async (): Promise<void> => {
    const watcher = await etcd.client(1).watch().prefix(`${map}/`).create()
    watcher.on('delete', arrivals.add)
    cancel = () => watcher.cancel()
  }
  await rows.measure('all expire at once', `${keys} keys`, [side(0, watch), side(1, watchEtcd)], ONCE)
  // It would reconnect for ever, even after its client has closed.
  await cancel()
}

export async function measureMaps(rows: Rows, site: Site): Promise<void> {
  const [ours, etcd] = await Promise.all([site.ours(), site.etcd()])
  await times(rows.scaled(4000), 32, i => ours.client(i).map('m').set('w', 'v'))
  await times(rows.scaled(500), 32, i => etcd.client(i).put('w').value('v').exec())
  await measureValues(rows, ours, etcd)
  for (const keys of [1000, 100_000]) await measureKeys(rows, ours, etcd, rows.scaled(keys))
  await measureWatchers(rows, ours, etcd)
  for (const keys of [2000, 20_000]) await measureExpiry(rows, ours, etcd, rows.scaled(keys))
}
