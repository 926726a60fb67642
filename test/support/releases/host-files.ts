// The files of a host whose coordination server listens with TLS, and keeps its state on a volume: the secrets of
// `init`, added credentials, and the host's marker. One release writes them, and the tests open a copy.

import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { eventually } from '../processes/eventually.js'
import { freePort } from '../processes/free-port.js'
import { assertNothingSetAside, WAIT } from './nodes.js'
import { checkPipelined, writePipelined } from './pipelined-content.js'
import { Programs } from './programs.js'
import { entryPoint, type ReleasedVersion, releaseHas, THIS_BUILD } from './release.js'

const MARKER = 'marker-services-shop-1'
const BACKUP = 'host.backup'
const KEPT = [MARKER, 'secrets', 'volume', BACKUP]
/** Replaces the temporary folder in the marker, which has absolute paths. */
const NEUTRAL_FOLDER = '/var/lib/corosync'
const PIPELINING = 'checkpoint {\npipelining: yes\n}\n'
const SERVING = /serves programs/
/** Makes `init` certify the years 2000 to 9999, because a test cannot set the clock by which OpenSSL verifies. */
const LASTING_DATES = `globalThis.Date = new Proxy(Date, {
  construct: (Date, args) =>
    args.length === 1 && typeof args[0] === 'number'
      ? new Date(args[0] < Date.now() ? '2000-01-01' : '9999-01-01')
      : new Date(...args),
})`

async function startDaemon(programs: Programs, moreSections = ''): Promise<void> {
  const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
  await programs.startDaemon({ nodeId: 1, nodes, port: await freePort(), clusterName: 'shop' }, moreSections)
}

/** Returns a function that runs corosync-services over TLS, with one of the credential files. */
async function listen(programs: Programs, line: string, ready: RegExp) {
  const server = `127.0.0.1:${await freePort()}`
  await programs.start(`${line} --listen ${server} --secrets-dir secrets/node`, ready)
  const as = (credential: string, command: string, status = 0): Promise<string> =>
    programs.services(`--server ${server} --credential-file secrets/${credential}.json ${command}`, status)
  return Object.assign(as, { server })
}

/** The first session over TLS makes the locks copy the credentials. */
async function lockOverTls(build: string, host: string, servers: string): Promise<void> {
  const { connect } = (await import(entryPoint(build, 'client'))) as typeof import('../../../src/client.js')
  await using client = await connect({ servers, credentialFile: join(host, 'secrets/app.json'), label: 'shop' })
  await client.lock('printer', WAIT)
  const locks = join(host, 'volume/services-shop-1/locks')
  const logs = (): string[] => readdirSync(locks).filter(file => file.startsWith('log-'))
  await eventually('the copy', () => logs().some(file => readFileSync(join(locks, file)).includes('"reader"')))
}

function moveMarker(host: string, from: string, to: string): void {
  const marker = JSON.parse(readFileSync(join(host, MARKER), 'utf8').replaceAll(from, to))
  for (const folder of marker.folders) marker.mounts[folder] = '/'
  writeFileSync(join(host, MARKER), `${JSON.stringify(marker)}\n`)
}

export async function writeHostFiles(build: string, folder: string, version: ReleasedVersion): Promise<void> {
  const isPipelined = releaseHas(version, 'pipelinedWrites')
  const host = join(folder, 'host')
  const programs = new Programs(build, host)
  try {
    const preload = `--import=data:text/javascript,${encodeURIComponent(LASTING_DATES)}`
    assert.match(await programs.services('init secrets --host n1.example.org', 0, [preload]), /valid until 9999/)
    await startDaemon(programs, isPipelined ? PIPELINING : '')
    const as = await listen(programs, 'corosync-services serve --state-dir volume', SERVING)
    await programs.services('--ready')
    // Not over TLS, where the label of the session would have the name of this machine.
    await programs.services('set shop/orders 4711 nail')
    await as('admin', 'credential add reader secrets/reader.json --role read --prefix shop/ --hosts n1.example.org')
    await as('admin', 'credential add former secrets/former.json --hosts n1.example.org')
    // The locks have a copy of the credentials since the same release.
    if (releaseHas(version, 'revokedSessions')) await lockOverTls(build, host, as.server)
    if (releaseHas(version, 'recordedRecoveries')) await programs.services(`backup ${BACKUP}`)
    await as('admin', 'credential revoke former')
    if (isPipelined) await writePipelined(join(host, 'socket'))
  } finally {
    await programs.stop()
  }
  for (const name of readdirSync(host)) if (!KEPT.includes(name)) rmSync(join(host, name), { recursive: true })
  moveMarker(host, host, NEUTRAL_FOLDER)
}

