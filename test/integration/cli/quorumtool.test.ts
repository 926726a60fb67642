// corosync-quorumtool: the list of nodes as text, and when names are looked up, with a fake getent that records its
// queries.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, beforeEach, describe, it } from 'node:test'
import { DaemonClient } from '../../../src/cli/daemon-client.js'
import { hostNames } from '../../../src/cli/host-names.js'
import type { QuorumReport, Voter } from '../../../src/cli/quorum-report.js'
import { extraInfoText, type ReportStyle, reportLines, voterLines } from '../../../src/cli/quorum-text.js'
import { quorumtool } from '../../../src/cli/quorumtool.js'
import { type VoteInfo, VoteQuorum } from '../../../src/connection/core/votequorum.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { eventually } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'
import { runTool } from '../../support/tools/run-tool.js'

const DEVICE = {
  name: 'Device',
  votes: 0,
  registered: false,
  alive: false,
  castsVote: false,
  masterWins: false,
  hasExtraInfo: false,
}
const STYLE: ReportStyle = {
  order: 'a',
  names: 'names',
  allNames: false,
  hexadecimal: false,
  deviceColumn: false,
}

function reportOf(names: readonly string[], deviceOn: number): QuorumReport {
  const voters = names.map((name, i): Voter => {
    const nodeId = i + 1
    const device = { ...DEVICE, registered: nodeId === deviceOn }
    return { nodeId, local: nodeId === 1, name, names: [name], addresses: [`10.0.0.${nodeId}`], votes: 1, device }
  })
  const votequorum: VoteInfo = {
    nodeId: 1,
    state: 'member',
    votes: 1,
    expectedVotes: 3,
    highestExpected: 3,
    totalVotes: 3,
    quorum: 2,
    quorate: true,
    twoNode: false,
    waitForAll: false,
    lastManStanding: false,
    autoTieBreaker: false,
    allowDownscale: false,
    device: voters[0]!.device,
  }
  return {
    date: '',
    provider: 'corosync_votequorum',
    localNodeId: 1,
    ring: { nodeId: 1, seq: 9 },
    quorate: true,
    votequorum,
    voters,
  }
}

function listOf(names: readonly string[], style: Partial<ReportStyle>, deviceOn = 0): string[] {
  return voterLines(reportOf(names, deviceOn), { ...STYLE, ...style }).slice(4)
}

describe('the node list of corosync-quorumtool', () => {
  it('ends with the quorum device if any node has registered one', () => {
    // Recorded from the C program, on the node that has none.
    assert.deepEqual(listOf(['zed', 'ann', 'mid'], {}, 2), [
      '         1          1         NR zed (local)',
      '         2          1  NA,NV,NMW ann',
      '         3          1         NR mid',
      '         0          0            Device (votes 0)',
    ])
    assert.equal(listOf(['zed', 'ann', 'mid'], { deviceColumn: true }).length, 3)
  })

  it('has no quorum device column if votequorum is not in use', () => {
    const report = { ...reportOf(['zed'], 0), votequorum: undefined, voters: [] }
    assert.equal(voterLines(report, { ...STYLE, deviceColumn: true }).at(-1), '    Nodeid Name')
  })

  it('is sorted by the displayed names or addresses', () => {
    const order = (style: Partial<ReportStyle>) =>
      listOf(['zed', 'ann', 'mid'], { order: 'n', ...style }).map(line => line.split(/ +/)[3])
    assert.deepEqual(order({}), ['ann', 'mid', 'zed'])
    assert.deepEqual(order({ names: 'addresses' }), ['10.0.0.1', '10.0.0.2', '10.0.0.3'])
  })
})

describe('the status output of corosync-quorumtool', () => {
  it('shows the ring id in hexadecimal, as the C program does', () => {
    const shown = (nodeId: number, seq: number) =>
      reportLines({ ...reportOf(['zed'], 0), ring: { nodeId, seq } }, STYLE).find(line => line.startsWith('Ring ID'))
    assert.equal(shown(172359681, 9), 'Ring ID:          a460001.9')
    assert.equal(shown(10, 0x1_0000_001a), 'Ring ID:          a.10000001a')
  })
})

