import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { testConfiguration } from '../../../../src/cli/corosync-test-config.js'
import { effectiveTable, failureLines, successLines } from '../../../../src/engine/config/index.js'
import { configured, fakeHost, loadText } from '../../../support/engine/config-host.js'
import { unless } from '../../../support/requirements.js'

const GOOD = `totem {
  version: 2
  transport: udpu
  cluster_name: demo
  token: 1000
}
nodelist {
  node {
    ring0_addr: 127.0.0.1
    name: alpha
  }
  node {
    ring0_addr: 203.0.113.2
    name: beta
  }
}
mystuff {
  answer: 42
}
`

function failure(text: string): string {
  const result = loadText(text)
  assert.ok(!result.ok)
  return failureLines(result)
    .map(({ level, text: line }) => (level === undefined ? line : `<${level}> ${line}`))
    .join('\n')
}

describe('the corosync -t report for an invalid file', () => {
  it('starts with the message of the C parser, and adds the column and a correction', () => {
    assert.equal(
      failure(GOOD.replace('1000', '1s')),
      'parser error: corosync.conf:5:10: Value of key "totem.token" is expected to be integer in range (0..4294967295), but "1s" was given\n' +
        '    help: use a whole number from 0 to 4294967295, without a unit; the default is 3000',
    )
  })

  it("shows the C daemon's log line, then the location, then the help text", () => {
    assert.equal(
      failure(GOOD.replace('1000', '125')),
      '<error> parse error in config: Not appropriate token or token_retransmits_before_loss_const value set\n' +
        '    corosync.conf:5:10: totem.token\n' +
        '    help: token / (token_retransmits_before_loss_const + 0.2) must be at least 30 ms, but is 29 ms; raise token to 126 or more\n' +
        '<error> Corosync Cluster Engine exiting with status 8 at corosync.conf:5.',
    )
  })

  it('names the file that cannot be read', () => {
    const result = loadText('', fakeHost(), { path: '/etc/nothing.conf' })
    assert.ok(!result.ok)
    assert.equal(result.exitCode, 8)
    assert.equal(failureLines(result)[0]?.text, "Can't read file /etc/nothing.conf: No such file or directory")
  })

  it('is complete even when the file disables logging to the terminal', () => {
    assert.match(failure(`${GOOD.replace('1000', '125')}logging {\nto_stderr: no\n}\n`), /Not appropriate token/)
  })
})

describe('the corosync -t report for a valid file', () => {
  const said = (text: string) => successLines(configured(text)).map(({ level, text: line }) => `${level} ${line}`)

  it('ends with the message that the engine is exiting normally', () => {
    assert.deepEqual(said(GOOD), ['notice Corosync Cluster Engine exiting normally'])
  })

  it('is empty when the file disables logging to the terminal', () => {
    assert.deepEqual(said(`${GOOD}logging {\nto_stderr: no\n}\n`), [])
    assert.deepEqual(said(`${GOOD}logging {\nlogfile_priority: warning\n}\n`), [])
  })

  it('names misspelled keys', () => {
    const warned = (key: string) => said(GOOD.replace('token:', `${key}:`)).slice(0, -1)
    const line = (key: string, meant: string) => [
      `warning totem.${key} is not a known key and is ignored. Did you mean totem.${meant}?`,
    ]
    assert.deepEqual(warned('tokn'), line('tokn', 'token'))
    assert.deepEqual(warned('tokne'), line('tokne', 'token'))
    assert.deepEqual(warned('wrie'), line('wrie', 'wire'))
    assert.deepEqual(warned('jion'), line('jion', 'join'))
    assert.deepEqual(warned('token_retransmits_before_loss'), [])
    assert.deepEqual(warned('consenus'), line('consenus', 'consensus'))
    // Keys of other sections, and whatever other programs keep in the file.
    for (const key of ['rack', 'x', 'note']) assert.deepEqual(warned(key), [], key)
  })

  it('names problems that would prevent a start', () => {
    const wrong = `${GOOD}system {\npriority: high\n}\n`
    assert.match(said(wrong)[0] ?? '', /^error The daemon cannot start with this file: Priority value high/)
  })
})

