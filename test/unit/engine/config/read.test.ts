import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createReadState, readIdFile, readMainFile } from '../../../../src/engine/config/read.js'
import { mapLine } from '../../../support/tools/map-line.js'

const ids = {
  userId: (name: string) => (name === 'root' ? 0 : undefined),
  groupId: (name: string) => (name === 'haclient' ? 189 : undefined),
}

function read(text: string) {
  const state = createReadState()
  readMainFile(state, 'c.conf', Buffer.from(text), ids)
  return state
}

/** The map of a text as lines, under a prefix. */
function lines(text: string, prefix = ''): string[] {
  const { map, problems } = read(text)
  assert.deepEqual(problems, [])
  return map.keys(prefix).map(key => mapLine(key, map.get(key)!))
}

/** Line, column and message of the first problem. */
function problem(text: string): string {
  const [first] = read(text).problems
  return first === undefined ? 'good' : `${first.line}:${first.column} ${first.message}`
}

describe('node sections in corosync.conf', () => {
  it('are stored in cmap under their position in the nodelist', () => {
    const text = 'nodelist {\nnode {\nnodeid: 7\n}\nnode {\nnodeid: 8\nrack: r1\n}\n}\n'
    assert.deepEqual(lines(text), [
      'nodelist.node.0.nodeid (u32) = 7',
      'nodelist.node.1.nodeid (u32) = 8',
      'nodelist.node.1.rack (str) = r1',
    ])
  })

  it('are overwritten from position 0 onwards by a second nodelist section', () => {
    const first = 'nodelist {\nnode {\nnodeid: 7\nname: a\n}\nnode {\nnodeid: 8\n}\n}\n'
    assert.deepEqual(lines(`${first}nodelist {\nnode {\nnodeid: 9\n}\n}\n`), [
      'nodelist.node.0.name (str) = a',
      'nodelist.node.0.nodeid (u32) = 9',
      'nodelist.node.1.nodeid (u32) = 8',
    ])
  })

  it('may contain subsections, and keys after a subsection still belong to the node', () => {
    const text = 'nodelist {\nnode {\nextra {\nkey: 1\n}\nnodeid: 7\n}\n}\n'
    assert.deepEqual(lines(text), ['nodelist.node.0.nodeid (u32) = 7', 'nodelist.node.extra.key (str) = 1'])
  })

  it('are identified by their position in error messages', () => {
    const text = 'nodelist {\nnode {\n}\nnode {\n  nodeid: x\n}\n}\n'
    assert.match(problem(text), /^5:11 Value of key "nodelist\.node\.1\.nodeid" is expected/)
  })
})

