// Programs for those who come from corosync 1.x, and those that load a cluster: against what the C programs printed,
// and on a daemon of this machine's loopback, found by a prefix.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cfgtool } from '../../../src/cli/cfgtool.js'
import { cmapctl } from '../../../src/cli/cmapctl.js'
import { cpgbench } from '../../../src/cli/cpgbench.js'
import { cpgtool } from '../../../src/cli/cpgtool.js'
import { checkedMessage, checkMessage, cpgverify } from '../../../src/cli/cpgverify.js'
import { evsbench } from '../../../src/cli/evsbench.js'
import { roundLine } from '../../../src/cli/load-rounds.js'
import { objctl } from '../../../src/cli/objctl.js'
import { testcpg } from '../../../src/cli/testcpg.js'
import type { Tool } from '../../../src/cli/tool.js'
import { connect } from '../../../src/index.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { until } from '../../support/testbed/testbed.js'
import { runTool } from '../../support/tools/run-tool.js'
import { type Block, commandWords, loadToolTranscript } from '../../support/tools/tool-transcript.js'

const PROGRAMS: Readonly<Record<string, Tool>> = {
  'corosync-cfgtool': cfgtool,
  'corosync-objctl': objctl,
  cpgbench,
  cpgverify,
  evsbench,
}

function blocksOf(file: string): Block[] {
  return loadToolTranscript(file).filter(item => item.kind === 'block')
}

/** Where a daemon of these tests is; programs ask the environment. */
const prefix = `corosync-programs-${process.pid}-`
const given = process.env.COROSYNC_IPC_PREFIX
before(() => {
  process.env.COROSYNC_IPC_PREFIX = prefix
})
after(() => {
  if (given === undefined) delete process.env.COROSYNC_IPC_PREFIX
  else process.env.COROSYNC_IPC_PREFIX = given
})

describe('with no daemon running,', () => {
  const recorded = [...blocksOf('legacy-1.4-usage'), ...blocksOf('20-test-programs')]
  for (const command of ['corosync-objctl -h', 'corosync-objctl -a', 'cpgverify -i 5', 'cpgbench']) {
    it(`\`${command}\` has the output and exit status recorded from the C tool`, async () => {
      const { exit, stdout, stderr } = recorded.findLast(block => block.command.trim() === command)!
      const [name, ...args] = commandWords(command)
      assert.deepEqual(await runTool(PROGRAMS[name!]!, args), {
        exit,
        stdout,
        // The library's own lines are not the program's.
        stderr: stderr.replace(/^\[debug\].*\n/gm, ''),
      })
    })
  }

  it('testcpg reports that it cannot connect', async () => {
    const { exit, stderr } = await runTool(testcpg, ['x'])
    assert.equal(exit, '1')
    assert.match(stderr, /^cannot connect to .*\n$/)
  })

  it('cpgbench, cpgverify, evsbench and testcpg print their usage for -h and --help', async () => {
    for (const [name, program] of Object.entries({ cpgbench, cpgverify, evsbench, testcpg })) {
      for (const option of ['-h', '--help']) {
        const { exit, stdout } = await runTool(program, [option])
        assert.deepEqual([exit, stdout.split(' [')[0]], ['0', `usage: ${name}`])
      }
    }
  })

  it('the benchmark tools and objctl reject invalid durations, counts and options', async () => {
    assert.deepEqual(await runTool(cpgbench, ['-t', '0']), {
      exit: '1',
      stdout: '',
      stderr: "'0' is not a valid number of seconds\n",
    })
    assert.equal((await runTool(cpgverify, ['-i', 'x'])).stderr, "'x' is not a number of messages\n")
    assert.equal((await runTool(evsbench, ['-z'])).stderr, "evsbench: invalid option -- 'z'\n")
    assert.deepEqual(await runTool(objctl, ['-d']), {
      exit: '1',
      stdout: '',
      stderr: 'Expected an object path after options\n',
    })
  })
})

