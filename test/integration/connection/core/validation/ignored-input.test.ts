// Unknown options, and values that JSON would change: a TypeError or, with `strict: false`, one warning.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { describe, it, type TestContext } from 'node:test'
import { runInNewContext } from 'node:vm'
import { INPUT_WARNINGS_MAX, LENIENT } from '../../../../../src/connection/core/validation/ignored-input.js'
import { nearestOption } from '../../../../../src/connection/core/validation/nearest-option.js'
import { checkOptions } from '../../../../../src/connection/core/validation/options.js'
import { valueFormatOf } from '../../../../../src/connection/core/validation/values.js'
import { connect, DELETE, replicate, supervise, witness } from '../../../../../src/index.js'
import { createTestCluster } from '../../../../../src/testing.js'

const STRICT = { isStrict: true }

class Money {
  readonly #cents = 995
  note: string | undefined
  get cents() {
    return this.#cents
  }
}

function warningsOf(t: TestContext) {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  return () => mock.calls.map(call => String(call.arguments[0]))
}

describe('the "did you mean" suggestion for an unknown option', () => {
  it('is found for typos, missing units and the option names of other libraries', () => {
    const valid = ['waitMs', 'signal', 'shared', 'ttlMs', 'stateDir']
    const meant = {
      ttl: 'ttlMs',
      TTL_MS: 'ttlMs',
      ttlSeconds: 'ttlMs',
      expiresIn: 'ttlMs',
      timeout: 'waitMs',
      timeoutMs: 'waitMs',
      singal: 'signal',
      isShared: 'shared',
      dataDir: 'stateDir',
    }
    for (const [given, name] of Object.entries(meant)) {
      assert.deepEqual(nearestOption(given, valid), { name, isLikely: true }, given)
    }
    assert.equal(nearestOption('priority', valid)?.isLikely, false)
  })
})