describe('interface sections in corosync.conf', () => {
  it('are stored under their link number, wherever linknumber appears in the section', () => {
    const text = 'totem {\ninterface {\nmcastport: 1\nlinknumber: 3\nttl: 2\n}\n}\n'
    assert.deepEqual(lines(text), ['totem.interface.3.mcastport (u16) = 1', 'totem.interface.3.ttl (u8) = 2'])
  })

  it('are merged if they describe the same link, and the later value wins', () => {
    const text = 'totem {\ninterface {\nmcastport: 1\nttl: 2\n}\ninterface {\nmcastport: 5\n}\n}\n'
    assert.deepEqual(lines(text), ['totem.interface.0.mcastport (u16) = 5', 'totem.interface.0.ttl (u8) = 2'])
  })

  it('use the legacy ringnumber as the link number, unless linknumber is set', () => {
    const text =
      'totem {\ninterface {\nringnumber: 1\nbindnetaddr: 10.0.0.0\nttl: 2\n}\ninterface {\nringnumber: 1\nlinknumber: 2\nttl: 3\n}\n}\n'
    assert.deepEqual(lines(text, 'totem.interface.'), [
      'totem.interface.1.bindnetaddr (str) = 10.0.0.0',
      'totem.interface.1.ttl (u8) = 2',
      'totem.interface.2.ttl (u8) = 3',
      'totem.interface.ringnumber (str) = 1',
    ])
    const bad = read('totem {\ninterface {\nringnumber: one\nttl: 2\n}\n}\n')
    assert.match(bad.warnings[0]?.message ?? '', /ringnumber "one" is not a number/)
    assert.ok(bad.map.has('totem.interface.0.ttl'))
  })

  it('ignore ringnumber and configure link 0 if there is a nodelist, as in corosync 3', () => {
    const text =
      'totem {\ninterface {\nringnumber: 1\nmcastport: 5060\n}\n}\nnodelist {\nnode {\nring1_addr: 10.0.0.1\n}\n}\n'
    const { map, warnings } = read(text)
    assert.ok(map.has('totem.interface.0.mcastport'))
    assert.match(warnings[0]?.message ?? '', /^ringnumber 1 is ignored/)
  })

  it('have their unknown keys stored under a cmap path that has no link number', () => {
    assert.deepEqual(lines('totem {\ninterface {\nfoo: 1\n}\n}\n'), ['totem.interface.foo (str) = 1'])
  })

  it('number their members in reverse file order', () => {
    const member = (address: string) => `member {\nmemberaddr: ${address}\n}\n`
    const text = `totem {\ninterface {\n${member('10.0.0.1')}${member('10.0.0.2')}${member('10.0.0.3')}}\n}\n`
    assert.deepEqual(lines(text), [
      'totem.interface.0.member.0 (str) = 10.0.0.3',
      'totem.interface.0.member.1 (str) = 10.0.0.2',
      'totem.interface.0.member.2 (str) = 10.0.0.1',
    ])
  })

  it('allow only memberaddr in a member section', () => {
    assert.equal(
      problem('totem {\ninterface {\nmember {\nttl: 1\n}\n}\n}\n'),
      '4:1 Only memberaddr is allowed in member section',
    )
    assert.equal(
      problem('totem {\ninterface {\nmember {\nx {\n}\n}\n}\n}\n'),
      '4:1 Only memberaddr is allowed in member section',
    )
  })
})

describe('logging subsections in corosync.conf', () => {
  it('are stored under the name of their subsystem', () => {
    assert.deepEqual(lines('logging {\nlogger_subsys {\ndebug: on\nsubsys: TOTEM\n}\n}\n'), [
      'logging.logger_subsys.TOTEM.debug (str) = on',
      'logging.logger_subsys.TOTEM.subsys (str) = TOTEM',
    ])
  })

  it('are stored under the name of their logging_daemon, or as global settings if that is corosync', () => {
    const daemon = (text: string) => lines(`logging {\nlogging_daemon {\n${text}}\n}\n`)
    assert.deepEqual(daemon('name: qnetd\ndebug: on\n'), [
      'logging.logging_daemon.qnetd.debug (str) = on',
      'logging.logging_daemon.qnetd.name (str) = qnetd',
    ])
    assert.deepEqual(daemon('name: qdevice\nsubsys: X\ndebug: on\n'), [
      'logging.logging_daemon.qdevice.X.debug (str) = on',
      'logging.logging_daemon.qdevice.X.name (str) = qdevice',
      'logging.logging_daemon.qdevice.X.subsys (str) = X',
    ])
    assert.deepEqual(daemon('name: corosync\ndebug: on\n'), ['logging.debug (str) = on'])
    assert.deepEqual(daemon('name: corosync\nsubsys: CPG\ndebug: on\n'), [
      'logging.logger_subsys.CPG.debug (str) = on',
      'logging.logger_subsys.CPG.subsys (str) = CPG',
    ])
  })

  it('are rejected at their closing brace if the subsys or name key is missing', () => {
    assert.equal(problem('logging {\nlogger_subsys {\n}\n}\n'), '3:1 No subsys key in logger_subsys directive')
    assert.equal(
      problem('logging {\nlogging_daemon {\nsubsys: X\n}\n}\n'),
      '4:1 No name key in logging_daemon directive',
    )
  })
})

