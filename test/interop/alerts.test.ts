// The shipped alert rules, evaluated by promtool: first on series that are made up, for the thresholds, and then on
// what real nodes export while a disk fills up, a link flaps and nodes die. Another host scrapes them.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { AvailabilityReading } from '../../src/runtime/observe/availability-reading.js'
import { metricsText } from '../../src/runtime/observe/metrics.js'
import { ALERT_RULES, AlertTimeline, promtool, type Scrapes } from '../support/health/alert-timeline.js'
import { ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'
import { SNAPSHOT } from '../support/tools/snapshot.js'

const NODE = fileURLToPath(new URL('../support/health/monitored-node.js', import.meta.url))
const SCRAPER = fileURLToPath(new URL('../support/health/scraper.js', import.meta.url))
const SERVICES = fileURLToPath(new URL('../../../bin/corosync-services', import.meta.url))
const TOKEN = 'a-token-for-this-test'
const WAIT_MS = 90_000
const ALL = [1, 2, 3]

describe('the Prometheus alert rules', { skip: interopSkip(), concurrency: 2 }, () => {
  const view = (cluster: string, majority: number, ...members: number[]) =>
    `corosync_ring_has_majority ${majority}\n` +
    ALL.map(
      id => `corosync_node_member{cluster_name="${cluster}",node_id="${id}"} ${Number(members.includes(id))}\n`,
    ).join('')
  const link = (failures: number, stops: number, losses = 0) => ({
    a: `corosync_link_failures_total{node_id="2",link="0"} ${failures}
corosync_node_stops_total{node_id="2"} ${stops}
corosync_node_losses_total{node_id="2"} ${losses}`,
  })

  it('pass `promtool check rules`', async () => {
    const { isOk, output } = await promtool(['check', 'rules', '--lint-fatal', ALERT_RULES])
    assert.ok(isOk && output.includes('32 rules found'), output)
  })

  it('report lost quorum only for the partitioned node, even if a healthy cluster is monitored too', async () => {
    const whole = view('shop', 1, 1, 2, 3)
    const parted = { a: view('shop', 1, 1, 2), c: view('shop', 0, 3), other: view('mail', 1, 1, 2, 3) }
    await new AlertTimeline()
      .hold(2, parted)
      .hold(2, { a: whole, c: whole })
      .expect()
      .hold(5, parted)
      .expect('CorosyncQuorumLost instance="c"')
      .hold(1, parted)
      .expect('CorosyncQuorumLost instance="c"', 'CorosyncNodeLost node_id="3"')
      .hold(5, { a: whole, c: whole })
      .expect()
      .verify()
  })

  it('treat a ring that never forms as lost quorum', async () => {
    const forming = (seconds: number) => ({ a: `${view('shop', 1, 1, 2, 3)}corosync_ring_forming_seconds ${seconds}` })
    const timeline = new AlertTimeline().hold(5, forming(50)).expect()
    await timeline.hold(3, forming(120)).expect('CorosyncQuorumLost instance="a"').verify()
  })

  it('report a link as flapping after four failures, and ignore restarts and counter resets', async () => {
    const timeline = new AlertTimeline().hold(20, link(0, 0))
    for (let n = 1; n <= 8; n++) timeline.hold(1, link(n, n))
    timeline
      .hold(20, link(8, 8))
      .hold(20, link(0, 0))
      .hold(20, link(3, 0, 3))
      .expect()
    await timeline
      .hold(5, link(7, 0, 7))
      .expect('CorosyncLinkFlapping instance="a" node_id="2" link="0"')
      .verify()
  })

  it('report an unhealthy node or network path only once, however many nodes observe it', async () => {
    const a = `corosync_node_sick{node_id="1",reason="crash_loop"} 0
corosync_node_sick{node_id="2",reason="crash_loop"} 1
corosync_path_sick{node_id="3",from_node_id="1",reason="packet_loss"} 1`
    const sick = { a, b: `${a}\ncorosync_link_avoided{node_id="3",link="1"} 1` }
    await new AlertTimeline()
      .hold(2, sick)
      .expect()
      .hold(1, sick)
      .expect(
        'CorosyncNodeSick node_id="2"',
        'CorosyncPathSick node_id="3"',
        'CorosyncLinkAvoided instance="b" node_id="3" link="1"',
      )
      .verify()
  })

  it('report a spare link, ring or quorum device that stays down, but not because a node is missing', async () => {
    const scrape = (isMember: boolean, links: number[], faulty: number, castsVote: boolean, hasMajority = true) => {
      const members = isMember ? [1, 2] : [1]
      const ring = { nodeId: 1, clusterName: 'c', members, nodes: [1, 2], voters: [1, 2], isForming: false }
      const device = { name: 'Qdevice', votes: 1, registered: true, alive: true, castsVote }
      const node = {
        ...SNAPSHOT,
        links: links.map((up, link) => ({ ...SNAPSHOT.links[0]!, link, connected: up === 1 })),
        rings: [0, faulty].map((is, number) => ({ number, address: `10.0.${number}.1`, faulty: is === 1, status: '' })),
        quorum: { ...SNAPSHOT.quorum, device },
      }
      const counts = { loopDelayP99: 0, stalls: 0, startedAt: 0, changes: new Map(), departures: new Map() }
      const main = { ...counts, residentBytes: 1, memoryLimitBytes: 2 }
      const health = { ring: { ...ring, isQuorate: hasMajority }, hasMajority, isReady: true, replicas: [] }
      return { a: metricsText(health, { node, main }, 'text') }
    }
    const healthy = scrape(true, [1, 1], 0, true)
    const phases = [
      [healthy],
      [scrape(true, [1, 0], 0, true), 'CorosyncLinkDown instance="a" node_id="2" link="1"'],
      [scrape(true, [0, 1], 0, true), 'CorosyncLinkDown instance="a" node_id="2" link="0"'],
      [scrape(true, [1, 1], 1, true), 'CorosyncRingFaulty instance="a"'],
      [scrape(true, [1, 1], 0, false), 'CorosyncQuorumDeviceDown instance="a"'],
      [scrape(false, [0, 0], 0, true), 'CorosyncNodeLost node_id="2"'],
      [scrape(false, [1, 0], 0, true), 'CorosyncNodeLost node_id="2"'],
      [scrape(false, [0, 0], 0, false, false), 'CorosyncQuorumLost instance="a"'],
    ] as const
    assert.deepEqual(await promtool(['check', 'metrics'], healthy.a), { isOk: true, output: '' })
    const timeline = new AlertTimeline()
      .hold(4, scrape(true, [1, 0], 1, false))
      .hold(1, healthy)
      .expect()
    for (const [scrapes, ...alerts] of phases)
      timeline
        .hold(6, scrapes)
        .hold(1, healthy)
        .expect(...alerts)
    await timeline.verify()
  })

  it('report a diverged replica at once', async () => {
    const diverged = (value: number) => ({ a: `corosync_replica_diverged{name="maps"} ${value}` })
    const timeline = new AlertTimeline().hold(2, diverged(0)).expect()
    await timeline.hold(1, diverged(1)).expect('CorosyncReplicaDiverged instance="a"').verify()
  })

  it("report an application's replica that lags, hangs or cannot take a snapshot, but not for a moment", async () => {
    const scrapes = (scale: number) => ({
      a: `corosync_replica_lag_entries{name="replica:seats"} ${2000 * scale}`,
      b: `corosync_replica_pending_call_seconds{name="replica:seats"} ${60 * scale}`,
      c: `corosync_replica_snapshot_error{name="replica:seats"} ${scale}`,
    })
    await new AlertTimeline()
      .hold(4, scrapes(1))
      .hold(2, scrapes(0))
      .expect()
      .hold(8, scrapes(1))
      .expect(
        'CorosyncReplicaLagging instance="a"',
        'CorosyncReplicaLagging instance="b"',
        'CorosyncSnapshotFailing instance="c"',
      )
      .verify()
  })

  it('fire for state size limits, slow disks, an unready node, a dead server and memory-only state', async () => {
    const sized = (limit: string): string =>
      `corosync_replica_state_bytes{name="maps"} 50\ncorosync_replica_state_bytes{name="queues"} 40\n${limit}`
    const slow = (kind: string, count: number): string =>
      `corosync_replica_${kind}_seconds_bucket{le="2.5"} 0\ncorosync_replica_${kind}_seconds_bucket{le="+Inf"} ${count}`
    const timeline = new AlertTimeline()
      .hold(6, { a: sized('corosync_state_quota_bytes 200'), e: 'corosync_services_up 1' })
      .expect()
    for (let minute = 0; minute < 17; minute++) {
      timeline.hold(1, {
        a: sized('corosync_state_quota_bytes 100'),
        b: sized('corosync_state_volume_limit_bytes 100'),
        c: `${slow('sync', minute)}\n${slow('commit', minute)}\ncorosync_replica_refused_writes_total ${minute}`,
        d: 'corosync_ready 0\ncorosync_ring_has_majority 1\ncorosync_services_up 0',
        e: 'corosync_ready 1',
        f: 'corosync_replica_durable{name="maps"} 0\ncorosync_replica_ready{name="maps"} 1',
      })
    }
    await timeline
      .expect(
        'CorosyncStateNearLimit instance="a"',
        'CorosyncVolumeNearlyFull instance="b"',
        'CorosyncDiskSlow instance="c"',
        'CorosyncCommitsSlow instance="c"',
        'CorosyncWritesRefused instance="c"',
        'CorosyncNodeNotReady instance="d"',
        'CorosyncServerDown instance="d"',
        'CorosyncServerDown instance="e"',
        'CorosyncStateInMemoryOnly instance="f"',
      )
      .verify()
  })

  it('report a sustained overload', async () => {
    const load = (value: number): string => `corosync_listener_overloaded{name="maps",credential="shop"} ${value}`
    await new AlertTimeline()
      .hold(7, { a: load(1), b: load(0) })
      .expect('CorosyncOverloaded instance="a"')
      .verify()
  })

  it('warn a week before a certificate expires', async () => {
    const expiry = (days: number): string => `corosync_listener_certificate_expiry_seconds ${days * 86_400}`
    await new AlertTimeline()
      .hold(7, { a: expiry(6), b: expiry(8) })
      .expect('CorosyncCertificateExpiring instance="a"')
      .verify()
  })

  it('report problems of a failover service, unless an administrator has locked that service', async () => {
    const services = (service: object, node = {}, isOk = true): Scrapes => {
      const web = { name: 'web', application: 'web', active: 1, standby: 1, missing: 0, failures: 0, activeOn: [] }
      return scrapesOf({
        services: [{ ...web, isLocked: false, isMaintained: false, ...service }],
        nodes: [{ name: 'n1', isUp: true, isLost: false, failedCleanups: 0, copies: 0, fences: 0, ...node }],
        violations: 0,
        fenceTests: [{ node: 'n1', from: 'n2', isOk }],
      })
    }
    const scrapesOf = (availability: AvailabilityReading): Scrapes => {
      const ring = {
        nodeId: 1,
        clusterName: 'c',
        members: ALL,
        nodes: ALL,
        voters: ALL,
        isQuorate: true,
        isForming: false,
      }
      return {
        a: metricsText({ ring, hasMajority: true, isReady: true, replicas: [], availability }, undefined, 'text'),
      }
    }
    assert.deepEqual(await promtool(['check', 'metrics'], services({}).a), { isOk: true, output: '' })
    await new AlertTimeline()
      .hold(7, services({}))
      .hold(7, services({ active: 0, missing: 2, isLocked: true }))
      .expect()
      .hold(7, services({ active: 0, missing: 2 }))
      .expect('CorosyncServiceDown')
      .hold(7, services({ missing: 1 }))
      .expect('CorosyncStandbyMissing')
      .hold(62, services({ missing: 1, isMaintained: true }))
      .expect('CorosyncMaintenanceLeftOn')
      .hold(7, services({}, { failedCleanups: 1, copies: 1 }, false))
      .expect('CorosyncCleanupFailed', 'CorosyncFenceDeviceFailing', 'CorosyncStrayCopy')
      .hold(7, scrapesOf('unknown'))
      .expect('CorosyncServicesUnknown instance="a"')
      .hold(2, services({ failures: 4 }))
      .expect('CorosyncServiceFailing')
      .verify()
  })

  it('are tested by a harness that fails on a wrong expectation', async () => {
    const lost = () => new AlertTimeline().hold(5, { a: view('shop', 0, 1) })
    await assert.rejects(lost().expect().verify(), /CorosyncQuorumLost/)
    await assert.rejects(lost().expect('CorosyncQuorumLost instance="b"').verify(), /FAILED/)
  })
})

type Kind = 'daemon' | 'native' | 'dgram'

/** Three nodes of one kind with their state on a small disk each, and a fourth host that scrapes them. */
class Site {
  readonly hosts: ServiceCluster
  readonly #kind: Kind
  readonly #programs = new Map<number, HostProcess[]>()
  readonly #scraper: HostProcess
  readonly #replies: AsyncIterator<string>

  constructor(hosts: ServiceCluster, kind: Kind) {
    this.hosts = hosts
    this.#kind = kind
    this.#scraper = hosts.host(4).spawn(process.execPath, [SCRAPER])
    this.#replies = createInterface({ input: this.#scraper.child.stdout! })[Symbol.asyncIterator]()
  }

  disk(node: number): string {
    return join(this.hosts.host(node).directory, 'disk')
  }

  async prepare(): Promise<void> {
    const tokenFile = join(this.hosts.host(1).directory, 'token')
    writeFileSync(tokenFile, `${TOKEN}\n`)
    this.hosts.testbed.configure(
      {
        transport: 'knet',
        totem: 'token: 2000\ntoken_coefficient: 0',
        more: `system {\nstatus_listen: 0.0.0.0:9644\nstatus_token_file: ${tokenFile}\n}`,
      },
      3,
    )
    for (const node of ALL) {
      mkdirSync(this.disk(node))
      const mounted = await this.hosts
        .host(node)
        .run('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'disk', this.disk(node)])
      assert.equal(mounted.code, 0, mounted.stderr)
    }
  }

  async start(nodeId: number): Promise<void> {
    const host = this.hosts.host(nodeId)
    const stateDir = this.disk(nodeId)
    if (this.#kind === 'daemon') {
      this.hosts.start(nodeId)
      await this.wait([nodeId], '/readyz', /^200/)
      const server = host.spawn(process.execPath, [SERVICES, 'serve', '--state-dir', stateDir])
      this.#programs.set(nodeId, [server, this.hosts.daemon(nodeId)])
      return
    }
    const nodes = ALL.map(id => ({ nodeId: id, address: this.hosts.host(id).address() }))
    const config = { nodeId, nodes, continueAfterMs: 2000 }
    const options = JSON.stringify({ config, stateDir, engine: this.#kind, encryption: false })
    this.#programs.set(nodeId, [host.spawn(process.execPath, [NODE, options])])
  }

  async stop(node: number, signal: NodeJS.Signals): Promise<void> {
    for (const program of this.#programs.get(node)!) await program.stop(signal, WAIT_MS)
  }

  /** A program on node 1 that writes a value for each line of input. */
  writer(): HostProcess {
    return this.#kind === 'daemon'
      ? this.hosts.host(1).spawn(process.execPath, [NODE, 'client'])
      : this.#programs.get(1)![0]!
  }

  #queue: Promise<unknown> = Promise.resolve()

  get(node: number, path: string, token = TOKEN): Promise<string> {
    const reply = this.#queue.then(async () => {
      const url = `http://${this.hosts.host(node).address()}:9644${path}`
      this.#scraper.child.stdin!.write(`${JSON.stringify([url, { authorization: `Bearer ${token}` }])}\n`)
      return JSON.parse((await this.#replies.next()).value).join('\n')
    })
    this.#queue = reply
    return reply
  }

  /** Waits until the response of each of these nodes matches all patterns, and returns those responses. */
  async wait(nodes: readonly number[], path: string, ...patterns: RegExp[]): Promise<Scrapes> {
    const scrapes: Record<string, string> = {}
    for (const node of nodes) {
      let text = ''
      const read = async () => {
        text = await this.get(node, path)
        return patterns.every(pattern => pattern.test(text)) ? text : undefined
      }
      const seen = () => text.replace(/^(#|.*_bucket).*\n/gm, '')
      await until(`${patterns.join(' ')} on node ${node}`, WAIT_MS, read, seen, 250)
      // These gauges expire in real time, so they must not be held for minutes of virtual time.
      scrapes[`n${node}`] = text.replace(/^corosync_(node_sick|path_sick|link_avoided)\{.*\n/gm, '')
    }
    return scrapes
  }

  healthy(): Promise<Scrapes> {
    return this.wait(
      ALL,
      '/metrics',
      /^corosync_ready 1$/m,
      /^corosync_ring_members 3$/m,
      /^corosync_replica_durable\{name="maps"\} 1$/m,
      /^corosync_state_volume_limit_bytes \d{8}$/m,
    )
  }
}

async function fillDisk(site: Site, timeline: AlertTimeline): Promise<void> {
  const host = site.hosts.host(1)
  const filler = join(site.disk(1), 'filler')
  assert.match((await host.run('dd', ['if=/dev/zero', `of=${filler}`, 'bs=1M'])).stderr, /No space left/)
  const writer = site.writer()
  const write = setInterval(() => writer.child.stdin!.write('\n'), 200)
  const full = await site
    .wait([1], '/metrics', /^corosync_replica_disk_error\{name="maps"\} 1$/m)
    .finally(() => clearInterval(write))
  await site.wait([1], '/readyz', /^503\n.*(maps.*|all services): this node cannot write the state to disk: .*ENOSPC/s)
  assert.equal(await site.get(1, '/livez'), '200\nok\n')
  timeline.hold(3, { ...full, ...(await site.wait([2, 3], '/metrics', /^corosync_ready 1$/m)) })
  timeline.expect('CorosyncReplicaDiskError instance="n1"')
  await host.run('rm', [filler])
  timeline.hold(20, await site.healthy()).expect()
}

/** Cuts link 1 between the daemons 1 and 3, or all traffic of the embedded node 3, four times. */
async function flap(site: Site, timeline: AlertTimeline, kind: Kind): Promise<void> {
  const { testbed } = site.hosts
  const series =
    kind === 'daemon' ? 'corosync_link_up{node_id="3",link="1"}' : 'corosync_node_member{cluster_name="",node_id="3"}'
  const is = (value: number) => new RegExp(`^${series.replace('{', '\\{')} ${value}$`, 'm')
  for (let n = 1; n <= 4; n++) {
    if (kind === 'daemon')
      testbed.cutWays(
        [
          [1, 3],
          [3, 1],
        ],
        1,
      )
    else site.hosts.partition([1, 2], [3])
    await site.wait([1], '/metrics', is(0))
    await site.wait(
      [3],
      '/metrics',
      kind === 'daemon' ? /^corosync_link_up\{node_id="1",link="1"\} 0$/m : /^corosync_ring_members 1$/m,
    )
    testbed.clearOneWayCuts()
    await site.wait([1], '/metrics', is(1))
    if (kind === 'daemon') await site.wait([3], '/metrics', /^corosync_link_up\{node_id="1",link="1"\} 1$/m)
    // The scrapes miss every outage, as they would in production.
    timeline.hold(1, await site.healthy())
  }
  // A loss is counted after the lost host has been probed.
  if (kind !== 'daemon')
    await site.wait(
      ALL,
      '/metrics',
      /^(?!.*^corosync_node_losses_total\{node_id="3"\} [0-3]$).*^corosync_node_losses_total\S+ ([4-9]|\d\d)$/ms,
    )
  if (kind !== 'daemon') await site.wait([1, 2], '/metrics', /^corosync_node_sick\S+"3",reason="flapping"\} 1$/m)
  const ways =
    kind === 'daemon'
      ? [
          [1, 3],
          [3, 1],
        ]
      : [
          [1, 3],
          [2, 3],
          [3, 1],
          [3, 2],
        ]
  const link = kind === 'daemon' ? ' link="1"' : ''
  timeline.hold(20, await site.healthy())
  timeline.expect(...ways.map(([from, to]) => `CorosyncLinkFlapping instance="n${from}" node_id="${to}"${link}`))
}

describe('Prometheus alerts on the metrics of real nodes', { skip: interopSkip(), concurrency: true }, () => {
  for (const kind of ['daemon', 'native', 'dgram'] as const) {
    it(`fire only during faults, for ${kind === 'daemon' ? 'daemons' : `embedded nodes with ${kind} sockets`}`, async t => {
      const hosts = await ServiceCluster.create(['ours', 'ours', 'ours'], {}, { links: 2, moreHosts: 1 })
      t.after(() => hosts.down())
      const site = new Site(hosts, kind)
      await site.prepare()
      await Promise.all(ALL.map(node => site.start(node)))
      const healthy = await site.healthy()
      assert.deepEqual(await promtool(['check', 'metrics'], healthy.n1!.replace('200\n', '')), {
        isOk: true,
        output: '',
      })
      if (kind === 'daemon') assert.match(await site.get(1, '/metrics', 'another-token-than-that'), /^401/)
      const timeline = new AlertTimeline().hold(20, healthy)

      await site.stop(3, 'SIGTERM')
      timeline.hold(3, await site.wait([1, 2], '/metrics', /^corosync_ring_members 2$/m, /^corosync_ready 1$/m))
      await site.wait([1], '/explain/membership?count=1', /Node 3 .*left/)
      await site.start(3)
      timeline.hold(20, await site.healthy()).expect()

      await fillDisk(site, timeline)
      await flap(site, timeline, kind)

      await site.stop(3, 'SIGKILL')
      timeline.hold(10, await site.wait([1, 2], '/metrics', /^corosync_ring_members 2$/m))
      timeline.expect('CorosyncNodeLost node_id="3"')
      await site.stop(2, 'SIGKILL')
      timeline.hold(
        10,
        await site.wait([1], '/metrics', /^corosync_ring_members 1$/m, /^corosync_ring_has_majority 0$/m),
      )
      timeline.expect('CorosyncQuorumLost instance="n1"')
      await site.wait([1], '/readyz', /^503\nthe ring has no (majority|quorum) without nodes 2 3/)
      assert.equal(await site.get(1, '/livez'), '200\nok\n')
      await timeline.verify()
    })
  }
})
