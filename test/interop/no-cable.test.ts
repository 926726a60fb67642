// A host that starts while the cable of link 0 is out: its own addresses say which node it is, and it joins over link
// 1.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SHORT_TIMERS } from '../support/testbed/combination.js'
import { quickLinks } from '../support/testbed/knet-ring.js'
import { type Host, interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const bin = (name: string) => fileURLToPath(new URL(`../../../bin/${name}`, import.meta.url))
const FORMATION_MS = 20_000

async function hasMembers(host: Host, members: string): Promise<void> {
  await until(
    `host ${host.index} to have members ${members}`,
    FORMATION_MS,
    async () => {
      assert.ok(host.daemon!.running, `the daemon ended: ${host.daemon!.stderr}${host.log()}`)
      return (await host.joinedNodes()).join(' ') === members ? true : undefined
    },
    () => host.log().slice(-1000),
  )
}

describe('a daemon that starts while link 0 is unplugged', { skip: interopSkip() }, () => {
  for (const ip of [4, 6] as const)
    it(`joins over link 1, and uses link 0 once it is plugged in (IPv${ip})`, async () => {
      const testbed = await Testbed.create({ hosts: 2, links: 2 })
      try {
        testbed.configure({ transport: 'knet', ip, totem: SHORT_TIMERS + quickLinks(2) })
        const [c, ours] = [testbed.host(1), testbed.host(2)]
        ours.cut(0)
        // An IPv6 address that is added now stays tentative until the cable is in.
        if (ip === 6) {
          ours.network('ip', ['addr', 'del', `${ours.address(0, 6)}/64`, 'dev', 'eth0'])
          ours.network('ip', ['addr', 'add', `${ours.address(0, 6)}/64`, 'dev', 'eth0'])
        }
        c.start()
        ours.start([bin('corosync')])
        await hasMembers(ours, '1 2')
        await hasMembers(c, '1 2')
        ours.heal(0)
        await until(
          'link 0 to be up',
          FORMATION_MS,
          async () => {
            const { stdout } = await ours.run('corosync-cfgtool', ['-n'])
            return /LINK: 0 .*connected/.test(stdout) && !/disconnected/.test(stdout) ? true : undefined
          },
          () => ours.log().slice(-2000),
        )
      } finally {
        await testbed.down()
      }
    })

  it('forms a single-node ring over udpu, and merges once the link is plugged in', async () => {
    const testbed = await Testbed.create({ hosts: 2 })
    try {
      testbed.configure({ transport: 'udpu', totem: SHORT_TIMERS })
      const host = testbed.host(2)
      host.cut()
      host.start([bin('corosync')])
      await hasMembers(host, '2')
      host.heal()
      testbed.host(1).start()
      await hasMembers(host, '1 2')
    } finally {
      await testbed.down()
    }
  })

  it('finds its interface by bindnetaddr when there is no nodelist', async () => {
    const testbed = await Testbed.create({ hosts: 2 })
    try {
      testbed.configure({ transport: 'udp', totem: SHORT_TIMERS })
      const host = testbed.host(2)
      const text = readFileSync(host.configFile, 'utf8')
      const bind =
        '  nodeid: 2\n  secauth: off\n  interface {\n    ringnumber: 0\n    bindnetaddr: 10.77.0.0\n    mcastaddr: 239.192.1.1\n  }\n'
      writeFileSync(host.configFile, text.replace(/\}\nnodelist \{[\s\S]*?\n\}\nquorum \{[\s\S]*?\n\}/, `${bind}}`))
      host.cut()
      host.start([bin('corosync')])
      await hasMembers(host, '2')
    } finally {
      await testbed.down()
    }
  })
})
