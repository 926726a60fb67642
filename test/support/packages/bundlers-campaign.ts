// `npm run campaign bundlers`: builds an application with webpack, Rollup, Vite and Next.js, which it installs with
// npm. Each build must keep its stateDir across a crash, deployed without the project that it was built in.

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../processes/child.js'
import { freePort } from '../processes/free-port.js'
import { COUNTER_SOURCE, checkCounter } from './bundled-counter.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const TOOLS = [
  'webpack@5',
  'webpack-cli@6',
  'rollup@4',
  '@rollup/plugin-node-resolve@16',
  'vite@7',
  'next@16',
  'react@19',
  'react-dom@19',
]
const ROUTE = `${COUNTER_SOURCE}
export async function POST() {
  await countStart()
  return new Response('counted')
}`

const top = mkdtempSync(join(tmpdir(), 'bundlers-'))
const project = join(top, 'project')

async function run(command: string, ...args: string[]): Promise<string> {
  const child = new Child(command, args, { cwd: project, env: { ...process.env, NEXT_TELEMETRY_DISABLED: '1' } })
  assert.equal((await child.ended).code, 0, `${command} ${args.join(' ')}\n${child.stdout}${child.stderr}`)
  return child.stdout
}

function write(name: string, text: string): void {
  mkdirSync(dirname(join(project, name)), { recursive: true })
  writeFileSync(join(project, name), text)
}

/** The project is moved away, because webpack writes its absolute paths into the bundle. */
async function deploy(output: string, program: string, trigger?: (child: Child) => Promise<void>): Promise<string> {
  const target = mkdtempSync(join(top, 'deployed-'))
  cpSync(join(project, output), target, { recursive: true, verbatimSymlinks: true })
  renameSync(project, `${project}-away`)
  try {
    return `engine: ${await checkCounter(join(target, program), trigger)}`
  } finally {
    renameSync(`${project}-away`, project)
  }
}

async function callRoute(server: Child): Promise<void> {
  await server.until(/Ready/, 60_000)
  const response = await fetch(`http://127.0.0.1:${process.env.PORT}/count`, { method: 'POST' })
  assert.equal(await response.text(), 'counted', server.stderr)
}

describe("an application's stateDir survives a crash", () => {
  before(async () => {
    write('package.json', '{ "private": true }')
    write('main.mjs', `${COUNTER_SOURCE}countStart()`)
    const packed = (await run('npm', 'pack', '--silent', '--ignore-scripts', ROOT)).trim().split('\n').at(-1)
    await run('npm', 'install', '--no-audit', '--no-fund', `./${packed}`, ...TOOLS)
    Object.assign(process.env, { HOSTNAME: '127.0.0.1', PORT: String(await freePort()) })
  })
  after(() => rmSync(top, { recursive: true }))

  it('in a webpack bundle', async t => {
    await run('npx', 'webpack', './main.mjs', '--target=node', '--mode=production')
    t.diagnostic(await deploy('dist', 'main.js'))
  })

  it('in a Rollup bundle', async t => {
    await run('npx', 'rollup', 'main.mjs', '--plugin=node-resolve', '--inlineDynamicImports', '--file=rollup/main.mjs')
    t.diagnostic(await deploy('rollup', 'main.mjs'))
  })

  it('in a Vite server bundle', async t => {
    write('vite.config.mjs', 'export default { ssr: { noExternal: true } }')
    await run('npx', 'vite', 'build', '--ssr', 'main.mjs', '--outDir', 'vite')
    t.diagnostic(await deploy('vite', 'main.mjs'))
  })

  for (const [where, serverExternalPackages] of Object.entries({ inside: [], outside: ['corosync-ts'] })) {
    it(`in a standalone build of Next.js, with the package ${where} the bundle`, async t => {
      write('app/count/route.js', ROUTE)
      write('next.config.mjs', `export default ${JSON.stringify({ output: 'standalone', serverExternalPackages })}`)
      await run('npx', 'next', 'build')
      t.diagnostic(await deploy('.next/standalone', 'server.js', callRoute))
    })
  }
})