describe('the test messages of cpgverify', () => {
  const { stdout } = blocksOf('20-test-programs').find(block => block.command.startsWith('cpgverify'))!
  const messages = [...stdout.matchAll(/msg '(.* (\d+))'\nSIZE (\d+) HASH: 0x(\w+)/g)]

  it('have the same checksums as those of the C program', () => {
    assert.equal(messages.length, 4)
    for (const [, text, number, bytes, checksum] of messages) {
      const checked = checkMessage(checkedMessage(Number(number), Number(bytes)))
      assert.deepEqual(checked, { text, bytes: Number(bytes), checksum: Number.parseInt(checksum!, 16) })
    }
  })

  it('fail verification if a byte is changed or missing', () => {
    const message = checkedMessage(0, 100)
    for (const at of [0, 4, 8, 107]) {
      const changed = message.slice()
      changed[at]! ^= 1
      assert.equal(checkMessage(changed), undefined, `byte ${at}`)
    }
    assert.equal(checkMessage(message.subarray(0, 107)), undefined)
    assert.equal(checkMessage(message.subarray(0, 7)), undefined)
  })
})

describe('the result line of a cpgbench or evsbench round', () => {
  const rounds = [...blocksOf('20-test-programs'), ...blocksOf('legacy-1.4-evsbench')].flatMap(({ stdout }) => [
    ...stdout.matchAll(/^ *(\d+) (Writes|messages received) +(\d+) .* runtime +([\d.]+) TP.*$/gm),
  ])
  it('matches the output of the C programs', () => {
    assert.equal(rounds.length, 4)
    for (const [line, count, what, bytes, rate] of rounds) {
      assert.equal(roundLine(Number(count), what!, Number(bytes), Number(count) / Number(rate)), line)
    }
  })
})

