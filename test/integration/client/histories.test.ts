// One table for the Node.js client, its lease thread, the Python client and the shell: which servers each accepts once
// it has used a cluster. The clients are real processes, and the servers are scripted.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { ScriptedServer, ServerState } from '../../support/access/scripted-server.js'
import { CLIENT_KINDS, Site } from '../../support/access/scripted-site.js'
import { eventually } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

/** Servers and histories are letters and digits. In `ids`, the last digit is the served history. */
interface Cluster {
  readonly ids: string
  /** The servers that are up. */
  readonly on: string
  /** Its voters and listed servers. Defaults to `on`. */
  readonly voters?: string
  /** The nodes that it claims to hold its state. Defaults to `on`. */
  readonly holders?: string
  /** The servers that it lists, if they are not its voters. */
  readonly listed?: string
  /** The server whose address all its nodes advertise. */
  readonly proxy?: string
}

interface Case {
  /** The client starts on server a. */
  readonly before: Cluster
  readonly file: string
  readonly fields?: object
  readonly after: readonly Cluster[]
  readonly changedFile?: string
  /** The state of the servers that are in no cluster afterwards. */
  readonly others?: ServerState
  /** Before that, server a stops, and these servers still serve the client. */
  readonly meanwhile?: Cluster
  /** Server a changes its history without closing the connection. */
  readonly staysConnected?: boolean
  /** The client ends up on one of these. */
  readonly uses?: string
  /** It keeps refusing this one. */
  readonly refuses?: string
}

const THREE = { ids: '0', on: 'a', voters: 'abc' }
const RECOVERED = { ids: '01', on: 'a' }
const ABANDONED = { ids: '0', on: 'bc', voters: 'abc' }
/** By then the client has reloaded its file, and the other servers count as silent. */
const ATTEMPTS = 8
const PROXY = { learnServers: false }

// biome-ignore format: a table
const TABLE: Readonly<Record<string, Case>> = {
  'moves within its cluster':
    { before: THREE, file: 'abc', after: [ABANDONED], uses: 'bc' },
  'follows a forced recovery':
    { before: THREE, file: 'abc', after: [{ ids: '01', on: 'b' }], uses: 'b' },
  'follows a forced recovery while the lost hosts are silent':
    { before: THREE, file: 'abc', after: [{ ids: '01', on: 'b' }], others: 'silent', uses: 'b' },
  'follows a forced recovery of its own server':
    { before: THREE, file: 'abc', after: [RECOVERED], staysConnected: true, uses: 'a' },
  'follows two recoveries that it has missed':
    { before: THREE, file: 'abc', after: [{ ids: '012', on: 'b' }], uses: 'b' },
  'refuses the cluster that a recovery has abandoned':
    { before: RECOVERED, file: 'abc', after: [ABANDONED], refuses: 'b' },
  'refuses the abandoned cluster while its own server is silent':
    { before: RECOVERED, file: 'abc', after: [ABANDONED], others: 'silent', refuses: 'b' },
  'refuses the abandoned cluster after its hosts were added to the file':
    { before: RECOVERED, file: 'a', changedFile: 'abc', after: [ABANDONED], refuses: 'b' },
  'refuses a second, separate recovery':
    { before: RECOVERED, file: 'abc', after: [{ ids: '02', on: 'b' }], refuses: 'b' },
  'refuses another cluster on one of three hosts':
    { before: THREE, file: 'abc', after: [{ ids: '7', on: 'b' }], refuses: 'b' },
  'refuses another cluster on two of four hosts':
    { before: { ...THREE, voters: 'abcd' }, file: 'abc', after: [{ ids: '7', on: 'bc' }], refuses: 'b' },
  'refuses another cluster after a change of the file that does not concern it':
    { before: THREE, file: 'abc', changedFile: 'abcd', after: [{ ids: '7', on: 'b' }], refuses: 'b' },
  'leaves a server that starts to serve another cluster':
    { before: THREE, file: 'abc', after: [{ ids: '7', on: 'a' }, ABANDONED], staysConnected: true, uses: 'bc' },
  'stays with its cluster beside a trial restore':
    { before: THREE, file: 'ad', after: [{ ids: '01', on: 'd' }, ABANDONED], uses: 'bc' },
  'stays with its cluster beside a trial restore that advertises the same names':
    { before: THREE, file: 'ad', after: [{ ids: '01', on: 'd', voters: 'abc', holders: 'abc' }, ABANDONED], uses: 'bc' },
  'follows a second restore of one backup on the same hosts':
    { before: { ...THREE, ids: '01' }, file: 'abc', after: [{ ids: '02', on: 'bc', voters: 'abc' }], uses: 'bc' },
  'refuses a second restore of one backup on other hosts':
    { before: { ...THREE, ids: '01' }, file: 'ad', after: [{ ids: '02', on: 'd' }], refuses: 'd' },
  'follows a new cluster after all disks were wiped':
    { before: THREE, file: 'a', after: [{ ids: '7', on: 'abc' }], uses: 'abc' },
  'follows an older history that its own voter now serves':
    { before: RECOVERED, file: 'a', after: [{ ids: '0', on: 'abc' }], uses: 'abc' },
  'follows an older history when the file names only that':
    { before: RECOVERED, file: 'a', changedFile: 'bc', after: [ABANDONED], uses: 'bc' },
  'follows another cluster that was added to the file':
    { before: THREE, file: 'abc', changedFile: 'abcd', after: [{ ids: '7', on: 'd' }], uses: 'd' },
  'follows a recovery on an empty disk when the file names only that host':
    { before: THREE, file: 'abc', changedFile: 'b', after: [{ ids: '7', on: 'b' }], uses: 'b' },
  'follows another cluster behind a proxy':
    { before: THREE, file: 'ad', fields: PROXY, after: [{ ids: '7', on: 'd' }], uses: 'd' },
  'refuses a superseded history behind a proxy':
    { before: RECOVERED, file: 'abc', fields: PROXY, after: [ABANDONED], refuses: 'b' },
  'refuses a superseded history whose nodes all advertise the same proxy':
    { before: RECOVERED, file: 'a', after: [{ ...THREE, holders: 'bc', proxy: 'a' }], refuses: 'a' },
  'refuses abandoned hosts that still advertise the names of their replacements':
    { before: { ...THREE, ids: '01' }, file: 'ad', after: [{ ...ABANDONED, on: 'd', holders: 'bc' }], refuses: 'd' },
  'follows the file to another cluster after its own servers have stopped in turn':
    { before: THREE, file: 'abc', changedFile: 'd', meanwhile: ABANDONED, after: [{ ids: '7', on: 'd' }], uses: 'd' },
  'refuses the abandoned cluster after a change of a file that names its own server differently':
    { before: { ...RECOVERED, voters: 'd', listed: 'd' }, file: 'abc', changedFile: 'ab', after: [ABANDONED], refuses: 'b' },
  'refuses a superseded history that was added to the file behind a proxy':
    { before: RECOVERED, file: 'a', fields: PROXY, changedFile: 'abc', after: [ABANDONED], refuses: 'b' },
  'stays with the node that has taken over beside a trial restore':
    { before: { ...THREE, voters: 'ab' }, file: 'ad', after: [{ ids: '01', on: 'd' }, { ids: '0', on: 'b' }], uses: 'b' },
  'refuses another cluster if only non-voters listen':
    { before: { ...THREE, voters: 'd', listed: 'abc' }, file: 'abc', after: [{ ids: '7', on: 'b' }], refuses: 'b' },
  'follows a new cluster on its hosts that advertises no names':
    { before: THREE, file: 'abc', after: [{ ids: '7', on: 'abc', listed: '' }], uses: 'abc' },
  'accepts a server of an older release':
    { before: RECOVERED, file: 'abc', after: [{ ids: '', on: 'b' }], uses: 'b' },
}

