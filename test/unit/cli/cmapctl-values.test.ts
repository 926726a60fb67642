// Floating-point values of the map, read and printed: the expected texts are those that corosync-cmapctl 3.1.7 wrote.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { keysJson, parseValue, valueText, valueWarning } from '../../../src/cli/cmapctl-values.js'

/** What is given to `-s KEY dbl`, and what `-q -g KEY` then prints; undefined where it is refused. */
const TEXTS: readonly (readonly [given: string, printed: string | undefined])[] = [
  // Ties go to the even digit.
  ['0.0078125', '0.007812'],
  ['0.0234375', '0.023438'],
  ['-0.0078125', '-0.007812'],
  ['123456789.0390625', '123456789.039062'],
  ['0.00000049', '0.000000'],
  ['-0', '-0.000000'],
  ['-0.0000001', '-0.000000'],
  ['-1e25', '-10000000000000000905969664.000000'],
  ['1e400', 'inf'],
  ['INF', 'inf'],
  ['-infinity', '-inf'],
  ['infx', 'inf'],
  ['infin', undefined],
  ['in', undefined],
  ['nan(abc)', 'nan'],
  ['na', undefined],
  ['0x10', '16.000000'],
  ['-0X1.8P1junk', '-3.000000'],
  ['0x.8', '0.500000'],
  ['0x1p+', '1.000000'],
  ['0x10e1', '4321.000000'],
  ['0x.', '0.000000'],
  ['0x', undefined],
  ['0xg', undefined],
  ['+.5e3', '500.000000'],
  ['5.', '5.000000'],
  ['1e+', '1.000000'],
  ['1e5.5', '100000.000000'],
  ['1,5', '1.000000'],
  [' \t5', '5.000000'],
  ['\u00a05', undefined],
  ['- 5', undefined],
  ['.', undefined],
  ['e5', undefined],
  ['', undefined],
]

describe('number parsing in corosync-cmapctl', () => {
  const warning = (type: string, text: string) => {
    const value = parseValue(type, text, () => new Uint8Array())
    assert.ok(!('problem' in value))
    return valueWarning('my.key', value, text)
  }

  it('warns with the stored value if only the start of the input is parsed', () => {
    for (const [type, text, value] of [
      ['u32', '0x1388', '0'],
      ['u32', '5s', '5'],
      ['i8', '-1.5', '-1'],
      ['u64', '1 000', '1'],
      ['flt', '1,5', '1.000000'],
      ['dbl', '2.5ms', '2.500000'],
    ] as const) {
      assert.match(
        warning(type, text) ?? '',
        new RegExp(`^Warning: my\\.key was set to ${value}, because only the start of "${text}"`),
      )
    }
  })

  it('does not warn about surrounding blanks, exponents or string values', () => {
    for (const [type, text] of [
      ['u32', '5000'],
      ['i64', ' -7 '],
      ['flt', '1.5'],
      ['dbl', '-1e3'],
      ['dbl', '0x1p4'],
      ['dbl', 'nan'],
      ['str', '5s'],
    ] as const) {
      assert.equal(warning(type, text), undefined, text)
    }
  })
})

describe('setting a boolean daemon option with corosync-cmapctl', () => {
  it('warns if the value is neither yes nor no', () => {
    const warning = (key: string, value: string) => valueWarning(key, { type: 'str', value }, value)
    const line = 'Warning: totem.block_unlisted_ips: "off" is ignored, because only yes and no are recognised.'
    assert.equal(warning('totem.block_unlisted_ips', 'off'), line)
    assert.equal(warning('totem.block_unlisted_ips', 'no'), undefined)
    assert.equal(warning('my.switch', 'off'), undefined)
  })
})

describe('floating-point values in corosync-cmapctl', () => {
  for (const [given, printed] of TEXTS) {
    it(`behave as in the C tool, where the input ${JSON.stringify(given)} is ${printed ? `printed as ${printed}` : 'rejected'}`, () => {
      const value = parseValue('dbl', given, () => new Uint8Array())
      if ('problem' in value)
        assert.deepEqual([printed, value.problem], [undefined, `${given} is not valid dbl type value`])
      else assert.equal(value.type === 'dbl' ? valueText(value) : value.type, printed)
    })
  }

  it('are printed as JSON strings if they are NaN or infinite', () => {
    const values = { half: 0.5, none: Number.NaN, least: Number.NEGATIVE_INFINITY }
    const entries = Object.entries(values).map(([key, value]) => [key, { type: 'flt', value }] as const)
    assert.deepEqual(JSON.parse(keysJson('x/1', entries)), {
      schema: 'x/1',
      keys: {
        half: { type: 'flt', value: 0.5 },
        none: { type: 'flt', value: 'nan' },
        least: { type: 'flt', value: '-inf' },
      },
    })
  })
})