describe('with a running daemon,', { skip: unless('binding') }, () => {
  let daemon: SingleDaemon
  let statusPort = 0

  before(async () => {
    statusPort = await freePort()
    const more = `system {\nstatus_listen: 127.0.0.1:${statusPort}\n}`
    daemon = await SingleDaemon.start(prefix, { more })
    await daemon.child.until(READY)
  })
  after(() => daemon?.end())

  for (const { command, exit, stdout, stderr } of blocksOf('legacy-1.4-objctl')) {
    if (command === 'corosync-objctl totem') continue
    it(`\`${command}\` has the output and exit status recorded from the C tool`, async () => {
      const [name, ...args] = commandWords(command)
      // An object without keys leaves no trace in a map.
      const lines = stdout.replace('mysect.sub\n', '')
      assert.deepEqual(await runTool(PROGRAMS[name!]!, args), { exit, stdout: lines, stderr })
    })
  }

  it('objctl prints objects in the layout of the configuration file, and checks the types of keys', async () => {
    const { stdout } = await runTool(objctl, ['totem'])
    const lines = stdout.split('\n')
    for (const line of ['totem.version=2', 'totem.interface.ringnumber=0', 'totem.interface.bindnetaddr=127.0.0.1']) {
      assert.ok(lines.includes(line), `${line} in\n${stdout}`)
    }
    await runTool(objctl, ['-w', 'totem.token=1500'])
    const token = await runTool(objctl, ['totem'])
    assert.match(token.stdout, /^totem\.token=1500$/m)
    assert.equal((await runTool(objctl, ['-w', 'totem.token=soon'])).stderr, 'soon is not valid u32 type value\n')
  })

  it('objctl prints JSON', async () => {
    const { stdout } = await runTool(objctl, ['--json', 'totem.interface'])
    const { schema, keys } = JSON.parse(stdout) as { schema: string; keys: Record<string, unknown> }
    assert.equal(schema, 'corosync-objctl/1')
    assert.deepEqual(keys['totem.interface.0.bindnetaddr'], { type: 'str', value: '127.0.0.1' })
  })

  it('objctl hides internal keys unless -a is given', async () => {
    const [some, all] = [await runTool(objctl, []), await runTool(objctl, ['-a'])]
    assert.doesNotMatch(some.stdout, /^internal_configuration/m)
    assert.match(all.stdout, /^internal_configuration\.service\.0\.name=/m)
  })

  it('objctl loads keys from a file', async () => {
    const file = join(daemon.folder, 'objects')
    writeFileSync(file, '# remark\n\nsect.a=1\n  sect.b.c=x=y\n')
    assert.equal((await runTool(objctl, ['-p', file])).exit, '0')
    assert.equal((await runTool(objctl, ['sect'])).stdout, 'sect.a=1\nsect.b.c=x=y\n')
    assert.equal((await runTool(objctl, ['-d', 'sect.a', 'sect.b'])).exit, '0')
    assert.equal((await runTool(objctl, ['sect'])).stdout, '')
  })

  it('cmapctl loads UTF-8 and UTF-16 files as editors save them, and warns about partly parsed numbers', async () => {
    const file = join(daemon.folder, 'keys')
    const text = 'saved.wait u32 5s\n# remark\nsaved.name str Köln\n'
    const shown = 'saved.name (str) = Köln\nsaved.wait (u32) = 5\n'
    const warning = /^Warning: saved\.wait was set to 5, because only the start of "5s" was parsed\. .*\n$/
    const saved = [text, `\ufeff${text}`, text.replaceAll('\n', '\r\n'), text.replaceAll(' ', '\u00a0')]
    for (const bytes of [...saved.map(each => Buffer.from(each)), Buffer.from(`\ufeff${text}`, 'utf16le')]) {
      writeFileSync(file, bytes)
      const { exit, stderr } = await runTool(cmapctl, ['-p', file])
      assert.equal(exit, '0')
      assert.match(stderr, warning)
      assert.equal((await runTool(cmapctl, ['saved.'])).stdout, shown)
      assert.equal((await runTool(cmapctl, ['-D', 'saved.'])).exit, '0')
    }
    writeFileSync(file, text, 'utf16le')
    const refused = await runTool(cmapctl, ['-p', file])
    assert.equal(refused.exit, '1')
    assert.match(refused.stderr, /keys: the file has NUL bytes/)
    assert.match((await runTool(cmapctl, ['-s', 'saved.wait', 'u32', '5s'])).stderr, warning)
    assert.equal((await runTool(cmapctl, ['-D', 'saved.'])).exit, '0')
  })

  it('objctl reports operations that fail', async () => {
    const says = async (...args: string[]) => (await runTool(objctl, args)).stderr
    assert.equal(await says('-w', 'novalue'), `Can't find parent object of "novalue"\n`)
    assert.equal(await says('-c', 'bad=name.x'), 'Incorrect object name "bad=name", "=" not allowed.\n')
    assert.equal(await says('-d', 'nosuch'), `Failed to find the key's parent object "nosuch". Error 11\n`)
    assert.match(await says('-w', 'runtime.config.totem.token=1'), /CS_ERR_ACCESS/)
  })

  it('objctl shows no legacy ring counters unless the node uses a legacy protocol', async () => {
    assert.equal((await runTool(objctl, ['runtime.totem.pg'])).stdout, '')
  })

  it('cpgtool distinguishes group names that are not valid UTF-8', async () => {
    const cluster = await connect()
    // The bytes fe and ff.
    for (const name of ['\udcfe', '\udcff']) await cluster.cpg.join(name)
    try {
      assert.equal((await runTool(cpgtool, ['-n'])).stdout, '\\xFFFFFFFF\n\\xFFFFFFFE\n')
      const json = JSON.parse((await runTool(cpgtool, ['--json'])).stdout) as { groups: { name: string }[] }
      assert.deepEqual(
        json.groups.map(({ name }) => name),
        ['\udcff', '\udcfe'],
      )
      const program = fileURLToPath(new URL('../../../../bin/corosync-cpgtool', import.meta.url))
      assert.equal(spawnSync(program, ['-e', '-n']).stdout.toString('hex'), 'ff0afe0a')
    } finally {
      await cluster.close()
    }
  })

  it('a tool runs under its own process name, and keeps its arguments', async () => {
    const path = fileURLToPath(new URL('../../../../bin/testcpg', import.meta.url))
    const { pid, stdin } = spawn(path, ['-i', 'names'], { stdio: ['pipe', 'ignore', 'inherit'] })
    try {
      const key = new RegExp(`^stats\\.ipcs\\.service2\\.${pid}\\..*\\.procname .* = (.*)$`, 'm')
      const shown = async () => key.exec((await runTool(cmapctl, ['-m', 'stats', 'stats.ipcs.'])).stdout)?.[1]
      assert.equal(await until('it to connect', WAIT_MS, shown), 'testcpg')
      assert.match(readFileSync(`/proc/${pid}/cmdline`, 'utf8'), /testcpg\0-i\0names\0$/)
    } finally {
      stdin.end()
    }
  })

  it('cpgverify receives the messages that it sends', async () => {
    const { exit, stdout } = await runTool(cpgverify, ['-i', '5'])
    assert.equal(exit, '0')
    assert.match(stdout, /^(msg 'cpg_mcast_joined: This is message {12}\d'\nSIZE \d+ HASH: 0x[0-9a-f]+\n){5}$/)
  })

  it('cpgbench measures every message size', async () => {
    const { exit, stdout } = await runTool(cpgbench, ['-t', '0.02'])
    const counts = [...stdout.matchAll(/^ *(\d+) messages received +(\d+) bytes per write/gm)]
    assert.deepEqual(
      counts.map(([, , bytes]) => Number(bytes)),
      [64, 320, 1600, 8000, 40_000, 200_000, 1_000_000],
    )
    assert.equal(exit, '0')
    // On a busy machine, the messages of one interval arrive in a later one.
    assert.ok(counts.some(([, count]) => Number(count) > 0))
  })

  it('evsbench prints the configuration change and its write results', async () => {
    const { exit, stdout } = await runTool(evsbench, ['-t', '0.001'])
    const change =
      'CONFIGURATION CHANGE\n--------------------\nNew configuration\n7\nMembers Left:\nMembers Joined:\n7\n'
    assert.ok(stdout.startsWith(`Init result 1\nJoin result 1\n${change}`), stdout)
    assert.equal([...stdout.matchAll(/^ *[1-9]\d* Writes +\d+ bytes/gm)].length, 50)
    assert.equal(exit, '0')
  })

  it('evsbench sends its messages through the EVS service', async () => {
    const cluster = await connect()
    try {
      await cluster.evs.join(['key2'])
      const path = fileURLToPath(new URL('../../../../bin/evsbench', import.meta.url))
      const child = spawn(path, { stdio: 'ignore' })
      child.on('exit', () => cluster.evs.close())
      let first: number[] = []
      for await (const event of cluster.evs) {
        if (event.type !== 'message' || event.pid !== child.pid) continue
        first = [...event.data]
        break
      }
      child.kill()
      assert.deepEqual(first, [0])
    } finally {
      await cluster.close()
    }
  })

  it('cpgbench exits with a one-line error when the daemon stops', async () => {
    const loading = runTool(cpgbench, ['-t', '60'])
    await until('it to join', 10_000, async () =>
      (await runTool(cpgtool, ['-n'])).stdout.includes('cpg_bm') ? true : undefined,
    )
    await daemon.child.stop()
    const { exit, stderr } = await loading
    assert.equal(exit, '1')
    assert.match(stderr, /^.*connection.* was lost.*\n$/)
  })
})

