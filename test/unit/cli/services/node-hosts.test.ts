// Naming a node by its host, and the settings and notes that the commands print for a host.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { hostSettings, settingLines } from '../../../../src/cli/services/host-settings.js'
import { isUnreachableLoopback, NodeHosts } from '../../../../src/cli/services/node-hosts.js'
import { credentialNotes } from '../../../../src/cli/services/outdated-files.js'
import { parseStandaloneOptions } from '../../../../src/cli/standalone/options.js'
import { UNIT_OPTIONS, unitVariables } from '../../../../src/cli/standalone/unit.js'

const NAMES: Record<string, string[]> = {
  n1: ['192.0.2.1'],
  'n2.example': ['192.0.2.2'],
  n3: ['192.0.2.3'],
  all: ['192.0.2.1', '192.0.2.2', '192.0.2.3'],
}
const hosts = new NodeHosts(async name => NAMES[name] ?? [])
const running = { isRunning: true, isLeaving: false }
const nodes = [
  { nodeId: 1, address: 'n1', currentAddress: '192.0.2.1', ...running },
  { nodeId: 2, address: '192.0.2.2', ...running },
  { nodeId: 3, address: 'n3', currentAddress: '192.0.2.9', ...running, isRunning: false },
]

const listing = { nodes, removed: [], unusedNodeId: 4 }