describe('an unknown option to a library call', () => {
  const checks = { waitMs: () => {}, ttlMs: () => {} }

  it("causes one warning per function and option name, without showing the option's value", t => {
    const warnings = warningsOf(t)
    for (const call of ['first', 'first', 'second'])
      checkOptions<object>({ ttl: 'secret', waitMs: 1 }, checks, call, LENIENT)
    checkOptions<object>({ unset: undefined }, checks, 'first', LENIENT)
    checkOptions(Object.create({ 'color\n': 1 }), checks, 'first', LENIENT)
    assert.deepEqual(warnings().slice(0, 2), [
      "Unknown option 'ttl' of first is ignored. Did you mean 'ttlMs'?",
      "Unknown option 'ttl' of second is ignored. Did you mean 'ttlMs'?",
    ])
    assert.match(warnings().slice(2).join(), /^Unknown option 'color\\x0a' .* nearest valid option is '\w+'; [^\n]*$/)
  })

  it('is detected even if the options are passed as a Map or a promise instead of a plain object', () => {
    for (const options of [new Map([['ttlMs', 1]]), Promise.resolve({ ttlMs: 1 })]) {
      assert.throws(() => checkOptions<object>(options, checks, 'lock', STRICT), /must be a plain object/)
    }
  })

  it('is a TypeError in every call by default', async t => {
    const test = await createTestCluster({ nodes: 1 })
    t.after(() => test.close())
    const cluster = test.node(1)
    const typo = { bogus: 1 } as never
    const machine = { apply: () => {}, snapshot: () => new Uint8Array(), restore: () => {} }
    const [map, queue] = [cluster.map('m'), cluster.queue('q')]
    const [group, channel] = [await cluster.cpg.join('g'), await cluster.channel('c')]
    const calls = [
      () => cluster.ready(typo),
      () => cluster.lock('l', typo),
      () => cluster.elect('e', typo),
      () => cluster.map('m', typo),
      () => cluster.queue('q', typo),
      () => cluster.channel('c', typo),
      () => cluster.availability(typo),
      () => cluster.cpg.join('h', typo),
      () => cluster.cmap.track('totem.token', typo),
      () => cluster.stats.track('stats.x', typo),
      () => cluster.quorum.track(typo),
      () => cluster.votequorum.track(typo),
      () => cluster.evs.multicast('x', typo),
      () => group.send('x', typo),
      () => map.get('k', typo),
      () => map.has('k', typo),
      () => map.entries('', typo),
      () => map.set('k', 1, typo),
      () => map.compareAndSet('k', 1, 2, typo),
      () => map.update('k', () => 1, typo),
      () => queue.take(typo),
      () => channel.publish(1, typo),
      () => channel.subscribe(typo),
      () => replicate(cluster, 'r', machine, typo),
      () => witness(cluster, 'w', typo),
      () => connect({ bogus: 1 } as never),
    ]
    for (const call of calls) {
      await assert.rejects(async () => call(), { name: 'TypeError', message: /^Unknown option 'bogus' of / }, `${call}`)
    }
    for (const call of [
      () => map.set('k', Number.NaN),
      () => queue.put(new Set()),
      () => channel.publish([new Map()]),
    ]) {
      await assert.rejects(call, { name: 'TypeError', message: /^In \w+ '\w', value/ })
    }
    assert.equal(await map.has('k'), false)
  })

  it('causes only a warning in a test cluster with strict: false', async t => {
    const warnings = warningsOf(t)
    await using test = await createTestCluster({ nodes: 1, strict: false })
    const map = test.node(1).map('m')
    await map.set('k', 1, { ttl: 100 } as never)
    assert.deepEqual(warnings(), ["Unknown option 'ttl' of map.set is ignored. Did you mean 'ttlMs'?"])
    await assert.rejects(
      map.update('k', () => {}),
      /returned nothing/,
    )
    assert.equal(await map.get('k'), 1)
  })

  it('causes a warning in the nested options of supervise()', async t => {
    const warnings = warningsOf(t)
    const restartLimit = { restarts: 1, withinMs: 1, within: 1 }
    await assert.rejects(supervise('/no/such/script.js', [], { restartLimit, interval: 1, cwd: '/' } as never))
    assert.deepEqual(
      warnings().map(text => /mean '(\w+)'/.exec(text)?.[1]),
      ['withinMs', 'intervalMs'],
    )
  })
})

