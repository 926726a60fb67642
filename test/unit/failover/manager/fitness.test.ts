import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fixedInterfaces, newAddresses } from '../../../../src/engine/config/amf/check-addresses.js'
import { checkHost } from '../../../../src/engine/config/amf/check-host.js'
import { readAmfModel } from '../../../../src/engine/config/amf/read-model.js'
import { explainAmf } from '../../../../src/failover/manager/explanations/explain.js'
import type { FitnessReport } from '../../../../src/failover/manager/fitness.js'
import { describeModel } from '../../../../src/failover/manager/model/describe-model.js'
import { describeServices } from '../../../../src/failover/manager/model/describe-services.js'
import { V0_2_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { amfModel, readModel } from '../../../support/availability/amf-models.js'
import { AmfStage } from '../../../support/availability/amf-stage.js'
import { AmfWorld } from '../../../support/availability/amf-world.js'
import { runUntil } from '../../../support/library/fake-cluster.js'

const service = (address: string, name = 'web'): string => `service = ${name} {
nodes = n1 n2 n3
standby_check = /bin/true
component = address {
address = ${address}
}
component = server {
run = /bin/server
}
}
`
const MODEL = readModel(service('192.0.2.100/24\ninterface = eth1'))
const unitOf = (node: number): string => `safSu=web-n${node},safSg=web,safApp=web`

function report(world: AmfWorld, node: number, problems: Omit<FitnessReport, 'unit'> = {}): void {
  assert.ok(world.submit({ do: 'fitness', unit: unitOf(node), ...problems }, { nodeId: node, pid: node }).isDone)
  world.run(1000)
}

function worldWith(...fitNodes: readonly number[]): AmfWorld {
  const world = new AmfWorld(MODEL, V0_2_LEVEL)
  world.join()
  for (const node of fitNodes) report(world, node)
  return world
}

describe('the eligibility of a service unit to become active', () => {
  it('must be reported before the preferred unit is started', () => {
    const world = worldWith(3, 2)
    assert.equal(world.activeUnits('web'), '')
    report(world, 1, { isChecking: true })
    assert.equal(world.activeUnits('web'), '')
    report(world, 1)
    assert.equal(world.activeUnits('web'), 'web-n1')
  })

  it('makes the service move from a node whose network link is down, skipping an ineligible standby', () => {
    const world = worldWith(1, 2, 3)
    report(world, 2, { check: 'it lags' })
    world.log.length = 0
    report(world, 1, { link: 'interface eth1 has no carrier' })
    assert.deepEqual(world.log, [
      'web-n1/server terminate',
      'web-n1/address terminate',
      'web-n3/address instantiate',
      'web-n3/server instantiate',
    ])
    assert.match(explainAmf(world.manager.state!, 'safSi=web,safApp=web')!.join('\n'), /has no carrier.*it lags/s)
    report(world, 1)
    assert.equal(world.activeUnits('web'), 'web-n3')
  })

  it('is not affected by an old failure of a standby check that was removed and added again', () => {
    const text = service('').replace('address = ', 'run = /bin/a')
    const world = new AmfWorld(readModel(text), V0_2_LEVEL)
    world.join()
    for (const node of [1, 2, 3]) report(world, node, { check: 'it lags' })
    for (const next of [text.replace('standby_check', '#'), text]) {
      world.submit({ do: 'replace', model: readModel(next) })
      world.run(1000)
      assert.equal(world.activeUnits('web'), 'web-n1')
    }
  })

  it('is not affected by a standby check that fails after the unit has become active', () => {
    const world = worldWith(1, 2, 3)
    report(world, 1, { check: 'too late' })
    assert.equal(world.activeUnits('web'), 'web-n1')
  })

  it('is accepted only from the current agent of its node', () => {
    const world = worldWith(1, 2, 3)
    world.killAgent('n2')
    world.join('n2')
    assert.ok(!world.submit({ do: 'fitness', unit: unitOf(2) }, { nodeId: 2, pid: 2 }).isDone)
    assert.equal(world.manager.state!.units.get(unitOf(2))!.fitness, undefined)
  })

  it('follows the exit code of the standby check', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'fitness-'))
    const [fit, started] = [join(folder, 'fit'), join(folder, 'started')]
    const stage = new AmfStage(
      1,
      () => `service = web {
nodes = n1
standby_check = /bin/cat ${fit}
standby_check_interval = 100
component = server {
start = /bin/sh -c ': >${started}'
stop = /bin/sh -c :
}
}`,
    )
    t.after(() => stage.close().then(() => rmSync(folder, { recursive: true })))
    const problem = (): string | undefined => stage.agents[0]!.manager.state?.units.get(unitOf(1))?.fitness?.problem
    await runUntil(stage.cpg, problem)
    assert.match(problem()!, /^standby_check '\/bin\/cat': exit code 1; last output/)
    assert.ok(!existsSync(started))
    writeFileSync(fit, '')
    await runUntil(stage.cpg, () => existsSync(started))
  })
})

