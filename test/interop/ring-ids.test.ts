// A ring has the same name on every node and in every tool: the C daemon and its tools on one host, ours on the other.
// Node ids derived from addresses are large, which distinguishes the two numbers of a name.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SHORT_TIMERS } from '../support/testbed/combination.js'
import { type Host, interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const bin = (name: string) => fileURLToPath(new URL(`../../../bin/${name}`, import.meta.url))
const FORMATION_MS = 20_000
/** As the C engine computes a missing node id from 10.77.0.1 and so on. */
const FIRST_ID = 0x0a4d0001
const MEMBERS = `${FIRST_ID} ${FIRST_ID + 1}`

/** The name of the last ring of both nodes in a log. */
function loggedRing(host: Host): string | undefined {
  return [...host.log().matchAll(/A new membership \((\S+)\) was formed/g)].at(-1)?.[1]
}

describe('the ring id of a ring with a C daemon and our daemon', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let name: string

  before(async () => {
    testbed = await Testbed.create({ hosts: 2 })
    testbed.configure({ transport: 'udpu', totem: SHORT_TIMERS })
    for (const { configFile } of testbed.hosts) {
      const text = readFileSync(configFile, 'utf8')
      writeFileSync(
        configFile,
        text.replaceAll(/nodeid: (\d+)/g, (_, index) => `nodeid: ${FIRST_ID + Number(index) - 1}`),
      )
    }
    testbed.host(1).start()
    testbed.host(2).start([bin('corosync')])
    for (const host of testbed.hosts)
      await until(
        `host ${host.index} to have both members`,
        FORMATION_MS,
        async () => ((await host.joinedNodes()).join(' ') === MEMBERS ? true : undefined),
        () => host.log().slice(-1000),
      )
    name = loggedRing(testbed.host(1))!
  })
  after(() => testbed?.down())

  it('is the same hexadecimal text in both logs', () => {
    assert.match(name, /^a4d0001\.[0-9a-f]+$/)
    assert.equal(loggedRing(testbed.host(2)), name)
  })

  it('is printed identically by the stock corosync-quorumtool and by our version, on either daemon', async () => {
    for (const host of testbed.hosts)
      for (const tool of ['corosync-quorumtool', bin('corosync-quorumtool')]) {
        const { stdout } = await host.run(tool, ['-s'])
        assert.equal(/^Ring ID: +(\S+)$/m.exec(stdout)?.[1], name, `${tool} on host ${host.index}:\n${stdout}`)
      }
  })

  it('is printed by testcpg in the same form as in the logs', async () => {
    const program = testbed.host(1).spawn(bin('testcpg'), [])
    const shown = await until(
      'the ring in testcpg',
      FORMATION_MS,
      () => /TotemConfchgCallback: ringid \((\S+)\)/.exec(program.stdout)?.[1],
      () => program.stdout + program.stderr,
    )
    program.child.stdin!.write('EXIT\n')
    await program.exited
    assert.equal(shown, name)
  })

  it('is printed by corosync-explain in the same form as in the logs', async () => {
    const { stdout } = await testbed.host(2).run(bin('corosync-explain'), [])
    assert.ok(stdout.includes(`until ring ${name} was formed`), stdout)
  })
})