describe('corosync-objctl on a node that uses the 1.x protocol', {
  skip: unless('binding'),
}, () => {
  let daemon: SingleDaemon
  before(async () => {
    // The key by which tools know such a node.
    daemon = await SingleDaemon.start(prefix, { more: 'runtime {\ntotem {\nwire: 1.4\n}\n}' })
    await daemon.child.until(READY)
  })
  after(() => daemon?.end())

  it('uses the key names of 1.x', async () => {
    const { stdout } = await runTool(objctl, ['-a'])
    for (const line of [
      /^runtime\.totem\.pg\.mrp\.srp\.operational_entered=[1-9]/m,
      /^runtime\.totem\.pg\.mrp\.srp\.members\.7\.status=joined$/m,
      /^runtime\.totem\.pg\.msg_reserved=0$/m,
      /^runtime\.connections\.active=\d+$/m,
      /^internal_configuration\.service\.name=corosync_cpg$/m,
      /^totem\.interface\.bindnetaddr=127\.0\.0\.1$/m,
    ])
      assert.match(stdout, line)
    assert.doesNotMatch(stdout, /^stats\./m)
  })

  it('finds and prints nested objects by their 1.x names, as the 1.4 tool does', async () => {
    const members = await runTool(objctl, ['runtime.totem.pg.mrp.srp.members'])
    assert.match(members.stdout, /^runtime\.totem\.pg\.mrp\.srp\.7\.ip=r\(0\) ip\(127\.0\.0\.1\) $/m)
    assert.ok(members.stdout.split('\n').every(line => line === '' || line.startsWith('runtime.totem.pg.mrp.srp.7.')))
    assert.match((await runTool(objctl, ['totem.interface'])).stdout, /^totem\.bindnetaddr=127\.0\.0\.1$/m)
    assert.match((await runTool(objctl, ['totem'])).stdout, /^totem\.interface\.bindnetaddr=127\.0\.0\.1$/m)
  })
})