describe('the table of effective configuration values', () => {
  const table = effectiveTable(configured(GOOD))
  const row = (key: string) => table.split('\n').find(line => line.trim().startsWith(`${key} `)) ?? ''

  it('shows whether each value is configured, a default or derived', () => {
    assert.match(row('totem.token'), /1000 ms +corosync\.conf:5$/)
    assert.match(row('totem.join'), /50 ms +default$/)
    assert.match(row('totem.consensus'), /1200 ms +derived: totem\.token 1000 x 1\.2$/)
    assert.match(row('own node id'), /2130706433 +derived: address 127\.0\.0\.1$/)
    assert.match(row('member 3405803778'), /203\.0\.113\.2 beta +corosync\.conf:1[34]$/)
    assert.match(row('link 0 own address'), /127\.0\.0\.1 +corosync\.conf:9$/)
  })

  it('shows the knet links and the packet security', () => {
    const text = GOOD.replace('transport: udpu', 'crypto_cipher: none\ncrypto_hash: sha256')
      .replace('name: alpha', 'nodeid: 1')
      .replace('name: beta', 'nodeid: 2')
    const knet = configured(text.replace('totem {', `totem {\nkey: ${'k'.repeat(127)}`))
    const shown = effectiveTable(knet)
    assert.match(shown, /security of packets +cipher none, hash sha256 +corosync\.conf:\d+\n/)
    assert.match(shown, /link 0 ping timeout +500 ms +derived: totem\.token 1000 \/ knet_pong_count 2\n/)
    assert.match(shown, /totem\.knet_mtu +measured +default\n/)
  })

  it('shows the source of values from legacy files and from the environment', () => {
    const member = (address: string) => `member {\nmemberaddr: ${address}\n}\n`
    const text = `totem {\nversion: 2\nsecauth: off\ntransport: udpu\ntoken: 0\ninterface {\nbindnetaddr: 127.0.0.0\n${member('127.0.0.1')}${member('203.0.113.2')}}\n}\n`
    const result = loadText(text, fakeHost(), { environment: { STATE_DIRECTORY: '/state' } })
    assert.ok(result.ok)
    const old = effectiveTable(result.configuration)
    assert.match(old, /member 16777343 +127\.0\.0\.1 +corosync\.conf:9\n/)
    assert.match(old, /system\.state_dir +\/state +derived: environment STATE_DIRECTORY\n/)
    // A 0 in the file stands for the default.
    assert.match(old, /totem\.token +1000 ms +default\n/)
  })

  it('lists every effective key of the file, and hides the encryption key', () => {
    const text = GOOD.replace(
      'udpu',
      `knet\nkey: ${'secret'.repeat(30)}\ncrypto_hash: sha256\ninterface {\nknet_pong_count: 3\n}`,
    )
    const shown = effectiveTable(
      configured(
        `${text.replace('name: alpha', 'nodeid: 1').replace('name: beta', 'nodeid: 2')}system {\nstatus_listen: 127.0.0.1:9644\n}\nlogging {\nblackbox: off\n}\n`,
      ),
    )
    assert.match(shown, /system\.status_listen +127\.0\.0\.1:9644 +corosync\.conf:\d+\n/)
    assert.match(shown, /logging\.blackbox +off +corosync\.conf:\d+\n/)
    assert.match(shown, /totem\.interface\.0\.knet_pong_count +3 +corosync\.conf:\d+\n/)
    assert.match(shown, /totem\.key +\(not shown\) +corosync\.conf:4\n/)
    assert.doesNotMatch(shown, /secret/)
    assert.match(table, /system\.status_listen +\(nowhere\) +default\n/)
  })

  it('lists unknown keys', () => {
    assert.match(table, /without effect\):\n {2}mystuff\.answer = 42 {2}corosync\.conf:18\n$/)
    assert.doesNotMatch(table, /alpha = /)
  })
})