describe('the check for values that JSON encoding would change', () => {
  it('reports such a value with its path', () => {
    const { encode } = valueFormatOf('m', {}, 'map', STRICT)
    const values = {
      'value is NaN': Number.NaN,
      'value.a[1].b is -Infinity': { a: [0, { b: Number.NEGATIVE_INFINITY }] },
      'value.tags is a Set': { tags: new Set([1]) },
      'value[0] is a Map': [new (class extends Map {})()],
      'value[1] is undefined': [1, undefined],
      'value.at is an invalid Date': { at: new Date('never') },
      'value.data is binary data': { data: Buffer.from('x') },
      'value.cause is an Error': { cause: new Error('x') },
      'value.user is a promise': { user: Promise.resolve() },
      'value.run is a function': { run: () => {} },
      'value.sum is Infinity': { toJSON: () => ({ sum: 1 / 0 }) },
      'value.total is an object (Money) without public fields': { total: new Money() },
      'value.at is an object (Date) without public fields': { at: { toJSON: () => new Date() } },
      'value.heir is an object without public fields': { heir: Object.create({ a: 1 }) },
      'value.list.total is a named field of an array': { list: Object.assign([1], { total: 1 }) },
      'value[0] is undefined': [{ toJSON: () => {} }],
      'value.toJSON is a Set': { toJSON: new Set() },
      'value.boxed is NaN': { boxed: Object(Number.NaN) },
      'value.ids[1] is a BigInt': { ids: [1, 2n] },
      [`value${'[0]'.repeat(1000).slice(0, 200)} is NaN`]: Array(1000)
        .fill(0)
        .reduce(inner => [inner], Number.NaN),
    }
    for (const [text, value] of Object.entries(values)) {
      assert.throws(
        () => encode(value),
        error => error instanceof TypeError && error.message.startsWith(`In map 'm', ${text}: `),
        text,
      )
    }
  })

  it('accepts a Date, an undefined field, and an object with toJSON()', () => {
    const { encode, decode } = valueFormatOf('m', {}, 'map', STRICT)
    const set = Object.assign(new Set([1]), { toJSON: () => [1] })
    const value = { at: new Date(0), none: undefined, empty: null, set }
    assert.deepEqual(decode(encode(value)), { at: '1970-01-01T00:00:00.000Z', empty: null, set: [1] })
  })

  it('accepts an instance with public fields, and empty objects of any realm', () => {
    const { encode, decode } = valueFormatOf('m', {}, 'map', STRICT)
    const value = [Object.assign(new Money(), { note: 'a' }), {}, Object.create(null), runInNewContext('({})')]
    assert.deepEqual(decode(encode(value)), [{ note: 'a' }, {}, {}, {}])
  })

  it('refuses DELETE as a value, even without strict mode', () => {
    for (const strictness of [STRICT, LENIENT]) {
      const { encode } = valueFormatOf('m', {}, 'map', strictness)
      assert.throws(() => encode(DELETE), /^TypeError: In map 'm', value is DELETE: only update/)
      assert.throws(() => encode([Number.NaN, { a: DELETE }]), /value\[1\]\.a is DELETE/)
      assert.throws(() => valueFormatOf('m', { bytes: true }, 'map', strictness).encode(DELETE), TypeError)
    }
  })

  it('has the same DELETE in every copy of the package', async () => {
    for (const name of ['corosync-ts', 'corosync-ts/client']) {
      for (const copy of [await import(name), createRequire(import.meta.url)(name)]) assert.equal(copy.DELETE, DELETE)
    }
  })

  it('refuses text that UTF-8 would change, as a binary value', () => {
    const { encode } = valueFormatOf('m', { bytes: true }, 'map', STRICT)
    assert.equal(encode('\u{1f528}').length, 4)
    assert.throws(() => encode('\u{1f528}'.slice(0, 1)), /value is text with an unpaired surrogate/)
  })

  it('finds a rounded integer only if it would be written back as another one', () => {
    const format = valueFormatOf('m', {}, 'map', STRICT)
    const rewrite = (json: string) => format.checkRewrite!(Buffer.from(json), [JSON.parse(json), 1e300])
    for (const json of ['9007199254740993', '[-9007199254740993]', `${2n ** 60n}`, `["\\\\",${10n ** 21n}]`]) {
      assert.throws(() => rewrite(json), /value\[0\]\S* is a rounded integer/, json)
    }
    for (const json of [`${2 ** 53}`, `${2 ** 60}`, '"\\"9007199254740993"', '0.9007199254740993', '1e21'])
      rewrite(json)
    assert.throws(() => format.checkRewrite!(Buffer.from('9007199254740993'), 2 ** 53 + 1000), /rounded integer/)
  })

  it('still stores such a value, warns once about it, and limits the total number of warnings', t => {
    const warnings = warningsOf(t)
    const { encode, decode } = valueFormatOf('m', {}, 'map', LENIENT)
    assert.deepEqual([decode(encode([Number.NaN])), decode(encode([1, Number.NaN]))], [[null], [1, null]])
    assert.deepEqual(warnings(), ["In map 'm', value[0] is NaN: JSON stores it as null. Use null or a string."])
    for (let i = 0; i < 2 * INPUT_WARNINGS_MAX; i++) encode({ [String.fromCharCode(0x100 + i)]: Number.NaN })
    assert.equal(warnings().length, INPUT_WARNINGS_MAX)
    assert.match(warnings().at(-1)!, /Further warnings of this kind are suppressed/)
  })
})