describe('a node on the protocol of 1.4', { skip: unless('binding') }, () => {
  it('reloads alone, and corosync-cfgtool and the log say that the others need the command too', async t => {
    const daemon = await SingleDaemon.start(prefix, { totem: 'wire: 1.4\nsecauth: off' })
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    const file = join(daemon.folder, 'corosync.conf')
    const text = readFileSync(file, 'utf8')
    const notice = /Only this node reloads, .* Run corosync-cfgtool -R on every other node too\./
    writeFileSync(file, text.replace('to_syslog: no', '$&\ntimestamp: hires'))
    const { exit, stdout, stderr } = await runTool(cfgtool, ['-R'])
    assert.deepEqual([exit, stdout], ['0', 'Reloading corosync.conf...\nDone\n'])
    assert.match(stderr, notice)
    await daemon.child.until(notice)
    assert.match((await runTool(cmapctl, ['logging.timestamp'])).stdout, /hires/)
    writeFileSync(file, `${text}}`)
    const refused = await runTool(cfgtool, ['-R'])
    assert.equal(refused.exit, '1')
    assert.match(refused.stdout, /ERROR from reload/)
  })
})

describe('a node with a quorum device', { skip: unless('binding') }, () => {
  it('counts its votes in the metrics and the status while it votes', async t => {
    const listen = `127.0.0.1:${await freePort()}`
    const quorum = 'quorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 2\ntimeout: 600000\n}\n}'
    const daemon = await SingleDaemon.start(prefix, { more: `${quorum}\nsystem {\nstatus_listen: ${listen}\n}` })
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    const cluster = await connect()
    t.after(() => cluster.close())
    const get = async (path: string) => (await fetch(`http://${listen}/${path}`)).text()
    const shows = async (alive: number, voting: number, ...more: string[]) => {
      const { totalVotes } = await cluster.votequorum.info()
      assert.equal(totalVotes, 1 + 2 * voting)
      const wanted = [
        `corosync_votes ${totalVotes}`,
        `ha_cluster_corosync_quorum_votes{type="total_votes"} ${totalVotes}`,
        'corosync_quorum_device_votes 2',
        `corosync_quorum_device_alive ${alive}`,
        `corosync_quorum_device_voting ${voting}`,
        ...more,
      ]
      await until(wanted.join(), WAIT_MS, async () => {
        const lines = (await get('metrics')).split('\n')
        return wanted.every(line => lines.includes(line)) || undefined
      })
      assert.equal(JSON.parse(await get('status.json')).quorum.total, totalVotes)
    }
    await shows(0, 0)
    const { ring } = JSON.parse(await get('status.json'))
    const { device } = cluster.votequorum
    await device.register('Qdevice')
    await device.poll('Qdevice', true, ring)
    await shows(1, 1, 'ha_cluster_corosync_member_votes{node_id="0",node="Qdevice",local="false"} 2')
    await device.poll('Qdevice', false, ring)
    await shows(1, 0)
  })
})
