// Compiles every `@example` of the doc comments in src/ against the shipped declarations, in one run of the compiler.
// An example is a fenced `ts` block. It is complete with its imports, or uses the constants `client` and `cluster`.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const CONSTANTS = `
declare const client: import('corosync-ts/client').ClusterClient
declare const cluster: import('corosync-ts').Cluster
`
const COMPILER_OPTIONS = {
  target: 'es2023',
  lib: ['es2023', 'esnext.disposable'],
  module: 'nodenext',
  moduleDetection: 'force',
  types: ['node'],
  typeRoots: [join(ROOT, 'node_modules/@types')],
  strict: true,
  skipLibCheck: true,
  noEmit: true,
}
const MISTAKES = `/**
 * @example
 * \`\`\`ts
 * await client.map<number>('visits').set('home', 'text')
 * await cluster.unlock('printer')
 * \`\`\`
 */`

interface Example {
  readonly file: string
  /** The line of the tag. */
  readonly line: number
  /** Padded with empty lines, so that the compiler reports the lines of the source file. Undefined without a fence. */
  readonly code: string | undefined
}

function examplesOf(file: string, source: string): Example[] {
  return [...source.matchAll(/(?<=\* )@example\b.*?(?=\n *\* @|\*\/)/gs)].map(({ 0: tag, index }) => {
    const line = source.slice(0, index).split('\n').length
    const [, head, body] = /^(.*?\n```ts\n)(.+?)\n```/s.exec(tag.replace(/^ *\* ?/gm, '')) ?? []
    return { file, line, code: head && '\n'.repeat(line - 1) + head.replace(/[^\n]/g, '') + body }
  })
}

/** Returns the compiler's errors, each with the file and line of its doc comment. */
function compile(examples: readonly Example[]): string[] {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-examples-'))
  try {
    mkdirSync(join(folder, 'node_modules'))
    symlinkSync(ROOT, join(folder, 'node_modules/corosync-ts'))
    writeFileSync(join(folder, 'constants.d.ts'), CONSTANTS)
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions: COMPILER_OPTIONS }))
    for (const [index, { code = '' }] of examples.entries()) writeFileSync(join(folder, `${index}.mts`), code)
    const args = [join(ROOT, 'node_modules/typescript/bin/tsc'), '--pretty', 'false']
    const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
    return (stdout + stderr)
      .split(/\n(?! )/)
      .filter(Boolean)
      .map(error => error.replace(/^(\d+)\.mts\((\d+),\d+\)/, (_, index, line) => `${examples[index]!.file}:${line}`))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

describe('the examples in the doc comments', () => {
  const examples = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .flatMap(name => examplesOf(`src/${name}`, readFileSync(join(ROOT, 'src', name), 'utf8')))
  let errors: string[]
  before(() => {
    errors = compile([...examples, ...examplesOf('mistakes', MISTAKES)])
  })

  it('are fenced blocks of TypeScript', () => {
    assert.notEqual(examples.length, 0)
    assert.deepEqual(
      examples.filter(({ code }) => code === undefined),
      [],
    )
  })

  it('compile against the shipped declarations', () => {
    assert.deepEqual(
      errors.filter(error => !error.startsWith('mistakes:')),
      [],
    )
  })

  it('are reported with their line if they contain a mistake', () => {
    assert.deepEqual(
      errors.flatMap(error => /^mistakes:\d+/.exec(error) ?? []),
      ['mistakes:4', 'mistakes:5'],
    )
  })
})
