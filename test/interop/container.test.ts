// The services of the Compose files in examples/containers, replayed in namespaces: each runs the Containerfile's
// command as its user, on a read-only root. As with Compose, a container's name resolves only once it has started.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { appendFileSync, chownSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Container, RECIPES } from '../support/packages/container.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const WAIT_MS = 60_000

/** Runs the health check of a Compose file in a container. */
async function passesCheck(file: string, container: Container): Promise<boolean> {
  const [, script] = /test: \[CMD, node, -e, "(.*)"\]/.exec(readFileSync(join(RECIPES, file), 'utf8'))!
  return (await container.run('node', '-e', script!)).code === 0
}

/** Creates the key and an empty list of names, and returns them by their paths in a container. */
function sharedFiles(testbed: Testbed) {
  const hosts = join(testbed.directory, 'hosts')
  writeFileSync(hosts, '', { mode: 0o644 })
  const key = join(testbed.directory, 'authkey')
  writeFileSync(key, randomBytes(256), { mode: 0o400 })
  chownSync(key, 1000, 1000)
  return { '/etc/hosts': hosts, '/run/secrets/authkey': key }
}

describe("the daemon's container", { skip: interopSkip() }, () => {
  let testbed: Testbed
  let hosts: string
  let nodes: Container[]

  function start(index: number): void {
    appendFileSync(hosts, `${testbed.host(index).address()} node${index}\n`)
    nodes[index - 1]!.start()
  }

  const logs = () => nodes.map(node => node.log).join('\n')
  const isHealthy = (node: Container) => passesCheck('compose.daemon.yaml', node)

  function hasMembers(node: Container, count: number): Promise<true> {
    const look = async () => (await node.run('corosync-quorumtool')).stdout.includes(`Total votes:      ${count}\n`)
    return until(`${count} members`, WAIT_MS, async () => (await look()) || undefined, logs, 200)
  }

  before(async () => {
    testbed = await Testbed.create({ hosts: 3 })
    const files = { ...sharedFiles(testbed), '/etc/corosync/corosync.conf': join(RECIPES, 'corosync.conf') }
    hosts = files['/etc/hosts']
    nodes = testbed.hosts.map(host => new Container(host, { stage: 'daemon', hostname: `node${host.index}`, files }))
  })
  after(() => testbed?.down())

  it('has no privileges, and can write only to its volume and to shared memory', async () => {
    const script =
      'id -u; grep CapBnd /proc/self/status; for d in / /tmp /run /opt/corosync-ts /var/lib/corosync /dev/shm; do test -w $d && echo $d; done'
    const { stdout, stderr } = await nodes[0]!.run('sh', '-c', script)
    assert.equal(stdout + stderr, '1000\nCapBnd:\t0000000000000000\n/var/lib/corosync\n/dev/shm\n')
  })

  it('starts before the host names of its peers resolve, and is unhealthy while it is alone', async () => {
    start(1)
    await hasMembers(nodes[0]!, 1)
    assert.equal(await isHealthy(nodes[0]!), false)
  })

  it('forms an encrypted ring with the other containers, and becomes healthy', async () => {
    start(2)
    start(3)
    for (const node of nodes) {
      await hasMembers(node, 3)
      await until('health', WAIT_MS, async () => (await isHealthy(node)) || undefined, logs, 200)
    }
    assert.match((await nodes[0]!.run('corosync', '-t', '-v')).stdout, /aes256/)
  })

  it('leaves the ring on SIGTERM, and rejoins after a restart with its volume', async () => {
    assert.equal(await nodes[2]!.stop(), 0)
    await hasMembers(nodes[0]!, 2)
    nodes[2]!.start()
    await hasMembers(nodes[0]!, 3)
  })
})

it("the example application's container stores a value, and exits on SIGTERM", { skip: interopSkip() }, async t => {
  const testbed = await Testbed.create({ hosts: 3 })
  t.after(() => testbed.down())
  const files = sharedFiles(testbed)
  const environment = { PEER_DOMAIN: '', KEY_FILE: '/run/secrets/authkey' }
  const apps = testbed.hosts.map((host, i) => {
    appendFileSync(files['/etc/hosts'], `${host.address()} app-${i}\n`)
    return new Container(host, { stage: 'app', hostname: `app-${i}`, files, environment })
  })
  const logs = () => apps.map(app => app.log).join('\n')
  for (const app of apps) app.start()
  for (const app of apps) {
    await until('health', WAIT_MS, async () => (await passesCheck('compose.yaml', app)) || undefined, logs, 200)
  }
  const request = async (app: Container, options: object) => {
    const script = `fetch('http://127.0.0.1:8080/kv/colour', ${JSON.stringify(options)})
      .then(async reply => console.log(reply.status, await reply.text()))`
    return (await app.run('node', '-e', script)).stdout.trim()
  }
  assert.equal(await request(apps[0]!, { method: 'PUT', body: 'blue' }), '204')
  assert.equal(await request(apps[1]!, {}), '200 blue')
  assert.equal(await apps[0]!.stop(), 0)
})
