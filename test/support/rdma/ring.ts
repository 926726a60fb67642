// Daemons with transport iba on the guests of a fabric: ours, or those of corosync 1.4 and 2.4. Nodes count from 1.

import assert from 'node:assert/strict'
import type { QemuGuest } from '../qemu/guest.js'
import { type Fabric, LEGACY_PREFIXES } from './fabric.js'

const SIZES = [0, 1, 100, 800, 1024, 1400, 4096, 65_536, 1_000_000]
/** A C daemon of 1.4 refuses much larger messages from its own clients, on any transport. */
const LARGEST_FROM_14 = 500_000
/** Emulated guests need a long token timeout. The problem counter must then decay more slowly, too. */
const TIMERS = 'token: 5000\njoin: 200\nrrp_problem_count_timeout: 20000'
const STATUS = 'system {\nstatus_listen: 127.0.0.1:9644\n}'
let groups = 0

export interface RdmaRingPlan {
  readonly wire: '1.4' | '2.4'
  readonly daemons: readonly ('ours' | 'C')[]
  /** The Ethernet MTU: 1500 gives an RDMA MTU of 1024, and 4200 gives 4096. */
  readonly mtu: 1500 | 4200
  readonly rrpMode?: 'passive' | 'active'
}

export class RdmaRing {
  readonly fabric: Fabric
  readonly plan: RdmaRingPlan
  readonly nodes: readonly number[]

  constructor(fabric: Fabric, plan: RdmaRingPlan) {
    this.fabric = fabric
    this.plan = plan
    this.nodes = plan.daemons.map((_, i) => i + 1)
  }

  guest(node: number): QemuGuest {
    return this.fabric.guests[node - 1]!
  }

  async configure(): Promise<void> {
    const { wire, daemons, mtu, rrpMode } = this.plan
    for (const segment of this.fabric.segments) segment.loss = 0
    const rings = (rrpMode ? [0, 1] : [0]).map(
      ring =>
        `interface {\nringnumber: ${ring}\nbindnetaddr: 10.0.${ring}.0\nmcastaddr: 239.1.1.${ring + 1}\nmcastport: 5405\n}\n`,
    )
    for (const node of this.nodes) {
      // Ours gets neither a netmtu nor a key.
      const own = daemons[node - 1] === 'ours' ? `wire: ${wire}` : `secauth: off\nnetmtu: ${mtu === 1500 ? 926 : 1500}`
      const totem = `version: 2\ntransport: iba\nnodeid: ${node}\n${TIMERS}\nrrp_mode: ${rrpMode ?? 'none'}\n${own}`
      const logging = 'logging {\nto_stderr: yes\nto_syslog: no\ntimestamp: on\n}'
      await this.guest(node).write(
        '/etc/corosync/corosync.conf',
        `totem {\n${totem}\n${rings.join('')}}\n${logging}\n${STATUS}`,
      )
      await this.guest(node).run(`: >/tmp/log; for r in 0 1; do ip link set eth$r mtu ${mtu} up; done`)
    }
  }

  async start(node: number): Promise<void> {
    const prefix = LEGACY_PREFIXES[this.plan.wire]
    const daemon =
      this.plan.daemons[node - 1] === 'ours' ? 'corosync' : `LD_LIBRARY_PATH=${prefix}/lib ${prefix}/sbin/corosync -p`
    await this.guest(node).run(`${daemon} -f >>/tmp/log 2>&1 & echo $! >/run/daemon`)
  }

  async kill(node: number): Promise<void> {
    await this.guest(
      node,
    ).attempt(`pid=$(cat /run/daemon) && kill -9 $pid && while [ -e /proc/$pid ]; do sleep 0.1; done
      rm -rf /run/daemon /dev/shm/*`)
  }

  /** Each of these nodes sends messages of these sizes, and must receive all of them in the same order. */
  async exchange(nodes: readonly number[] = this.nodes, sizes: readonly number[] = SIZES): Promise<void> {
    const group = `g${++groups}`
    const args = (node: number): string => {
      const own = this.#client(node).endsWith('1.4') ? sizes.map(size => Math.min(size, LARGEST_FROM_14)) : sizes
      return `${group} ${nodes.length} ${own.join(' ')}`
    }
    const results = await Promise.all(
      nodes.map(node => this.guest(node).attempt(`timeout 90 ${this.#client(node)} ${args(node)}`)),
    )
    assert.match(results[0]!.output, new RegExp(`^${nodes.length * sizes.length} messages`), JSON.stringify(results))
    for (const result of results) assert.deepEqual(result, { code: 0, output: results[0]!.output })
  }

  /** Sends 2 MB in the background, so that a kill leaves frames to recover. */
  async load(node: number): Promise<void> {
    await this.guest(node).run(`${this.#client(node)} g${++groups} 1 ${'100000 '.repeat(20)} >/dev/null 2>&1 & sleep 1`)
  }

  /** Returns a function that waits for a later line of this node's log. */
  async watchLog(node: number): Promise<(pattern: string) => Promise<void>> {
    const lines = Number(await this.guest(node).run('wc -l </tmp/log'))
    return async pattern => {
      await this.guest(node).run(
        `timeout 90 sh -c "until tail -n +${lines + 1} /tmp/log | grep -q '${pattern}'; do sleep 1; done"`,
      )
    }
  }

  #client(node: number): string {
    return `exchange-${this.plan.daemons[node - 1] === 'ours' ? 'ours' : this.plan.wire}`
  }
}
