import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { REPORT_LENGTH_MAX } from '../../../../src/base/wire/survey.js'
import { NodeReporter } from '../../../../src/runtime/executive/node-reporter.js'
import { executiveSetup, liveMap } from '../../../../src/runtime/executive/setup.js'
import type { LogFilter } from '../../../../src/runtime/log/filter.js'
import { parseMemberReport } from '../../../../src/runtime/observe/member-report.js'
import { configured, fakeHost } from '../../../support/engine/config-host.js'

interface File {
  readonly totem?: string
  readonly quorum?: string
  readonly more?: string
  /** Further lines of each node. */
  readonly node?: string
  readonly nodes?: readonly number[]
  readonly links?: number
}

const host = fakeHost({ interfaces: ['10.0.0.1/16', '10.1.0.1/16'] })

function load({ totem = '', quorum = '', more = '', node = '', nodes = [1, 2, 3], links = 1 }: File) {
  const addresses = (id: number) =>
    Array.from({ length: links }, (_, link) => `ring${link}_addr: 10.${link}.${id >> 8}.${id & 255}\n`).join('')
  const list = nodes.map(id => `node {\nnodeid: ${id}\nname: n${id}\n${node}\n${addresses(id)}}\n`).join('')
  const rest = `quorum {\nprovider: corosync_votequorum\n${quorum}\n}\nnodelist {\n${list}}\n${more}\n`
  return configured(`totem {\nversion: 2\ncluster_name: test\n${totem}\n}\n${rest}`, host)
}

function daemon(start: File) {
  const setup = executiveSetup(load(start), undefined as unknown as LogFilter['state'], {
    stateDir: undefined,
    ipc: { transport: 'shm', prefix: '' },
  })
  const map = liveMap(setup.map)
  const reporter = new NodeReporter({ setup, map, members: () => [], links: {}, inspectionWanted: () => {} })
  const text = (file = start) => {
    const { given, crypto } = load(file)
    let report = ''
    reporter.inspect(() => {
      report = reporter.report()
    })
    reporter.inspected({ file: { given, key: crypto?.key }, problems: [] })
    return report
  }
  const reload = (file: File) => {
    const { given, crypto } = load(file)
    const entries = given.map(([key, value]) => ({ key, value }))
    reporter.reloaded({ kind: 'valid', file: entries, derived: [], nodes: [], ...(crypto && { crypto }) })
  }
  return { map, reporter, text, reload, report: (file = start) => parseMemberReport(text(file))! }
}

describe("a node's report", () => {
  it('has equal settings despite another order, spelled-out defaults and local keys', () => {
    const local = {
      nodes: [3, 1, 2],
      totem:
        'token: 3000\ncrypto_model: openssl\ninterface {\nlinknumber: 0\nmcastport: 5405\nbindnetaddr: 10.0.0.0\n}',
      quorum: 'two_node: 0',
      more: 'logging {\ndebug: on\n}\nsystem {\nsched_rr: no\n}',
    }
    assert.deepEqual(daemon(local).report().settings, daemon({}).report().settings)
  })

  it('has other settings for another timer, node, address or quorum option', () => {
    const others = [
      { totem: 'token: 3001' },
      { nodes: [1, 2] },
      { links: 2 },
      { quorum: 'wait_for_all: 0' },
      { node: 'quorum_votes: 2' },
      {},
    ]
    assert.equal(new Set(others.map(file => JSON.stringify(daemon(file).report().settings))).size, others.length)
  })

  it('shows a changed file until the reload', () => {
    const [node, file] = [daemon({}), { totem: 'token: 5000' }]
    const changes = [{ name: 'totem.token', inFile: '5000' }]
    assert.deepEqual(node.report(file).file, { state: 'differs', changes, count: 1, needsRestart: false })
    node.reload(file)
    assert.deepEqual([node.report(file).file, node.report(file).settings!['totem.token']], [{ state: 'same' }, '5000'])
  })

  it('keeps showing a change that only a restart applies', () => {
    const [node, file] = [daemon({}), { quorum: 'last_man_standing: 1' }]
    node.reload(file)
    const { file: state, settings } = node.report(file)
    assert.ok(state.state === 'differs' && state.needsRestart)
    assert.equal(settings!['quorum.last_man_standing'], undefined)
  })

  it('takes the settings of a link that a reload has added', () => {
    const [node, file] = [daemon({}), { links: 2, totem: 'interface {\nlinknumber: 1\nmcastport: 6000\n}' }]
    node.reload(file)
    assert.deepEqual(node.report(file), daemon(file).report())
  })

  it("counts a client's write to the map as in use", () => {
    const node = daemon({})
    node.map.set('totem.token', { type: 'u32', value: 9000 })
    assert.deepEqual(node.report().file, {
      state: 'differs',
      changes: [{ name: 'totem.token', inUse: '9000' }],
      count: 1,
      needsRestart: false,
    })
  })

  it('notices a new key or command, and contains neither', () => {
    const withSecret = (secret: string) => ({
      totem: `secauth: on\nkey: ${secret.repeat(60)}\nkye: ${secret}`,
      nodes: [1, 2],
      node: `password: ${secret}`,
      quorum: `device {\nmodel: net\nvotes: 1\nheuristics {\nexec_a: login ${secret}\n}\n}`,
    })
    const text = daemon(withSecret('first')).text(withSecret('other'))
    assert.match(text, /the encryption key.*password.*exec_a/)
    assert.doesNotMatch(text, /first|other/)
  })

  it('does not call the file unchanged if the inspection is late', () => {
    const { reporter } = daemon({})
    reporter.inspect(() => {})
    const { file, problems } = parseMemberReport(reporter.report())!
    assert.deepEqual([file, problems], [{ state: 'unknown' }, undefined])
  })

  it('has room for the settings of the largest ring', () => {
    const text = daemon({ nodes: Array.from({ length: 384 }, (_, i) => i + 1), totem: 'transport: udpu' }).text()
    assert.ok(text.length <= REPORT_LENGTH_MAX && parseMemberReport(text)!.settings !== undefined)
  })

  it('is not taken from text of another shape', () => {
    const valid = JSON.parse(daemon({}).text())
    const wrong = [
      { links: 1 },
      { file: null },
      { settings: { a: {} } },
      { problems: 'text' },
      { file: { state: 'differs' } },
    ]
    for (const fields of wrong) assert.equal(parseMemberReport(JSON.stringify({ ...valid, ...fields })), undefined)
    for (const text of ['', 'null', '{}']) assert.equal(parseMemberReport(text), undefined)
  })
})