describe('reverse name lookups in corosync-quorumtool', { skip: unless('binding') }, () => {
  const prefix = `corosync-quorumtool-${process.pid}-`
  const { COROSYNC_IPC_PREFIX: givenPrefix, PATH: givenPath } = process.env
  const folder = mkdtempSync(join(tmpdir(), prefix))
  const asked = join(folder, 'asked')
  let daemon: SingleDaemon

  const getent = (answer: string) => {
    writeFileSync(join(folder, 'getent'), `#!/bin/sh\necho "$*" >>${asked}\n${answer}\n`, { mode: 0o755 })
  }

  const start = async (node: string) => {
    daemon = await SingleDaemon.start(prefix, { node, more: 'quorum {\nprovider: corosync_votequorum\n}' })
    await daemon.child.until(READY)
  }

  before(async () => {
    process.env.COROSYNC_IPC_PREFIX = prefix
    process.env.PATH = `${folder}:${givenPath}`
    await start('')
  })
  after(async () => {
    await daemon?.end()
    rmSync(folder, { recursive: true })
    process.env.PATH = givenPath
    if (givenPrefix === undefined) delete process.env.COROSYNC_IPC_PREFIX
    else process.env.COROSYNC_IPC_PREFIX = givenPrefix
  })
  beforeEach(() => {
    getent('echo "$2 found alias"')
    writeFileSync(asked, '')
  })

  const lastLine = async (...args: string[]) => (await runTool(quorumtool, args)).stdout.split('\n').at(-2)

  it('are made for nodes without a configured name', async () => {
    assert.equal(await lastLine('-l'), '         7          1 found (local)')
    assert.equal(readFileSync(asked, 'utf8'), 'hosts 127.0.0.1\n')
  })

  it('are skipped when -i asks for IP addresses', async () => {
    assert.equal(await lastLine('-l', '-i'), '         7          1 127.0.0.1 (local)')
    assert.equal(readFileSync(asked, 'utf8'), '')
  })

  it('are skipped for nodes with a configured name', async () => {
    await daemon.end()
    await start('name: listed')
    for (const args of [['-l'], ['-l', '-a'], ['-s']]) {
      assert.equal(await lastLine(...args), '         7          1 listed (local)')
    }
    const { voters } = JSON.parse((await runTool(quorumtool, ['--json'])).stdout) as QuorumReport
    assert.deepEqual(voters[0]!.names, ['listed'])
    assert.equal(readFileSync(asked, 'utf8'), '')
  })

  it('share one timeout when the name server does not respond', { timeout: 50_000 }, async () => {
    getent('exec sleep 60')
    assert.deepEqual(await hostNames(['10.0.0.1', '10.0.0.2', '10.0.0.3'], 2000), new Map())
    assert.equal(readFileSync(asked, 'utf8').split('\n').length, 4)
  })
})

describe("the quorum device's extra information in corosync-quorumtool", () => {
  it('is shown as text if it is a printable C string, and otherwise as bytes', () => {
    const shown = ['', 'up\0', 'up', '\x1b[\0'].map(text => extraInfoText(Buffer.from(text)))
    assert.deepEqual(shown, ['<unset>', 'up', '2 bytes: 75 70 ', '3 bytes: 1B 5B 00 '])
  })

  it('is set with -X, listed, watched with -W, and cleared with -C', { skip: unless('binding') }, async t => {
    const prefix = `corosync-extra-info-${process.pid}-`
    const given = process.env.COROSYNC_IPC_PREFIX
    process.env.COROSYNC_IPC_PREFIX = prefix
    const more = 'quorum {\nprovider: corosync_votequorum\n}'
    const daemon = await SingleDaemon.start(prefix, { node: 'name: one', more })
    const client = new DaemonClient()
    const votes = new VoteQuorum(client.access)
    t.after(async () => {
      votes.close()
      client.close()
      await daemon.end()
      if (given === undefined) delete process.env.COROSYNC_IPC_PREFIX
      else process.env.COROSYNC_IPC_PREFIX = given
    })
    await daemon.child.until(READY)
    const run = (...args: string[]) => runTool(quorumtool, args)
    assert.deepEqual(await run('-X', 'up'), {
      exit: '1',
      stdout: '',
      stderr: 'Failed to set extra info CS_ERR_NOT_EXIST\nCause: no quorum device is registered on this node\n',
    })
    assert.match((await run('-W', 'z')).stderr, /^Invalid watch option/)
    await votes.device.register('Device')
    const lines: string[] = []
    const watching = quorumtool(['-W', 'qx'], { out: line => lines.push(line), err: line => lines.push(line) })
    await eventually('the quorum is printed', () => lines.length === 2)
    assert.equal((await run('-X', 'up')).exit, '0')
    assert.match((await run('-l')).stdout, / one \[up\] \(local\)\n/)
    assert.equal((JSON.parse((await run('--json')).stdout) as QuorumReport).voters[0]!.extraInfo, '757000')
    await assert.rejects(votes.device.setExtraInfo('x'.repeat(4097)), /at most 4096 bytes/)
    assert.deepEqual(await votes.extraInfo(), Uint8Array.of(0x75, 0x70, 0))
    assert.equal((await run('-C')).exit, '0')
    assert.match((await run('-l')).stdout, / one \(local\)\n/)
    await eventually('both changes are printed', () => lines.length === 4)
    assert.deepEqual(lines, ['Watching for updates:', 'Quorate', '         7 up', '         7 <unset>'])
    await daemon.end()
    assert.equal(await watching, 1)
  })
})