function folderWith(t: TestContext, files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), 'node-hosts-'))
  t.after(() => rmSync(folder, { recursive: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  return folder
}

describe('a node that an operator names', () => {
  it('is found by its id, and by any name or address of its host', async () => {
    const texts = ['3', 'N1', '192.0.2.1', 'n2.example.', '192.0.2.3', '192.0.2.9', 'n4', '4']
    const found = await Promise.all(texts.map(async text => (await hosts.find(text, listing))?.nodeId ?? 0))
    assert.deepEqual(found, [3, 1, 1, 2, 3, 0, 0, 0])
  })

  it('is refused if the name fits several', () => assert.rejects(hosts.find('all', listing), /fits nodes 1 2 3/))

  it('may be on loopback only if a running node is', () => {
    assert.equal(isUnreachableLoopback('localhost', listing), true)
    assert.equal(isUnreachableLoopback('n4', listing), false)
    assert.equal(
      isUnreachableLoopback('127.0.0.2', { ...listing, nodes: [{ nodeId: 1, address: '127.0.0.1', ...running }] }),
      false,
    )
  })

  it('does not leave under the name of a former host whose address it has taken', async () => {
    const removed = [{ nodeId: 7, address: 'n2.example' }]
    await assert.rejects(
      hosts.findLeaving('n2.example', { ...listing, removed }),
      /no longer listed, but leads to node 2/,
    )
    assert.equal((await hosts.findLeaving('n2.example', listing))?.nodeId, 2)
  })

  it('can move to a name that this machine resolves to running members, but not to one that is down', async () => {
    const found = ['all', 'n2.example', 'n1', '192.0.2.3'].map(host => hosts.findAtTarget(host, 4, listing))
    assert.deepEqual(
      (await Promise.all(found)).map(node => node?.nodeId),
      [undefined, undefined, 1, 3],
    )
  })
})

describe('the settings of a new host', () => {
  const settingsOf = (line: string, variables = {}) =>
    Object(parseStandaloneOptions(line.split(' '), { variables, warn: assert.fail })).shared
  const printed = (settings: Record<string, string> | undefined, address = 'n4') =>
    hostSettings({ ...listing, settings }, 2, { nodeId: 4, address })

  it("are the server's, without those of its own host and of the unit", () => {
    const line = '--node-id 2 --nodes a,b --se /s --listen 0.0.0.0:7000 --next-key-file /k --no-fast-path'
    const environment = {
      COROSYNC_NODE_STATE_DIR: UNIT_OPTIONS['state-dir'],
      COROSYNC_MAX_FEATURE_LEVEL: '7',
      COROSYNC_TOKEN: 'secret',
    }
    const { variables, notes } = printed(settingsOf(line, environment))
    assert.deepEqual(notes, [])
    assert.deepEqual(settingLines(variables), [
      'COROSYNC_NODE_ID=4',
      'COROSYNC_NODE_JOIN=n1,192.0.2.2,n3',
      'COROSYNC_NODE_ADDRESS=n4',
      'COROSYNC_MAX_FEATURE_LEVEL=7',
      'COROSYNC_NODE_LISTEN=0.0.0.0:7000',
      'COROSYNC_NODE_NEXT_KEY_FILE=/k',
      'COROSYNC_NODE_NO_FAST_PATH=true',
      'COROSYNC_NODE_SECRETS_DIR=/s',
    ])
  })

  it('have no address of the server, and note each guess', () => {
    const line = '--secrets-dir /s --listen 192.0.2.2 --advertise a --status 192.0.2.2:80 --status-token-file /t'
    const { variables, notes } = printed(settingsOf(line))
    const { COROSYNC_NODE_LISTEN, COROSYNC_NODE_STATUS, COROSYNC_NODE_ADVERTISE } = variables
    assert.deepEqual(
      [COROSYNC_NODE_LISTEN, COROSYNC_NODE_STATUS, COROSYNC_NODE_ADVERTISE],
      ['n4:5410', 'localhost:80', undefined],
    )
    assert.match(notes.join('\n'), /^check COROSYNC_NODE_STATUS.*\nadd COROSYNC_NODE_ADVERTISE.*$/)
    assert.equal(printed(settingsOf(line), '192.0.2.4').variables.COROSYNC_NODE_STATUS, '192.0.2.4:80')
  })

  it('are minimal, with a note, if the server reports none', () => {
    const { variables, notes } = printed(undefined)
    assert.match(notes.join(), /minimal/)
    assert.equal(Object(parseStandaloneOptions([], { variables, warn: assert.fail })).ring.kind, 'joined')
  })

  it("are read back as systemd reads them, over the unit's drop-ins", t => {
    const odd = { COROSYNC_NODE_SECRETS_DIR: '/a b/"$c\'\\' }
    const root = folderWith(t, {
      'etc/systemd/system/corosync-node.service.d/a.conf': '[Service]\nEnvironment=A=1 "COROSYNC_NODE_STATE_DIR=/d e"',
      'etc/corosync-node/environment': ['# B=1', 'A=2', 'A=\r', ...settingLines(odd)].join('\n'),
    })
    const { COROSYNC_NODE_SOCKET: _, ...variables } = unitVariables(root)
    assert.deepEqual(variables, { COROSYNC_NODE_STATE_DIR: '/d e', A: '', ...odd })
  })

  it('rely on the paths of the packaged unit', () => {
    const unit = readFileSync(new URL('../../../../../packaging/corosync-node.service', import.meta.url), 'utf8')
    for (const [name, path] of Object.entries(unitVariables('/nonexistent')))
      assert(unit.includes(`Environment=${name}=${path.replace('/nonexistent', '')}\n`), name)
  })
})

describe('the credential files beside the one in use', () => {
  it('are outdated only if they belong to this cluster, and lack a node or name another host', async t => {
    const file = (servers: string, more = {}) => JSON.stringify({ token: 't', servers, ...more })
    const folder = folderWith(t, {
      'admin.json': file('192.0.2.1,n2.example:7,public3'),
      'all.json': file('all'),
      'app.json': file('n1:7'),
      'retired.json': file('all,n9'),
      'fixed.json': file('proxy', { learnServers: false }),
      'other.json': file('n9', { ca: '-----BEGIN CERTIFICATE-----\nAA\n-----END CERTIFICATE-----' }),
      'package.json': '{}',
    })
    const serving = nodes.map(node => (node.nodeId === 3 ? { ...node, advertised: 'public3:5410' } : node))
    const notes = await credentialNotes(join(folder, 'admin.json'), serving, hosts)
    assert.deepEqual(
      notes.map(note => note.split(`update ${folder}/`)[1]),
      ['app.json --hosts n1:7,192.0.2.2:7,public3:5410', 'retired.json --hosts all'],
    )
  })
})
