// One embedded node of the Windows campaign. Its argument is a folder, where it runs each N.request and writes
// N.response: Node.js under wine cannot use the pipes of Linux.

import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { type Cluster, joinCluster, restoreBackup, startNode } from 'corosync-ts'

const POLL_MS = 20
const STATUS_ADDRESS = '127.0.0.1:8080'
const LARGE_BYTES = 100_000
const folder = process.argv[2]!
let cluster: Cluster

export interface MemberOptions {
  readonly config: {
    nodeId: number
    nodes: { nodeId: number; address: string }[]
    token: number
    clusterName: string
    port?: number
  }
  readonly encryption: { keyFile: string } | false
  readonly listen?: { socket: string }
  /** A folder beside that of the requests. */
  readonly state: string
}

function optionsOf({ state, ...others }: MemberOptions) {
  const stateDir = join(folder, '..', state)
  mkdirSync(stateDir, { recursive: true })
  return { ...others, stateDir, log: (record: object) => console.log(JSON.stringify(record)) }
}

const map = () => cluster.map<string>('data')
const backupFile = join(folder, '..', 'backup')

const operations = {
  async start(options: MemberOptions) {
    cluster = await startNode({ ...optionsOf(options), status: { address: STATUS_ADDRESS } })
    return `${process.platform} ${cluster.engine}`
  },
  async startAgain(options: MemberOptions) {
    await (await startNode(optionsOf(options))).ready()
  },
  async join(options: MemberOptions, member: string) {
    const { config: _, ...others } = optionsOf(options)
    cluster = await joinCluster({ ...others, member })
    return cluster.nodeId
  },
  ready: () => cluster.ready(),
  close: () => cluster.close(),
  members: () => [...cluster.members].sort().join(),
  storage: async () => [...new Set((await cluster.serviceStatus()).map(({ storage }) => storage))].join(),
  async metrics() {
    // Under wine, `fetch` cannot connect.
    const [response] = await once(get(`http://${STATUS_ADDRESS}/metrics`, { agent: false }), 'response')
    return response.resume().statusCode as number
  },
  async write(prefix: string, count: number, bytes: number) {
    for (let i = 0; i < count; i++) await map().set(`${prefix}${i}`, randomBytes(bytes / 2).toString('hex'))
  },
  async digest() {
    const hash = createHash('sha256')
    let after: string | undefined
    do {
      const page = await map().page({ after })
      hash.update(JSON.stringify([...page.entries]))
      after = page.next
    } while (after !== undefined)
    return hash.digest('hex')
  },
  lock: async (name: string) => (await cluster.lock(name)).fence,
  put: (job: string) => cluster.queue<string>('jobs').put(job),
  async take() {
    const job = await cluster.queue<string>('jobs').take()
    await job.done()
    return job.value
  },
  /** Sends once all have joined, and returns a digest of the messages in their order. */
  async exchange(members: number, count: number) {
    const group = await cluster.cpg.join('order')
    const hash = createHash('sha256')
    let left = members * count
    for await (const event of group) {
      if (event.type === 'membership' && event.members.length === members)
        for (let i = 0; i < count; i++) await group.send(randomBytes(i % 50 === 0 ? LARGE_BYTES : i))
      if (event.type === 'message') hash.update(event.data)
      if (event.type === 'message' && --left === 0) break
    }
    return hash.digest('hex')
  },
  backup: () => cluster.backup(backupFile),
  restore: (options: MemberOptions) => restoreBackup(backupFile, optionsOf(options)),
}
export type Operations = typeof operations

for (let serial = 1; ; serial++) {
  const file = join(folder, `${serial}.request`)
  while (!existsSync(file)) await setTimeout(POLL_MS)
  const [name, ...args] = JSON.parse(readFileSync(file, 'utf8')) as [keyof Operations | 'exit', ...unknown[]]
  if (name === 'exit') break
  const response = await (async () => Reflect.apply(operations[name], undefined, args))().then(
    result => ({ result }),
    error => ({ error: error.stack }),
  )
  writeFileSync(file, JSON.stringify(response))
  renameSync(file, join(folder, `${serial}.response`))
}