export function testHostFiles(folder: string, version: ReleasedVersion): void {
  function programsOnCopy(t: TestContext): { programs: Programs; host: string } {
    const host = mkdtempSync(join(folder, 'host-'))
    cpSync(join(folder, 'host'), host, { recursive: true })
    moveMarker(host, NEUTRAL_FOLDER, host)
    const programs = new Programs(THIS_BUILD, host)
    t.after(() => programs.stop())
    return { programs, host }
  }

  it('accepts the old credentials over TLS, and enforces their roles, name prefixes and revocations', async t => {
    const { programs, host } = programsOnCopy(t)
    await startDaemon(programs)
    const as = await listen(programs, 'corosync-services serve --state-dir volume', SERVING)
    await programs.services('--ready')
    assert.equal(await as('reader', 'get shop/orders 4711'), 'nail\n')
    assert.match(await as('admin', 'credential list'), /^reader +read +cluster +shop\/$/m)
    assert.match(await as('former', 'get shop/orders 4711', 1), /revoked/)
    assertNothingSetAside(host)
  })

  if (releaseHas(version, 'pipelinedWrites')) {
    it('restores the stored pipelined writes, and the credentials that are stored with locks', async t => {
      const { programs, host } = programsOnCopy(t)
      await startDaemon(programs, PIPELINING)
      const as = await listen(programs, 'corosync-services serve --state-dir volume', SERVING)
      await programs.services('--ready')
      await checkPipelined(join(host, 'socket'))
      assert.match(await as('former', 'lock printer -- true', 125), /revoked/)
      await as('admin', 'credential revoke reader')
      assert.match(await as('reader', 'get shop/orders 4711', 1), /revoked/)
      assertNothingSetAside(host)
    })
  }

  if (releaseHas(version, 'recordedRecoveries')) {
    it('restores a backup with added credentials, and repeats a later revocation', async t => {
      const { programs } = programsOnCopy(t)
      const restore = `restore ${BACKUP} --cluster-name corosync-ts --node-id 1 --state-dir node`
      assert.match(await programs.services(restore, 1), /reader \(read\), former \(write\)/)
      await programs.services(`${restore} --revoke former`)
      const ring = `--node-id 1 --nodes 127.0.0.1 --ring-port ${await freePort()}`
      const as = await listen(programs, `corosync-node ${ring} --state-dir node`, /^ready: /m)
      assert.equal(await as('reader', 'get shop/orders 4711'), 'nail\n')
      assert.match(await as('former', 'get shop/orders 4711', 1), /revoked/)
    })
  }

  it('refuses to serve from empty state if a marker file says that its state is in another directory', async t => {
    const { programs, host } = programsOnCopy(t)
    await startDaemon(programs)
    const server = await programs.start('corosync-services serve', SERVING)
    await server.until(new RegExp(`has also stored state in ${host}/volume/services-shop-1`))
    assert.match(
      await programs.services('set shop/orders 4711 screw', 1),
      /node 1 has a state directory that has not been read/,
    )
  })

  it('accepts a standalone node with a renewed certificate, using the old credential files', async t => {
    const { programs } = programsOnCopy(t)
    assert.match(await programs.services('init secrets --renew'), /for n1\.example\.org, localhost/)
    const ring = `--node-id 1 --nodes 127.0.0.1 --ring-port ${await freePort()}`
    const as = await listen(programs, `corosync-node ${ring} --state-dir node`, /^ready: /m)
    assert.match(await as('app', 'put mail ada'), /^\d+\n$/)
  })
}
