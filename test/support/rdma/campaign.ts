// `npm run campaign iba`: rings with transport iba on software RoCE in qemu guests. It prints one row for each ring.
// Rings with C daemons need COROSYNC_LEGACY_14 and COROSYNC_LEGACY_24, built with RDMA, and are otherwise skipped.
// It needs Debian's qemu-system-x86 and ibverbs-providers.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { refuse } from '../../../bench/command-line.js'
import { readOptions } from '../../../bench/options.js'
import { bootFabric, buildRdmaImage, LEGACY_PREFIXES } from './fabric.js'
import { RdmaRing, type RdmaRingPlan } from './ring.js'

const SHORT = [0, 20_000]

const STEPS = {
  async forms(ring: RdmaRing): Promise<void> {
    for (const node of ring.nodes) await ring.start(node)
    await ring.exchange(ring.nodes, [1])
  },
  '0 B to 1 MB': (ring: RdmaRing): Promise<void> => ring.exchange(),
  async 'kill and rejoin of each'(ring: RdmaRing): Promise<void> {
    for (const node of ring.nodes) {
      const others = ring.nodes.filter(other => other !== node)
      await ring.load(node)
      await ring.kill(node)
      await ring.exchange(others, SHORT)
      await ring.start(node)
      await ring.exchange(ring.nodes, SHORT)
    }
  },
  async 'loss and return of each ring'(ring: RdmaRing): Promise<void> {
    const changes = (): Promise<string> => ring.guest(1).run('grep -c "new membership" /tmp/log')
    const before = await changes()
    for (const [number, segment] of ring.fabric.segments.entries()) {
      const logged = await ring.watchLog(1)
      segment.loss = 1
      await ring.exchange(ring.nodes, SHORT)
      await logged(`ringid ${number} .*FAULTY`)
      segment.loss = 0
      await logged(`recovered ring ${number}`)
    }
    await ring.exchange(ring.nodes, SHORT)
    assert.equal(await changes(), before)
  },
  async 'interface down and up'(ring: RdmaRing): Promise<void> {
    const logged = await ring.watchLog(1)
    await ring.guest(1).run('ip link set eth0 down')
    await logged('is down')
    await ring.exchange(ring.plan.rrpMode ? ring.nodes : [1], SHORT)
    await ring.guest(1).run('ip link set eth0 up')
    await logged('is now up')
    await ring.exchange(ring.nodes, SHORT)
    await ring.guest(1).until('corosync-cfgtool -s')
    // Only the restored ring remains.
    ring.fabric.segments[1]!.loss = 1
    await ring.exchange(ring.nodes, SHORT)
  },
  async 'device removed and added'(ring: RdmaRing): Promise<void> {
    await ring.guest(1).run('rdma link del rxe0')
    await ring.guest(1).until('corosync-cfgtool -s | grep "FAULTY: .*RDMA device"')
    assert.match((await ring.guest(1).attempt('corosync-explain why-not-joining')).output, /RDMA\s+device/)
    await ring.guest(1).run('rdma link add rxe0 type rxe netdev eth0')
    await ring.exchange(ring.nodes, SHORT)
  },
  async tools(ring: RdmaRing): Promise<void> {
    assert.match(await ring.guest(1).run('corosync-cfgtool -s'), /10\.0\.0\.1\s.*ring 0 active with no faults/s)
    assert.match((await ring.guest(1).attempt('corosync-explain')).output, /transport iba\s+ignores/)
    const page = (path: string): Promise<string> => ring.guest(1).run(`wget -qO- http://127.0.0.1:9644/${path}`)
    assert.match(await page('status.json'), /transport iba ignores/)
    assert.match(await page('metrics'), /^corosync_sent_bytes\S* [1-9]/m)
  },
  async 'embedded restarts'(ring: RdmaRing): Promise<void> {
    await ring.guest(1).write(
      '/project/restarts.mjs',
      `import { readdirSync } from 'node:fs'
      import { startNode } from 'corosync-ts'
      for (let i = 0; i < 3; i++) {
        await (await startNode({ config: '/etc/corosync/corosync.conf', log() {} })).close()
        console.log(readdirSync('/proc/self/fd').length)
      }`,
    )
    assert.match(await ring.guest(1).run('node --no-warnings /project/restarts.mjs'), /^(\d+)\n\1\n\1$/)
  },
  async 'errors at the start'(ring: RdmaRing): Promise<void> {
    const without = (capability: string): string => `/usr/bin/setpriv --bounding-set -${capability} corosync -f`
    const library = '/usr/lib/x86_64-linux-gnu/librdmacm.so.1'
    const cases: readonly (readonly [script: string, repair: string, message: RegExp])[] = [
      [`mv ${library} /tmp/l; corosync -f`, `mv /tmp/l ${library}`, /install librdmacm/],
      [`ulimit -l 64; ${without('ipc_lock')}`, ':', /LimitMEMLOCK/],
      [`chmod 0 /dev/infiniband/uverbs*; ${without('dac_override')}`, 'chmod 666 /dev/infiniband/*', /no permission/],
      [
        'rdma link del rxe0; corosync -f',
        'rdma link add rxe0 type rxe netdev eth0',
        /does not belong to an RDMA device/,
      ],
    ]
    // The C daemons bring a second copy.
    await ring.guest(1).run('rm -f /lib/*/librdmacm*')
    for (const [script, repair, message] of cases) {
      const { code, output } = await ring.guest(1).attempt(script)
      await ring.guest(1).run(repair)
      assert.match(output, message)
      assert.match(output, /exiting with status 1 at \S+:\d+\.$/m)
      assert.equal(code, 1)
    }
  },
}

