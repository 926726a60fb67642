// An embedded node of one release on a testbed host (primary.ts). In: the path of a build, a configuration file and a
// state directory, then one request for each line of standard input. Out: one line of JSON for each request.

import { createInterface } from 'node:readline'
import { eventually } from '../processes/eventually.js'
import { checkContent, type Receipt, writeContent } from './content.js'
import { WAIT } from './nodes.js'
import { loadRelease } from './release.js'
import { checkSaContent, writeSaContent } from './sa-content.js'

export type PrimaryRequest =
  | { readonly kind: 'ready'; readonly members: number }
  | { readonly kind: 'write'; readonly name: string }
  | { readonly kind: 'check'; readonly receipt: Receipt }
  | { readonly kind: 'level'; readonly level: number }
  | { readonly kind: 'finalize' }
  | { readonly kind: 'count'; readonly times: number }
  | { readonly kind: 'stopped' }

const [build, config, stateDir] = process.argv.slice(2) as [string, string, string]
const release = await loadRelease(build)
// On a busy machine, a clean stop may need longer than the default to pass on its votes.
const cluster = await release.library.startNode({ config, stateDir, handOverMs: 60_000 })

async function serve(request: PrimaryRequest): Promise<unknown> {
  switch (request.kind) {
    case 'ready':
      await eventually('the members', () => cluster.members.length === request.members)
      return cluster.ready(WAIT)
    case 'write':
      await writeSaContent(release, cluster, request.name)
      return writeContent(cluster, request.name)
    case 'check':
      await checkSaContent(release, cluster, request.receipt.name)
      return checkContent(cluster, request.receipt)
    case 'level':
      return eventually(`feature level ${request.level}`, async () =>
        (await cluster.upgradeStatus()).every(({ featureLevel }) => featureLevel === request.level),
      )
    case 'count':
      for (let i = 0; i < request.times; i++) await cluster.map('counter').increment('count')
      return cluster.map('counter').get('count')
    case 'stopped':
      return eventually('the refusal of the maps', async () =>
        (await cluster.serviceStatus()).some(
          each => each.service === 'maps' && /later release/.test(`${each.notReadyReason}`),
        ),
      )
    case 'finalize':
      return cluster.finalizeUpgrade()
  }
}

for await (const line of createInterface({ input: process.stdin }))
  console.log(JSON.stringify((await serve(JSON.parse(line))) ?? null))
await cluster.close()
