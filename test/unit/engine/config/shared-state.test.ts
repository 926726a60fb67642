// Which services follow the cluster's quorum with each kind of file, and what `corosync -t` says about it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { successLines } from '../../../../src/engine/config/index.js'
import {
  commitRule,
  hasPrimaryComponent,
  memberListEntries,
  sharedStateSetup,
} from '../../../../src/engine/config/shared-state.js'
import { configured, fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

const VOTES = 'provider: corosync_votequorum\n'
const TWO_NODE = `${VOTES}two_node: 1\n`
const DEVICE = `${VOTES}device {\nmodel: net\n}\n`
const FOLLOW = 'shared_state: follow\n'
const QUIET = 'logging {\nto_stderr: no\n}\n'

const each = (count: number, text: (id: number) => string) =>
  Array.from({ length: count }, (_, i) => text(i + 1)).join('')

function nodelist(count: number, quorum = ''): string {
  const nodes = each(count, id => `node {\nring0_addr: 127.0.0.${id}\nnodeid: ${id}\n}\n`)
  return `totem {\nversion: 2\ntransport: udpu\n}\nnodelist {\n${nodes}}\nquorum {\n${quorum}}\n${QUIET}`
}

/** Without members it is a multicast file. */
function oldFile(members: number, quorum = ''): string {
  const list = each(members, id => `member {\nmemberaddr: 127.0.0.${id}\n}\n`) || 'mcastaddr: 226.94.1.1\n'
  const totem = `version: 2\nwire: 1.4\nsecauth: off\ntransport: ${members > 0 ? 'udpu' : 'udp'}\n`
  return `totem {\n${totem}interface {\nbindnetaddr: 127.0.0.1\n${list}}\n}\nquorum {\n${quorum}}\n${QUIET}`
}

const splitting = (text: string) => text.replace('version: 2\n', '$&vsftype: none\n')

describe('the choice between majority and cluster quorum as the commit rule of each replicated service', () => {
  // biome-ignore format: a table
  const CASES: readonly (readonly [string, string, string])[] = [
    // The rules are for maps, SA Forum data, SA Forum locks and the availability manager.
    ['three nodes with votequorum', nodelist(3, VOTES), 'majority majority majority majority'],
    ['two nodes without a quorum provider', nodelist(2), 'majority majority majority quorum'],
    ['two nodes and a quorum device', nodelist(2, DEVICE), 'majority quorum majority quorum'],
    ['two nodes that are both needed for quorum', nodelist(2, VOTES), 'majority quorum majority majority'],
    ['three nodes and a quorum device', nodelist(3, DEVICE), 'majority majority majority quorum'],
    ['two nodes with two_node set', nodelist(2, TWO_NODE), 'majority majority majority quorum'],
    ['two_node with "vsftype: none"', splitting(nodelist(2, TWO_NODE)), 'majority quorum majority quorum'],
    ['two nodes with a tie-breaker', nodelist(2, `${VOTES}auto_tie_breaker: 1\n`), 'majority quorum majority quorum'],
    ['two nodes with the provider YKD', nodelist(2, 'provider: corosync_ykd\n'), 'majority majority majority quorum'],
    ['two nodes that expect one vote', nodelist(2, `${VOTES}expected_votes: 1\n`), 'majority majority majority quorum'],
    ['two_node with "shared_state: follow"', nodelist(2, TWO_NODE + FOLLOW), 'quorum quorum quorum quorum'],
    ['two_node with "shared_state: majority"', nodelist(2, `${TWO_NODE}shared_state: majority\n`), 'majority majority majority majority'],
    ['a 1.x file with three members', oldFile(3), 'majority majority majority majority'],
    ['a 1.x file with two members', oldFile(2), 'majority majority majority quorum'],
    ['a 1.x file with one member', oldFile(1), 'majority quorum quorum majority'],
    ['two members with "vsftype: none"', splitting(oldFile(2)), 'majority quorum quorum quorum'],
    ['two members that are both needed for quorum', oldFile(2, `${VOTES}expected_votes: 2\n`), 'majority quorum quorum majority'],
    ['two members with two_node and a tie-breaker, which 1.4 lacks', oldFile(2, `${TWO_NODE}auto_tie_breaker: 1\n`), 'majority majority majority quorum'],
    ['a 1.x multicast file', oldFile(0), 'refused primary primary quorum'],
    ['a 1.x multicast file with "vsftype: ykd"', oldFile(0).replace('version: 2\n', '$&vsftype: ykd\n'), 'refused primary primary primary'],
    ['a 1.x multicast file with "vsftype: none"', splitting(oldFile(0)), 'refused quorum quorum quorum'],
    ['multicast with three expected votes', oldFile(0, `${VOTES}expected_votes: 3\n`), 'refused quorum quorum quorum'],
    ['multicast with one expected vote', oldFile(0, `${VOTES}expected_votes: 1\n`), 'refused refused refused quorum'],
    ['multicast with two_node', oldFile(0, `${TWO_NODE}expected_votes: 2\n`), 'refused refused refused quorum'],
    ['multicast with two_node and "vsftype: none"', splitting(oldFile(0, TWO_NODE)), 'refused quorum quorum quorum'],
    ['a 1.x multicast file with "shared_state: follow"', oldFile(0, FOLLOW), 'quorum quorum quorum quorum'],
  ]
  for (const [name, text, rules] of CASES) {
    it(`is correct for ${name}`, () => {
      const setup = sharedStateSetup(configured(text))
      const kinds = ['coordination', 'sa data', 'sa locks', 'availability'] as const
      const ruleOf = (kind: (typeof kinds)[number]) =>
        commitRule(setup, kind) === 'quorum' && hasPrimaryComponent(setup, kind) ? 'primary' : commitRule(setup, kind)
      assert.equal(kinds.map(kind => ruleOf(kind) ?? 'refused').join(' '), rules)
    })
  }

  it('depends on the wire in use, which the state directory can select', () => {
    const text = oldFile(0, `${VOTES}expected_votes: 5\nlast_man_standing: 1\n`).replace('wire: 1.4', 'nodeid: 7')
    const outcomes = [[], ['ringid_7']].map(files => {
      const result = loadText(text, fakeHost(), { list: path => (path.endsWith('.d') ? [] : files) })
      assert.ok(result.ok)
      return [result.configuration.wire, commitRule(sharedStateSetup(result.configuration), 'sa locks')]
    })
    assert.deepEqual(outcomes, [
      ['1.4', 'quorum'],
      ['3', undefined],
    ])
  })
})

describe('the corosync -t check of quorum.shared_state', () => {
  const said = (text: string) =>
    successLines(configured(text))
      .map(line => `${line.level} ${line.text}`)
      .join('\n')

  it('gives no advice where the setting would not help', () => {
    for (const text of [nodelist(1, VOTES), nodelist(2), nodelist(3, VOTES), oldFile(3)]) assert.equal(said(text), '')
    assert.doesNotMatch(said(nodelist(2, VOTES)), /shared_state/)
  })

  it('suggests the value "follow" in a notice, not a warning, as long as the key is unset', () => {
    for (const text of [nodelist(2, DEVICE), nodelist(2, TWO_NODE), oldFile(0), oldFile(2)]) {
      assert.match(said(text), /^notice .*"shared_state: follow" in the quorum section/m)
      assert.doesNotMatch(said(text), /^warning/m)
    }
    assert.equal(said(nodelist(2, `${TWO_NODE}shared_state: majority\n`)), '')
  })

  it('explains, for each quorum setup, what can be lost in a partition with the value "follow"', () => {
    assert.match(
      said(nodelist(2, DEVICE + FOLLOW)),
      /^notice Locks, .* Only one side of a partition is quorate\. [^\n]*$/,
    )
    const causes = {
      [TWO_NODE]: 'With two_node',
      'provider: corosync_ykd\n': 'With YKD',
      '': 'Without a quorum provider',
    }
    for (const [quorum, cause] of Object.entries(causes)) {
      assert.match(said(nodelist(2, quorum + FOLLOW)), new RegExp(`${cause}, both sides .* same lock, .* discarded`))
    }
  })

  it('says that a lone node of two waits, and names the remedies', () => {
    for (const text of [nodelist(2, TWO_NODE), oldFile(2), oldFile(0)]) {
      assert.match(
        said(text),
        /A lone node of two waits.* a third node, .* quorum device .*"vsftype: none".* then restart/,
      )
      assert.doesNotMatch(said(splitting(text)), /lone node/)
    }
    assert.doesNotMatch(said(nodelist(2, DEVICE)), /lone node/)
  })

  it('names a nodelist if the provider of a multicast file can split', () => {
    assert.match(said(oldFile(0, TWO_NODE)), /messages and locks are refused: they need a nodelist .* With two_node/)
  })

  it('rejects a misspelt value, and rejects "majority" if the file lists no nodes', () => {
    assert.match(firstProblem(nodelist(2, 'shared_state: folow\n')).help, /use one of: auto, majority, follow/)
    assert.match(firstProblem(oldFile(0, 'shared_state: majority\n')).message, /needs a list of the nodes/)
  })

  it('warns of a misspelt or misplaced key', () => {
    assert.match(said(nodelist(3, 'shared_stat: follow\n')), /^warning .* Did you mean quorum\.shared_state\?/)
    assert.match(said(nodelist(3).replace('version: 2\n', `$&${FOLLOW}`)), /^warning .* belongs in the quorum or/)
  })

  it('warns that the availability manager cannot fail over without fencing if there is no node list', () => {
    assert.match(
      said(`${oldFile(0)}amf {\nmode: enabled\n}\n`),
      /^warning amf\.mode .* both sides of a partition can be quorate, so no node takes over/m,
    )
  })
})

describe('the member list in the configuration map', () => {
  const entries = (text: string) =>
    memberListEntries(configured(text, fakeHost({ names: { beta: ['127.0.0.2'] } }))).map(([, { value }]) => value)

  it('has resolved addresses, and only those node ids that can be derived from the file', () => {
    const text = oldFile(2).replace('127.0.0.2', 'beta')
    assert.deepEqual(entries(text), ['127.0.0.1', 0x0100007f, '127.0.0.2', 0x0200007f])
    assert.deepEqual(entries(text.replace('version: 2\n', '$&nodeid: 7\n')), ['127.0.0.1', 7, '127.0.0.2'])
  })
})
