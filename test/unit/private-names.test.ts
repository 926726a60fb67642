import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

const { renamePrivateMembers } = await import(new URL('../../../scripts/private-names.mjs', import.meta.url).href)

describe('private members in the bundles', () => {
  const counter = `class A { #n = 0; get #next() { return ++this.#n } text() { return 'é.#n' + this.#next } }`

  it('are renamed in code only, and only on the path of a message', () => {
    const expected = `class A { $n = 0; get $next() { return ++this.$n } text() { return 'é.#n' + this.$next } }`
    assert.equal(renamePrivateMembers('base/a.js', counter), expected)
    assert.equal(renamePrivateMembers('library/access/a.js', counter), counter)
  })

  it('stay apart in a class and its subclass, and still identify their class', () => {
    const child = 'class B extends A { #n = 7; own() { return this.#n } }'
    const branded = 'class C { #n; static has(other) { return #n in other && other.#n === undefined } }'
    const classes = [counter, child, branded].map(text => renamePrivateMembers('base/a.js', text)).join('\n')
    const results = new Function(`${classes}; const b = new B(); return [b.text(), b.own(), C.has(b), C.has(new C())]`)
    assert.deepEqual(results(), ['é.#n1', 7, false, true])
  })
})
