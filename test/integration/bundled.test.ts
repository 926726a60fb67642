// Programs that are bundled with the package, and deployed without node_modules. See also `npm run campaign bundlers`.
import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { newStateFolder } from '../support/library/loopback.js'
import { COUNTER_SOURCE, checkCounter } from '../support/packages/bundled-counter.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

describe('an application that is bundled with esbuild', () => {
  it('keeps the names of the error classes when it is minified', async () => {
    const stdin = { contents: "export * from './dist/src/connection/core/errors.js'", resolveDir: ROOT }
    const { outputFiles } = await build({
      stdin,
      bundle: true,
      minify: true,
      platform: 'node',
      format: 'esm',
      write: false,
    })
    const errors = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0]!.text)}`)
    for (const name of Object.keys(errors)) if (/^[A-Z]/.test(name)) assert.equal(errors[name].name, name)
    assert.equal(new errors.WaitTimeoutError('').name, 'WaitTimeoutError')
  })

  for (const format of ['esm', 'cjs'] as const) {
    it(`keeps the state in its stateDir across a crash (module format: ${format})`, async t => {
      const folder = newStateFolder('bundled-')
      t.after(() => rmSync(folder, { recursive: true }))
      const outfile = join(folder, format === 'esm' ? 'app.mjs' : 'app.cjs')
      const stdin = { contents: `${COUNTER_SOURCE}countStart()`, resolveDir: ROOT }
      await build({ stdin, bundle: true, minify: true, platform: 'node', format, outfile, logLevel: 'error' })
      assert(/<!doctype html>/i.test(readFileSync(outfile, 'utf8')), 'it has the status page')
      assert.equal(await checkCounter(outfile), 'dgram')
    })
  }
})