type Servers = (letters: string) => ScriptedServer[]

function start(servers: Servers, { ids, on, voters = on, holders = on, listed = voters, proxy }: Cluster): void {
  const nodesOf = (letters: string) => servers(letters).map(({ nodeId }) => nodeId)
  const history = { services: { maps: [...ids] }, voters: nodesOf(voters), holders: nodesOf(holders) }
  for (const server of servers(on)) {
    server.state = 'up'
    server.serve(ids === '' ? undefined : history)
    server.announce(
      servers(listed).map(each => ({ nodeId: each.nodeId, address: (proxy ? servers(proxy)[0]! : each).address })),
    )
  }
}

async function play(site: Site, row: Case): Promise<Servers> {
  const all = await site.servers(4, 'down')
  const servers: Servers = letters => [...letters].map(letter => all['abcd'.indexOf(letter)]!)
  const [a] = all as [ScriptedServer]
  start(servers, row.before)
  site.writeFile(servers(row.file), row.fields)
  await site.start(a)
  await eventually(() => a.isKept)
  site.writeFile(servers(row.changedFile ?? row.file), row.fields)
  if (row.meanwhile !== undefined) {
    a.become('down')
    // The client has reloaded its file.
    await site.passes(a)
    start(servers, row.meanwhile)
    await eventually(() => servers(row.meanwhile!.on).some(server => server.isKept))
  }
  for (const server of all) if (server !== a || !row.staysConnected) server.become(row.others ?? 'down')
  for (const cluster of row.after) start(servers, cluster)
  return servers
}

async function check(site: Site, row: Case, servers: Servers): Promise<void> {
  const isKept = () => servers(row.uses!).some(server => server.isKept)
  if (row.uses !== undefined) return eventually(`a client on ${row.uses}`, isKept, () => site.child!.stderr)
  const [refused] = servers(row.refuses!)
  const { dials } = refused!
  // The shell gives up with a call that has timed out.
  const hasExited = () => site.child!.process.exitCode !== null
  await eventually(() => refused!.dials >= dials + ATTEMPTS || hasExited())
}

describe('a network client that has used a cluster', { concurrency: 8 }, () => {
  for (const client of CLIENT_KINDS) {
    const skip = client === 'the Python client' && unless('python3')
    for (const [name, row] of Object.entries(TABLE)) {
      it(`${client} ${name}`, { skip }, async t => {
        const site = new Site(t, client)
        const servers = await play(site, row)
        await check(site, row, servers)
        if (client === 'the Python client' && name.startsWith('follows')) await site.child!.until(/may have lost/)
        if (row.refuses === undefined) return
        writeFileSync(join(site.folder, 'resume'), '')
        await site.child!.until(new RegExp(`${servers(row.refuses)[0]!.address}: refused, because`))
      })
    }
  }

  it('does not return to the abandoned cluster after only its lease thread has seen the recovery', async t => {
    const site = new Site(t, "the client's lease renewal thread")
    const row = TABLE['follows a forced recovery']!
    const servers = await play(site, row)
    await check(site, row, servers)
    const [a, b] = servers('ab') as [ScriptedServer, ScriptedServer]
    b.become('down')
    start(servers, { ...ABANDONED, on: 'ac' })
    writeFileSync(join(site.folder, 'resume'), '')
    await site.child!.until(new RegExp(`${a.address}: refused, because`))
  })
})
