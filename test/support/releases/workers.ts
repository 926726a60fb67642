// Workers of this release and of the previous one, while a standalone node is upgraded from that release, and switches
// to the feature level of this one.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { connect } from 'corosync-ts/client'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Child } from '../processes/child.js'
import { WAIT_MS } from '../processes/eventually.js'
import { StandaloneSite } from '../tools/standalone-site.js'
import { entryPoint, previousBuild, RELEASES, type ReleasedVersion, THIS_BUILD } from './release.js'

export function testWorkerUpgrade(version: ReleasedVersion): void {
  const title = `queue workers of release ${version} keep working when an upgraded cluster switches to the new feature level`
  it(title, { timeout: 3 * WAIT_MS }, t => upgradeWorkers(t, version))
}

async function upgradeWorkers(t: TestContext, version: ReleasedVersion): Promise<void> {
  const site = new StandaloneSite()
  const previous = previousBuild(version)
  const options = { servers: site.socket }
  let node: Child | undefined
  t.after(async () => {
    await node?.stop()
    await site.end()
  })
  async function restart(build: string, level: number): Promise<void> {
    node?.kill('SIGTERM')
    await node?.ended
    const env = { ...site.env, COROSYNC_MAX_FEATURE_LEVEL: `${level}` }
    node = new Child(process.execPath, [join(build, 'bin/corosync-node')], { env })
    await node.until(/^ready: /)
  }

  await restart(previous, RELEASES[version].level)
  const connectOld: typeof connect = (await import(entryPoint(previous, 'client'))).connect
  await using old = await connectOld(options)
  await using client = await connect(options)
  const taking = old.queue('old').take()
  const queue = client.queue('q')

  async function fail(message: string): Promise<void> {
    await queue.put('job', { maxAttempts: 1 })
    await (await queue.take()).postpone(0)
    await (await queue.take()).fail(new Error(message))
  }
  await fail('before')
  await restart(THIS_BUILD, RELEASES[version].level)
  await fail('held')
  await restart(THIS_BUILD, FEATURE_LEVEL)
  assert.deepEqual(
    (await old.queue('q').deadLetters()).map(job => `${job.lastError} ${job.lastErrorDetails !== undefined}`),
    ['Error: before true', 'Error: held true'],
  )
  await client.queue('old').put('job', { maxAttempts: 1 })
  await (await taking).done()
}
