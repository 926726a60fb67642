import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ANSWER_MS, DAEMON_MS, NameCheck, UNLISTED_MAX } from '../../../../src/runtime/executive/name-check.js'

const KEY = new Uint8Array(32).fill(1)
const NEXT_KEY = new Uint8Array(32).fill(2)

/** Node `a` has the name 'shop'. Without `other`, a daemon runs at `b`. Nothing runs at `c`. */
function pair(other?: string, { keys = [KEY], isLost = (): boolean => false } = {}) {
  const state = { now: 0, isLost }
  const nodes = new Map<string, NameCheck>()
  const start = (address: string, clusterName: string, own: Uint8Array[]) => {
    const send = (to: string, port: number, bytes: Uint8Array) =>
      state.isLost() || nodes.get(to)?.receive(state.now, bytes, address, port)
    const check = new NameCheck({ clusterName, port: 1, keys: own }, { send, unanswered() {}, admitted() {} })
    check.setAddresses(['a', 'b', 'c'].filter(each => each !== address))
    nodes.set(address, check)
    return check
  }
  const a = start('a', 'shop', [KEY])
  if (other !== undefined) start('b', other, keys)
  /** The time until `a` takes a ring packet of `b`, which sends one every 200 ms. */
  const admission = (limitMs = 3 * ANSWER_MS) => {
    const since = state.now
    for (; state.now - since <= limitMs; state.now += 200) if (a.admits(state.now, 'b')) return state.now - since
    return undefined
  }
  return { a, state, admission, start, restartAs: (name: string) => start('b', name, keys) }
}

describe('the name check of a named node', () => {
  it('admits a peer with the same name after one exchange, also while the key changes', () => {
    assert.equal(pair('shop').admission(), 200)
    assert.equal(pair('shop', { keys: [NEXT_KEY, KEY] }).admission(), 200)
  })

  it('never admits another name, and leaves a node without a name to the main thread', () => {
    for (const name of ['test', '']) {
      const { a, admission } = pair(name)
      assert.deepEqual([admission(), a.hasAdmitted], [undefined, false])
    }
    const { a, admission } = pair('')
    a.answered(0, 'b', true)
    assert.equal(admission(), 0)
  })

  it('tells the two apart under 20 % loss', () => {
    let seed = 1
    const isLost = () => {
      seed = (seed * 48_271) % 0x7fffffff
      return seed % 5 === 0
    }
    for (let run = 0; run < 100; run++) {
      assert.equal(pair('test', { isLost }).admission(1000), undefined)
      assert.notEqual(pair('shop', { isLost }).admission(1000), undefined)
    }
  })

  it('asks again after the peer has left the ring', () => {
    const { a, admission, restartAs, state } = pair('shop')
    admission()
    state.isLost = () => true
    a.ringChanged(['b'])
    state.isLost = () => false
    restartAs('test')
    assert.equal(admission(), undefined)
  })

  it('takes silent peers to be daemons, until one shows another name', () => {
    const { admission, restartAs, state } = pair()
    assert.ok(admission()! >= DAEMON_MS)
    restartAs('test').admits(state.now, 'a')
    assert.equal(admission(), undefined)
  })

  it('asks each further daemon once, and again after it has left the ring', () => {
    const { a, admission, start, state } = pair()
    admission()
    a.ringChanged(['b'])
    assert.equal(admission(), 200)
    start('c', '', [KEY])
    assert.deepEqual([a.admits(state.now, 'c'), a.admits(state.now + 200, 'c')], [false, false])
  })

  it('joins no daemon while a listed node has another name or none, even with a second node of its own', () => {
    for (const name of ['test', '']) {
      const { a, admission, start } = pair()
      a.setAddresses(['b', 'c', 'd'])
      start('c', name, [KEY])
      start('d', 'shop', [KEY])
      assert.equal(admission(), undefined)
      start('c', 'shop', [KEY])
      assert.notEqual(admission(), undefined)
    }
  })

  it('joins daemons beside another name if its cluster has done so before', () => {
    const { a, admission, start, state } = pair()
    admission()
    start('c', 'test', [KEY]).admits(state.now, 'a')
    a.ringChanged(['b'])
    assert.equal(admission(), 200)
    const restarted = start('d', 'shop', [KEY])
    assert.ok([0, 200, 400, 600, 800].some(ms => restarted.admits(state.now + ms, 'b')))
  })

  it('checks a source that is not listed, as behind NAT', () => {
    for (const name of ['shop', 'test']) {
      const { a, admission } = pair(name)
      a.setAddresses(['c'])
      assert.equal(admission(), name === 'shop' ? 200 : undefined)
    }
    const { a } = pair()
    a.answered(0, 'nat', true)
    assert.deepEqual([a.hasAdmitted, a.admits(0, 'nat')], [true, true])
    for (let i = 0; i < UNLISTED_MAX; i++) a.admits(0, `held ${i}`)
    assert.equal(a.admits(0, 'nat'), true)
    for (let i = 0; i < UNLISTED_MAX; i++) a.answered(0, `admitted ${i}`, true)
    assert.equal(a.admits(0, 'nat'), false)
  })

  it('asks a member again when it sends a join from another ring', () => {
    for (const name of ['shop', 'test', '']) {
      const { a, admission, restartAs } = pair('shop')
      admission()
      restartAs(name)
      assert.deepEqual([a.admits(1000, 'b', 4), a.admits(2000, 'b', 4)], [false, name === 'shop'])
    }
  })

  it('does not count a pause as silence, and remembers an answer', () => {
    const { a } = pair()
    assert.deepEqual([a.admits(0, 'b'), a.admits(60_000, 'b')], [false, false])
    const { a: asker, admission } = pair()
    asker.answered(0, 'b', false)
    assert.equal(admission(), ANSWER_MS)
  })

  it('ignores a name that another key has signed', () => {
    const { admission } = pair('shop', { keys: [NEXT_KEY] })
    assert.equal(admission(DAEMON_MS), undefined)
  })
})
