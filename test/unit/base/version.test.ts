import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { PACKAGE_VERSION } from '../../../src/base/version.js'

const read = (name: string) => readFileSync(new URL(`../../../../${name}`, import.meta.url), 'utf8')

describe('the version that nodes report', () => {
  it('equals the version of the npm package', () => {
    assert.equal(JSON.parse(read('package.json')).version, PACKAGE_VERSION)
    assert.equal(JSON.parse(read('package-lock.json')).version, PACKAGE_VERSION)
  })
})
