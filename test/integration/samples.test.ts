// Checks every code block of the README, the tutorial, the guides and the reference without running it. The language of
// the fence selects the check, and a fence without a known language fails.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { describe, it } from 'node:test'
import { parse } from 'acorn'
import { transform } from 'esbuild'
import { parseText } from '../../src/engine/config/grammar.js'
import { convert, findKey } from '../../src/engine/config/keys.js'
import { loadAmfModel } from '../../src/failover/agent/model-source.js'
import { unless } from '../support/requirements.js'
import { blocksOf } from '../support/tools/page-examples.js'
import { checkCommands } from '../support/tools/sample-commands.js'

const pagesOf = (folder: string) =>
  readdirSync(new URL(`../../../${folder}`, import.meta.url), { recursive: true }).map(name => `${folder}/${name}`)
const PAGES = ['README.md', 'docs/tutorial.md', ...pagesOf('docs/how-to'), ...pagesOf('docs/reference')]
/** Output, and the files of other products. */
const UNCHECKED = ['text', 'ini', 'yaml']
const SERVICE = 'service = s {\nnodes = n1 n2\ncomponent = c {\nrun = /bin/true\n}\n}\n'

const CHECKS: Readonly<Record<string, (code: string) => unknown>> = {
  sh: checkShell,
  console: checkShell,
  js: checkModule,
  ts: async code => {
    const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } }
    await checkModule((await transform(code, { loader: 'ts', tsconfigRaw })).code)
  },
  python: code => parsesWith('python3', ['-c', 'import ast, sys; ast.parse(sys.stdin.read())'], code),
  json: code => JSON.parse(code),
  'corosync.conf': checkConfiguration,
  'amf.conf': code => loadAmfModel(/^(service|safAmfCluster) =/m.test(code) ? code : code + SERVICE),
}

function parsesWith(program: string, args: readonly string[], input: string): void {
  const { status, stderr } = spawnSync(program, args, { input, encoding: 'utf8' })
  assert.equal(status, 0, stderr)
}

function checkShell(code: string): Promise<void> {
  parsesWith('bash', ['-n'], code)
  return checkCommands(code)
}

async function checkModule(code: string): Promise<void> {
  for (const node of parse(code, { ecmaVersion: 'latest', sourceType: 'module' }).body) {
    if (node.type !== 'ImportDeclaration' || !/^(corosync|node:)/.test(`${node.source.value}`)) continue
    const exported = await import(`${node.source.value}`)
    for (const each of node.specifiers) {
      if (each.type === 'ImportNamespaceSpecifier') continue
      const name = each.type === 'ImportSpecifier' ? code.slice(each.imported.start, each.imported.end) : 'default'
      assert.ok(name in exported, `${node.source.value} does not export ${name}`)
    }
  }
}

/** A fragment that starts with a key belongs in `totem`. */
function checkConfiguration(code: string): void {
  const { events, error } = parseText(Buffer.from(/^\w+:/.test(code) ? `totem {\n${code}}\n` : code))
  assert.equal(error, undefined)
  const sections: string[] = []
  for (const event of events) {
    if (event.kind === 'open') sections.push(event.name)
    else if (event.kind === 'close') sections.pop()
    else {
      const path = [...sections, event.key].join('.')
      const schema = findKey(path) ?? assert.fail(`unknown key ${path}`)
      assert.ok(convert(schema, path, event.value).ok, `invalid value of ${path}`)
    }
  }
}

async function check(language: string, code: string): Promise<void> {
  assert.notEqual(code, '', 'the block has no code')
  await (CHECKS[language] ?? assert.fail(`unknown language '${language}' on the fence`))(code)
}

describe('the static check of the code samples in the manual', () => {
  for (const page of PAGES.filter(name => name.endsWith('.md'))) {
    for (const { line, language, code } of blocksOf(page).filter(block => !UNCHECKED.includes(block.language)))
      it(`accepts the sample at line ${line} of ${page}`, { skip: language === 'python' && unless('python3') }, () =>
        check(language, code),
      )
  }

  it('rejects samples that contain a mistake', async () => {
    for (const [language, code, message] of [
      ['', 'corosync', /unknown language/],
      ['sh', 'for i in 1; do', /syntax error/],
      ['sh', 'bin/corosync -t -x', /invalid option/],
      ['sh', 'id=$(corosync-services put --ttl 5 mail a)', /unrecognized option '--ttl'/],
      ['sh', 'corosync-amf move redis', /no subcommand move/],
      ['ts', "import { startNode } from 'corosync-ts/client'", /does not export startNode/],
      ['corosync.conf', 'tokn: 1\n', /unknown key totem.tokn/],
    ] as const)
      await assert.rejects(check(language, code), message)
  })
})