describe('uidgid sections in corosync.conf', () => {
  it('accumulate users and groups, given by name or by number', () => {
    assert.deepEqual(lines('uidgid {\nuid: root\ngid: haclient\n}\nuidgid {\nuid: +12\nuid: 4294967294\n}\n'), [
      'uidgid.config.gid.189 (u8) = 1',
      'uidgid.config.uid.0 (u8) = 1',
      'uidgid.config.uid.12 (u8) = 1',
      'uidgid.config.uid.4294967294 (u8) = 1',
    ])
  })

  it('are rejected if a user or group does not exist', () => {
    for (const name of ['nobody1', '-1', '', '4294967295', '4294967296']) {
      assert.equal(
        problem(`uidgid {\nuid:${name}\n}\n`).replace(/^2:\d+ /, ''),
        `The '${name}' user is not found in /etc/passwd, please read the documentation.`,
      )
    }
    assert.match(problem('uidgid {\ngid: x\n}\n'), /^2:6 The 'x' group is not found in \/etc\/group/)
  })

  it('allow only uid and gid keys, and are the only sections allowed in uidgid.d', () => {
    assert.equal(problem('uidgid {\nfoo: 1\n}\n'), '2:1 uidgid: Only uid and gid are allowed items')
    const inDirectory = (text: string) => {
      const state = createReadState()
      readIdFile(state, 'uidgid.d/x', Buffer.from(text), ids)
      return [state.problems[0]?.file, state.problems[0]?.message, state.map.keys().join()]
    }
    assert.deepEqual(inDirectory('uidgid {\nuid: 3\n}\n'), [undefined, undefined, 'uidgid.config.uid.3'])
    assert.deepEqual(inDirectory('totem {\n}\n').slice(0, 2), [
      'uidgid.d/x',
      "uidgid: Can't add subsection different than uidgid",
    ])
    assert.equal(inDirectory('uid: 3\n')[1], 'uidgid: Only uid and gid are allowed items')
  })
})

describe('an ordinary key in corosync.conf', () => {
  it('is stored in cmap even if it is unknown, with its last value if it is repeated', () => {
    assert.deepEqual(lines('a {\nb {\nc: 1\nc: 2\n}\n}\ncompatibility: whitetank\nTOTEM {\nversion: x\n}\n'), [
      'TOTEM.version (str) = x',
      'a.b.c (str) = 2',
      'compatibility (str) = whitetank',
    ])
  })

  it('is rejected if its path is not a valid cmap key name', () => {
    assert.equal(
      problem('totem {\n  my option: 1\n}\n'),
      '2:3 Can\'t store key "totem.my option" into icmap, returned error is CS_ERR_NAME_TOO_LONG',
    )
    assert.match(problem('ab: 1\n'), /Can't store key "ab"/)
  })

  it('is recorded with its file, line and column', () => {
    const { origins } = read('totem {\n  token: 5\n  interface {\n    ttl: 3\n  }\n}\n')
    assert.deepEqual(origins.get('totem.token'), { file: 'c.conf', line: 2, column: 10 })
    assert.deepEqual(origins.get('totem.interface.0.ttl'), { file: 'c.conf', line: 4, column: 10 })
  })
})

describe('several errors in one corosync.conf', () => {
  it('are all reported, in file order', () => {
    const { problems } = read('totem {\ntoken: x\njoin: y\n}\nlogging {\nlogger_subsys {\n}\njunk\n')
    assert.deepEqual(
      problems.map(({ line }) => line),
      [2, 3, 7, 8],
    )
  })
})

describe('service sections in a legacy corosync.conf', () => {
  it('are all recorded, including those that name built-in services', () => {
    const { services } = read(
      'service {\nname: pacemaker\nver: 0\n}\nservice {\nver: 1\nname: corosync_cpg\n}\nservice {\n}\n',
    )
    assert.deepEqual(
      services.map(({ name, version, place }) => [name, version, place.line]),
      [
        ['pacemaker', 0, 2],
        ['corosync_cpg', 1, 7],
      ],
    )
  })
})