describe('corosync -t', () => {
  let folder = ''
  let back = ''
  before(() => {
    back = process.cwd()
    folder = mkdtempSync(join(tmpdir(), 'corosync-test-'))
  })
  after(() => {
    process.chdir(back)
    rmSync(folder, { recursive: true })
  })

  /** Exit status, standard output and standard error of a check of the text. */
  function check(text: string, verbose = false, environment: Record<string, string> = { STATE_DIRECTORY: folder }) {
    const path = join(folder, 'corosync.conf')
    writeFileSync(path, text)
    let stdout = ''
    let stderr = ''
    const status = testConfiguration({
      path,
      verbose,
      environment: { COROSYNC_TOTEM_AUTHKEY_FILE: join(folder, 'no-key'), ...environment },
      host: fakeHost(),
      now: new Date(2026, 0, 5, 7, 8, 9, 45).getTime(),
      stdout: chunk => {
        stdout += chunk
      },
      stderr: chunk => {
        stderr += chunk
      },
    })
    return { status, stdout, stderr }
  }

  it('refuses an amf.conf without a choice of fencing, and only warns under a hold', {
    skip: unless('binding'),
  }, () => {
    const file = join(folder, 'amf.conf')
    const run = (line: string, environment = {}) => {
      writeFileSync(file, `${line}\nservice = s {\nnodes = n1\ncomponent = c {\nrun = /bin/true\n}\n}\n`)
      const variables = { STATE_DIRECTORY: folder, COROSYNC_AMF_CONFIG_FILE: file, ...environment }
      const { status, stderr } = check(`${GOOD}\namf {\nmode: enabled\n}\n`, false, variables)
      return [status, /(\w+) +\[MAIN *\] .*n1 has no fencing/.exec(stderr)?.[1]]
    }
    assert.deepEqual(run(''), [8, 'error'])
    assert.deepEqual(run('', { COROSYNC_MAX_FEATURE_LEVEL: '8' }), [0, 'warning'])
    assert.deepEqual(run('fencing = none'), [0, undefined])
  })

  it('warns of a key file that is not used', () => {
    const key = join(folder, 'authkey')
    writeFileSync(key, 'x')
    const { status, stderr } = check(GOOD, false, { STATE_DIRECTORY: folder, COROSYNC_TOTEM_AUTHKEY_FILE: key })
    assert.equal(status, 0)
    assert.ok(stderr.includes(`The key file ${key} exists but is not used`), stderr)
  })

  it('shows only the applicable quorum keys for a configuration that uses the 1.4 protocol', () => {
    const totem = 'totem {\nversion: 2\nsecauth: off\ninterface {\nbindnetaddr: 127.0.0.1\nmcastaddr: 239.5.0.1\n}\n}\n'
    const quorum = 'quorum {\nprovider: corosync_votequorum\nexpected_votes: 2\ntwo_node: 1\nlast_man_standing: 1\n}\n'
    const { stdout } = check(totem + quorum, true)
    assert.match(stdout, /quorum\.wait_for_all +0 +default/)
    assert.match(stdout, /quorum\.last_man_standing +1 .*no effect: needs totem\.wire 2\.4 or 3/)
    assert.equal(stdout.match(/last_man_standing|auto_tie_breaker/g)?.length, 1)
  })

  it('prints its messages in the configured log format', { skip: unless('binding') }, () => {
    assert.deepEqual(check(GOOD), {
      status: 0,
      stdout: '',
      stderr: 'Jan 05 07:08:09.045 notice  [MAIN  ] Corosync Cluster Engine exiting normally\n',
    })
    const off = check(`${GOOD}logging {\ntimestamp: off\n}\n`)
    assert.equal(off.stderr, 'notice  [MAIN  ] Corosync Cluster Engine exiting normally\n')
  })

  it('prints the table of effective values with -v', () => {
    assert.match(check(GOOD, true).stdout, /totem\.token_retransmit +238 ms +derived/)
  })

  describe('with -v shows the quorum vote calculation', () => {
    /** The rows about votes, by their keys. */
    const votes = (...lines: string[]) => {
      const { stdout } = check(`${GOOD}quorum {\n${lines.join('\n')}\n}\n`, true)
      const rows = [...stdout.matchAll(/^ {2}quorum\.(\S+) +(.*?) {2,}(.*)$/gm)]
      return Object.fromEntries(rows.map(([, key, value, origin]) => [key, `${value}, ${origin}`]))
    }
    const PROVIDER = 'provider: corosync_votequorum'

    it('based on the nodelist and the quorum settings', () => {
      const shown = votes(PROVIDER, 'two_node: 1', 'last_man_standing: 1')
      assert.equal(shown.expected_votes, '2, derived: votes of the nodelist')
      assert.equal(shown.two_node, '1, corosync.conf:22')
      assert.equal(shown.wait_for_all, '1, derived: quorum.two_node')
      assert.equal(shown.last_man_standing, '1, corosync.conf:23')
      assert.equal(shown.auto_tie_breaker, '0, default')
      assert.equal(votes(PROVIDER, 'expected_votes: 5').expected_votes, '5, corosync.conf:22')
    })

    it('even when quorum settings conflict', () => {
      const shown = votes(PROVIDER, 'two_node: 1', 'auto_tie_breaker: 1')
      assert.equal(shown.two_node, '0, derived: quorum.auto_tie_breaker')
      const refused = votes(PROVIDER, 'two_node: 1', 'device {', 'model: net', '}')
      assert.match(refused.votes ?? '', /^none, derived: configuration error: two_node and quorum device/)
    })

    it('only if votequorum is in use', () => {
      assert.deepEqual(votes('two_node: 1'), {
        provider: '(none, votes are not counted), default',
        two_node: '1, corosync.conf:21, no effect: needs quorum.provider corosync_votequorum',
      })
    })
  })

  it('exits with the status code of the configuration error', () => {
    assert.equal(check(GOOD.replace('1000', 'x')).status, 8)
    assert.equal(check(`${GOOD}logging {\ndebug: x\n}\n`).status, 7)
    const lost = check(GOOD, false, { STATE_DIRECTORY: join(folder, 'missing') })
    assert.equal(lost.status, 16)
    assert.match(lost.stderr, /Cannot chdir to state directory .*missing\. No such file or directory/)
  })

  it("prints the reason and exits with the daemon's failure status if the daemon would not start, whatever the logging settings", {
    skip: unless('binding'),
  }, () => {
    const quiet = 'logging {\nto_stderr: no\n}\n'
    const cases: readonly (readonly [text: string, status: number, said: RegExp])[] = [
      [`${GOOD}system {\npriority: high\n}\n`, 8, /help: use a number from -20 to 19/],
      [`${GOOD}quorum {\nprovider: testquorum\n}\n`, 20, /help: use one of: corosync_votequorum, corosync_ykd/],
    ]
    for (const [text, status, said] of cases) {
      const result = check(text + quiet)
      assert.equal(result.status, status, result.stderr)
      assert.match(result.stderr, said)
    }
    assert.deepEqual(check(GOOD + quiet), { status: 0, stdout: '', stderr: '' })
    assert.match(check(GOOD.replace('token:', 'tokn:') + quiet).stderr, /Did you mean totem\.token/)
  })

  describe('prints the startup messages of votequorum', () => {
    const votes = (...lines: string[]) =>
      check(`${GOOD}quorum {\nprovider: corosync_votequorum\n${lines.join('\n')}\n}\n`)
    const DEVICE = ['device {', 'model: net', '}']

    it('together with a working correction if votequorum would not start', () => {
      const cases: readonly (readonly [wrong: string[], key: string, corrected: string[]])[] = [
        [['two_node: 1', ...DEVICE], 'quorum.two_node', DEVICE],
        [['last_man_standing: 1', ...DEVICE], 'quorum.last_man_standing', DEVICE],
        [['auto_tie_breaker: 1', ...DEVICE], 'quorum.auto_tie_breaker', DEVICE],
        [['allow_downscale: 1', ...DEVICE], 'quorum.allow_downscale', DEVICE],
        [
          ['expected_votes: 3', ...DEVICE],
          'quorum.device.model',
          ['expected_votes: 3', 'device {', 'model: net', 'votes: 1', '}'],
        ],
        [['expected_votes: 3', 'device {', 'model: net', 'votes: 2', '}'], 'quorum.device.votes', DEVICE],
      ]
      for (const [wrong, key, corrected] of cases) {
        const { status, stderr } = votes(...wrong)
        assert.equal(status, 20, stderr)
        assert.match(stderr, new RegExp(`corosync\\.conf:\\d+:\\d+: ${key}\n {4}help: `))
        assert.equal(votes(...corrected).status, 0)
      }
    })

    it('if an invalid value disables the tie-breaker', { skip: unless('binding') }, () => {
      for (const word of ['Lowest', 'first', '0x1']) {
        const { status, stderr } = votes('auto_tie_breaker: 1', `auto_tie_breaker_node: ${word}`)
        assert.equal(status, 0)
        assert.match(stderr, /warning .*'lowest', 'highest' or a space-separated list of node IDs/, word)
      }
      assert.doesNotMatch(votes('auto_tie_breaker: 1', 'auto_tie_breaker_node: highest').stderr, /warning/)
    })
  })

  it('creates the configured log file', () => {
    const log = join(folder, 'new.log')
    assert.equal(check(`${GOOD}logging {\nlogfile: ${log}\n}\n`).status, 0)
    rmSync(log)
  })
})