describe('the amf.conf settings "address" and "standby_check"', () => {
  it('work in the long SA Forum format and in model objects', () => {
    const components = [
      { name: 'address', address: '192.0.2.100/24', interface: 'eth1' },
      { name: 'server', run: ['/bin/server'] },
    ]
    const services = [{ name: 'web', nodes: ['n1', 'n2', 'n3'], standbyCheck: ['/bin/true'], components }]
    for (const reading of [describeServices({ services }), describeModel(MODEL)])
      assert.deepEqual(reading, { model: MODEL, warnings: [] })
    const group = 'saAmfSGRedundancyModel = 2n\nstandby_check = /bin/true'
    const long = amfModel({
      group,
      units: ['n1', 'n2'],
      work: ['w'],
      category: 'local',
      component: 'address = fd00::1/64',
    })
    const { standbyCheck, units } = long.applications[0]!.groups[0]!
    assert.deepEqual(
      [standbyCheck?.path, units[0]!.components[0]!.address],
      ['/bin/true', { ip: 'fd00::1', prefixLength: 64 }],
    )
  })

  it("are checked against the host's interfaces and the nodelist", () => {
    const files = { read: () => Buffer.from('  eth0: 0\n  eth1: 0\n') }
    const interfaces = [{ name: 'eth0', family: 4, address: '192.0.2.1', prefix: 24 }] as const
    for (const [address, message] of [
      ['192.0.2.100/24', /^$/],
      ['198.51.100.1/24\ninterface = eth1', /^$/],
      ['198.51.100.1/24', /no interface of this host is in the subnet/],
      ['192.0.2.100/24\ninterface = eth', /is not on this host/],
      ['192.0.2.100/2', /wider than its subnet/],
      ['192.0.2.100/32', /^$/],
      ['192.0.2.2/24', /is in the nodelist/],
    ] as const) {
      const [warning] = checkHost(readModel(service(address)), files, { interfaces, nodelist: ['n2', '192.0.2.2'] })
      assert.match(warning?.message ?? '', message)
    }
  })

  it('cause a warning if only loopback or the floating address being replaced is in the matching subnet', () => {
    const interfaces = fixedInterfaces(MODEL, [
      { name: 'eth0', family: 4, address: '192.0.2.100', prefix: 24 },
      { name: 'lo', family: 4, address: '192.0.2.1', prefix: 24 },
    ])
    const [warning] = checkHost(
      readModel(service('192.0.2.9/24')),
      { read: () => Buffer.from('') },
      { interfaces, nodelist: [] },
    )
    assert.match(warning!.message, /no interface of this host/)
  })

  it('require a floating address to be unused, unless the current model already manages it', () => {
    const countNew = (current: string, next = MODEL): number =>
      newAddresses(next, readModel(current), path => (path === '/vip' ? '#!/bin/sh\nIP=192.0.2.100' : undefined)).length
    assert.equal(countNew(service('192.0.2.9/24')), 1)
    for (const keys of [
      'address = 192.0.2.100/24',
      'ocf = heartbeat:IPaddr2 ip=192.0.2.100',
      'start = /sbin/ip address add 192.0.2.100/24 dev eth0\nstop = /down',
      'start = /vip\nstop = /down',
    ])
      assert.equal(countNew(service('').replace('address = ', keys)), 0, keys)
    const pinging = (ip: string): string => service(`${ip}/24\n}\ncomponent = ping {\nrun = /bin/ping 192.0.2.1`)
    assert.equal(countNew(pinging('192.0.2.100'), readModel(pinging('192.0.2.1'))), 1)
  })

  it('reject invalid values', () => {
    for (const [text, message] of [
      [service('www/24'), /not an IP address/],
      [service('192.0.2.100'), /needs a prefix length/],
      [service('192.0.2.100/33'), /from 1 to 32/],
      [service('192.0.2.255/24'), /cannot be a floating address/],
      [service('192.0.2.128/25'), /cannot be a floating address/],
      [service('224.0.0.1/24'), /cannot be a floating address/],
      [service('fe80::1/64'), /link-local/],
      [service('192.0.2.100/24\ninterface = eth0:1'), /not the name of an interface/],
      [service('192.0.2.100/24\nmonitor = /bin/true'), /has a command or a monitor/],
      [service('fd00::1/64') + service('FD00:0::1/128', 'mail'), /active twice, in web and mail/],
    ] as const) {
      const reading = readAmfModel(text)
      assert.match('problems' in reading ? reading.problems[0]!.message : '', message)
    }
  })
})
