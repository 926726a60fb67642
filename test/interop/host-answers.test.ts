// Whether a host is alive, asked across a router: what the router refuses in its name does not count, what the host's
// own firewall refuses does.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { type Host, interopSkip, Testbed } from '../support/testbed/testbed.js'

const MODULE = new URL('../../src/runtime/executive/host-answers.js', import.meta.url).href

describe('the liveness probe of a host behind a router', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let near: Host
  let router: Host
  let far: Host

  before(async () => {
    testbed = await Testbed.create({ hosts: 3, links: 2 })
    ;[near, router, far] = testbed.hosts as [Host, Host, Host]
    // Only the router is on both links.
    near.network('ip', ['link', 'set', 'eth1', 'down'])
    far.network('ip', ['link', 'set', 'eth0', 'down'])
    near.network('ip', ['route', 'add', '10.77.1.0/24', 'via', router.address(0)])
    far.network('ip', ['route', 'add', '10.77.0.0/24', 'via', router.address(1)])
    router.network('sysctl', ['-qw', 'net.ipv4.ip_forward=1'])
    // Linux sends six ICMP errors at once and then one a second. On a fast machine these tests need more.
    for (const host of [router, far]) host.network('sysctl', ['-qw', 'net.ipv4.icmp_ratemask=0'])
  })
  after(() => testbed?.down())

  const answers = async () => {
    const program = `console.log(await (await import(${JSON.stringify(MODULE)})).hostAnswers(['${far.address(1)}']))`
    const { stdout, stderr } = await near.run(process.execPath, ['--input-type=module', '-e', program], 60_000)
    assert.match(stdout, /^(true|false)\n$/, stderr)
    return stdout === 'true\n'
  }
  const reject = (host: Host, hook: 'forward' | 'input', rule: string) =>
    host.network(
      'nft',
      ['-f', '-'],
      `flush ruleset\ntable ip f { chain c { type filter hook ${hook} priority 0; ip daddr ${far.address(1)} ${rule}; }; }\n`,
    )

  it('reports a reachable host as alive', async () => {
    assert.equal(await answers(), true)
  })

  for (const type of ['port-unreachable', 'host-prohibited', 'admin-prohibited', 'host-unreachable'])
    it(`does not count the router's ICMP ${type} error as an answer from the host`, async () => {
      reject(router, 'forward', `reject with icmp type ${type}`)
      assert.equal(await answers(), false)
      router.network('nft', ['flush', 'ruleset'])
    })

  it("does not count the router's TCP resets and UDP rejections as answers from the host", async () => {
    reject(router, 'forward', 'meta l4proto tcp reject with tcp reset; meta l4proto udp reject')
    assert.equal(await answers(), false)
    router.network('nft', ['flush', 'ruleset'])
  })

  for (const [rule, behaviour] of Object.entries({
    reject: 'rejects all packets',
    'reject with icmp type host-prohibited': 'rejects packets with ICMP host-prohibited',
    'meta l4proto udp drop': 'drops all UDP packets',
  }))
    it(`reports the host as alive if its own firewall ${behaviour}`, async () => {
      reject(far, 'input', rule)
      assert.equal(await answers(), true)
      far.network('nft', ['flush', 'ruleset'])
    })

  it('reports no answer when the host is disconnected', async () => {
    far.cut(1)
    assert.equal(await answers(), false)
    far.heal(1)
  })
})
