// corosync-qdevice with corosync-qnetd on our daemons: two nodes and an arbiter, whose vote keeps half of the nodes in
// service, is lost and comes back.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { healthOn, healthReaches, toolOn } from '../support/testbed/health.js'
import { ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

/** Longest time until a device has noticed, polled and voted; it connects again after up to eight seconds. */
const VOTE_MS = 40_000
const ARBITER = 3
/** The device's poll timeouts, in normal operation and during a synchronisation. */
const DEVICE = `
  device {
    model: net
    votes: 1
    timeout: 3000
    sync_timeout: 5000
    net {
      host: 10.77.0.${ARBITER}
      algorithm: ffsplit
      tls: off
    }
  }`

interface Votes {
  readonly quorate: boolean
  readonly total: number
  readonly nodes: number
}

for (const kinds of ringsOfOurs(['ours', 'ours'], ['c', 'ours'])) {
  describe(`a quorum device on ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let arbiter: HostProcess
    const devices = new Map<number, HostProcess>()
    const startDevice = (node: number) => devices.set(node, cluster.host(node).spawn('corosync-qdevice', ['-f']))
    const startArbiter = () => {
      arbiter = cluster.host(ARBITER).spawn('corosync-qnetd', ['-f', '-s', 'off'])
    }

    async function votes(node: number): Promise<Votes> {
      const { stdout } = await cluster.host(node).run('corosync-quorumtool', ['-s'])
      const number = (name: string) => Number(new RegExp(`^${name}: +(\\d+)`, 'm').exec(stdout)?.[1])
      return { quorate: /^Quorate: +Yes/m.test(stdout), total: number('Total votes'), nodes: number('Nodes') }
    }

    async function settled(node: number, wanted: Votes): Promise<void> {
      let last = ''
      await until(
        `node ${node} to have ${JSON.stringify(wanted)}`,
        VOTE_MS,
        async () => {
          last = JSON.stringify(await votes(node))
          return last === JSON.stringify(wanted) ? true : undefined
        },
        () => `${last}\n${cluster.log(node).slice(-1500)}`,
      )
    }

    before(async () => {
      cluster = await ServiceCluster.create(kinds, { quorum: DEVICE }, { moreHosts: 1 })
      for (const node of cluster.nodes) cluster.start(node)
      await cluster.settled([1, 2])
      startArbiter()
      for (const node of [1, 2]) startDevice(node)
    })
    after(() => cluster?.down())

    it('adds its vote on both nodes', async () => {
      for (const node of [1, 2]) await settled(node, { quorate: true, total: 3, nodes: 2 })
    })

    it('keeps voting after extra information is set, although its libvotequorum lacks that event', async () => {
      const two = cluster.host(2)
      await toolOn(two, 'corosync-quorumtool', '-X', 'rack 7')
      assert.match((await toolOn(two, 'corosync-quorumtool', '-l')).stdout, / n2 \[rack 7\] \(local\)/)
      // This check waits for the device's next poll.
      await healthReaches(two, /^0 OK: .* would keep quorum with the vote of the quorum device/, '--without', '1')
      for (const node of [1, 2]) await settled(node, { quorate: true, total: 3, nodes: 2 })
    })

    it('that one node has lost is named by the other, which may then not stop', async () => {
      const [one, two] = [cluster.host(1), cluster.host(2)]
      await healthReaches(two, /^0 OK: .* would keep quorum with the vote of the quorum device/, '--without', '1')
      // Node 2 counts the vote until its timeout, but there is no poll to confirm it.
      devices.get(2)!.signal('SIGSTOP')
      assert.match(await healthOn(two, '--without', '1'), /^[23] /)
      devices.get(2)!.signal('SIGCONT')
      if (!kinds.includes('c')) await healthReaches(one, /^0 OK: 2 nodes, 3 of 3 votes/)
      await devices.get(2)!.stop('SIGTERM')
      await healthReaches(
        one,
        /^1 WARNING: node 2 \(n2\) lacks the vote of the quorum device: .* Start corosync-qdevice/,
      )
      const { stdout } = await toolOn(one, 'corosync-explain', 'quorum')
      assert.match(stdout, /losing one more ends quorum on node 2\n.*node 2 \(n2\) lacks the vote of the quorum device/)
      await healthReaches(one, /^2 CRITICAL: .* node 2 \(n2\) would lose quorum, with 1 of the 2/, '--without', 'n1')
      await healthReaches(two, kinds.includes('c') ? /^3 UNKNOWN: .*cannot ask node 1/ : /^0 OK/, '--without', 'n2')
      startDevice(2)
      await settled(2, { quorate: true, total: 3, nodes: 2 })
    })

    it('whose arbiter has become unreachable is not relied on, although it still votes', async () => {
      cluster.host(ARBITER).cut()
      assert.match(await healthOn(cluster.host(2), '--without', '1'), /^[23] /)
      cluster.host(ARBITER).heal()
      await healthReaches(cluster.host(2), /^0 OK/, '--without', '1')
      for (const node of [1, 2]) await settled(node, { quorate: true, total: 3, nodes: 2 })
    })

    it('decides which half of a partition keeps quorum', async () => {
      cluster.partition([1, ARBITER], [2])
      await settled(1, { quorate: true, total: 2, nodes: 1 })
      await settled(2, { quorate: false, total: 1, nodes: 1 })
      cluster.heal()
      for (const node of [1, 2]) await settled(node, { quorate: true, total: 3, nodes: 2 })
    })

    it('is not needed for quorum while both nodes run', async () => {
      await arbiter.stop('SIGKILL')
      for (const node of [1, 2]) await settled(node, { quorate: true, total: 2, nodes: 2 })
    })

    it('that is down leaves a single surviving node without quorum', async () => {
      await cluster.stop(2, 'SIGKILL')
      await settled(1, { quorate: false, total: 1, nodes: 1 })
    })

    it('that comes back restores the quorum of a single surviving node', async () => {
      startArbiter()
      await settled(1, { quorate: true, total: 2, nodes: 1 })
    })
  })
}
