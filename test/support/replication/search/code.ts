// Loads the replica of a build for the search. Private members become properties, as they do in the shipped bundle, so
// that the search can hash the whole state of a replica. Each call yields separate classes, so one process can mix
// releases and mutants.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import type { MajorityReplica } from '../../../../src/replication/majority/replica.js'
import type { SimDirectory } from '../../../../src/sim/replicas/disk.js'
import type { MutatedModule } from '../../mutants/mutant-hooks.js'
import { moduleIn, THIS_BUILD } from '../../releases/release.js'

export interface ReplicaCode {
  readonly MajorityReplica: typeof MajorityReplica
  readonly SimDirectory: typeof SimDirectory
  readonly FEATURE_LEVEL: number
}

/** By source text, because mutants differ in one module only. */
const converted = new Map<string, string>()

export async function loadCode(checkout = THIS_BUILD, mutation?: MutatedModule): Promise<ReplicaCode> {
  const { withPlainMembers } = await import(pathToFileURL(join(THIS_BUILD, 'scripts/private-members.mjs')).href)
  const from = (root: string, module: string) => `from ${JSON.stringify(moduleIn(root, module))}\n`
  const textOf = (path: string) =>
    pathToFileURL(path).href === mutation?.url ? mutation.source : readFileSync(path, 'utf8')
  const convert = (text: string) => converted.get(text) ?? converted.set(text, withPlainMembers(text)).get(text)!
  const { outputFiles } = await build({
    stdin: {
      contents:
        `export { MajorityReplica } ${from(checkout, 'replication/majority/replica')}` +
        `export { FEATURE_LEVEL } ${from(checkout, 'replication/consensus/feature-rules')}` +
        `export { SimDirectory } ${from(THIS_BUILD, 'sim/replicas/disk')}`,
      resolveDir: THIS_BUILD,
    },
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    plugins: [
      {
        name: 'plain members',
        setup: ({ onLoad }) => onLoad({ filter: /\.js$/ }, ({ path }) => ({ contents: convert(textOf(path)) })),
      },
    ],
  })
  const { text } = outputFiles[0]!
  const hidden = /\.#\w+/.exec(text)
  if (hidden !== null) throw new Error(`the search cannot hash the private member ${hidden[0]}`)
  return import(`data:text/javascript,${encodeURIComponent(`${text}//# sourceURL=replica-bundle.js`)}`)
}

/** Reads a private member of an object of such code. */
export function privateMember<Value>(object: object, name: string): Value {
  return object[`#${name}` as keyof object]
}