type Step = keyof typeof STEPS
const BASIC: readonly Step[] = ['forms', '0 B to 1 MB', 'kill and rejoin of each']
const REDUNDANT: readonly Step[] = ['forms', '0 B to 1 MB', 'loss and return of each ring']
const RINGS: readonly (readonly [RdmaRingPlan, readonly Step[]])[] = [
  [{ wire: '1.4', daemons: ['ours', 'C'], mtu: 4200 }, BASIC],
  [
    { wire: '2.4', daemons: ['ours', 'C'], mtu: 1500 },
    [...BASIC, 'tools', 'interface down and up', 'device removed and added'],
  ],
  [{ wire: '2.4', daemons: ['ours', 'ours'], mtu: 4200 }, BASIC],
  [{ wire: '1.4', daemons: ['ours', 'C', 'ours'], mtu: 1500 }, BASIC],
  [{ wire: '1.4', daemons: ['ours', 'C'], mtu: 4200, rrpMode: 'active' }, REDUNDANT],
  [{ wire: '2.4', daemons: ['ours', 'C'], mtu: 4200, rrpMode: 'passive' }, REDUNDANT],
  [{ wire: '2.4', daemons: ['ours', 'ours'], mtu: 1500, rrpMode: 'passive' }, [...REDUNDANT, 'interface down and up']],
  [{ wire: '2.4', daemons: ['ours'], mtu: 1500 }, ['embedded restarts', 'errors at the start']],
]

function title({ wire, daemons, mtu, rrpMode }: RdmaRingPlan): string {
  return `${wire}: ${daemons.join(', ')}; Ethernet MTU ${mtu}; ${rrpMode ? `two rings, ${rrpMode}` : 'one ring'}`
}

const options = readOptions({ only: { type: 'string', default: '' }, accel: { type: 'string', default: 'tcg' } })
const selected = RINGS.filter(([plan]) => new RegExp(options.only).test(title(plan)))
if (selected.length === 0) refuse(`--only matches none of:\n${RINGS.map(([plan]) => title(plan)).join('\n')}`)
const work = mkdtempSync(join(tmpdir(), 'iba-'))
process.on('exit', () => rmSync(work, { recursive: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const guests = Math.max(...selected.map(([plan]) => plan.daemons.length))
const fabric = await bootFabric(buildRdmaImage(resolve('.campaign/iba'), work), guests, options.accel)

for (const [plan, steps] of selected) {
  if (plan.daemons.includes('C') && LEGACY_PREFIXES[plan.wire] === undefined) {
    console.log(`| ${title(plan)} | skipped: COROSYNC_LEGACY_${plan.wire.replace('.', '')} is not set |`)
    continue
  }
  const ring = new RdmaRing(fabric, plan)
  try {
    await ring.configure()
    for (const step of steps) {
      console.error(`${Math.round(process.uptime())} s: ${step}`)
      await STEPS[step](ring)
    }
    console.log(`| ${title(plan)} | passed: ${steps.join('; ')} |`)
  } catch (error) {
    console.log(`| ${title(plan)} | FAILED: ${error} |`)
    process.exitCode = 1
    for (const node of ring.nodes)
      console.error(`node ${node}:\n${await ring.guest(node).run('tail -40 /tmp/log; dmesg | tail -5')}`)
  }
  for (const node of ring.nodes) await ring.kill(node)
}
process.exit()
