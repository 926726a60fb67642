// Makes the links of a testbed slow, long or broken, and waits for the programs that benchmarks run on its hosts.

import { constants, setPriority } from 'node:os'
import { compileClient } from '../test/support/testbed/clients.js'
import { type Host, type HostProcess, type Testbed, until } from '../test/support/testbed/testbed.js'

/** The transmit queue of an Ethernet interface: 1000 packets. */
export const HOST_QUEUE_BYTES = 1_500_000
/** A second at 100 Mbit/s, so that no frame is lost while a delay line waits for a processor. */
const TAP_QUEUE_FRAMES = 10_000
const OUTPUT_TIMEOUT_MS = 60_000
const ROUTER = '10.77.0.254'
const LINE_MAC_ADDRESS = '02:00:00:00:00:01'

let delayLine: string | undefined

/** The arguments of `tc` that limit what a device sends. */
export function tokenBucket(device: string, megabits: number, queueBytes: number): string[] {
  return `qdisc replace dev ${device} root tbf rate ${megabits}mbit burst 32k limit ${queueBytes}`.split(' ')
}

/** Joins two new TAP devices of the switch. */
async function startDelayLine(testbed: Testbed, delayMs: number, near: string, far: string): Promise<HostProcess> {
  delayLine ??= compileClient('delay-line', [])
  const line = testbed.spawnAtSwitch(delayLine, [`${delayMs}`, near, far])
  await ready(line)
  return line
}

/**
 * Delays each IPv4 packet from one of these hosts to another. They send through a router in the switch, which passes
 * everything through one delay line. Packets from and to other hosts stay on the bridge, without a delay.
 */
export async function delayRoutes(testbed: Testbed, hosts: readonly Host[], oneWayMs: number): Promise<void> {
  const line = await startDelayLine(testbed, oneWayMs, 'near', 'far')
  // Busy servers must not prolong the delay.
  setPriority(line.pid(), constants.priority.PRIORITY_HIGHEST)
  // Packets leave the line at a device that has no route back to their source.
  const settings = ['ip_forward=1', 'conf.all.rp_filter=0', 'conf.far.rp_filter=0']
  testbed.switchCommand('sysctl', ['-w', ...settings.map(setting => `net.ipv4.${setting}`)])
  const commands = [
    `address add ${ROUTER}/24 dev br0`,
    // Without ARP, a device sends frames to its own address, so both ends need the same one.
    ...['near', 'far'].map(end => `link set ${end} address ${LINE_MAC_ADDRESS} arp off up`),
    'route add default dev near table 1',
    'rule add iif br0 table 1',
  ]
  testbed.switchCommand('ip', ['-batch', '-'], `${commands.join('\n')}\n`)
  for (const host of hosts) {
    const routes = hosts.filter(other => other !== host).map(other => `route add ${other.address()} via ${ROUTER}\n`)
    host.network('ip', ['-batch', '-'], routes.join(''))
  }
}

/** Delays the frames between a host and the switch, in each direction. */
export async function delayCable(testbed: Testbed, host: number, delayMs: number): Promise<void> {
  const [near, far, bridge] = [`near${host}`, `far${host}`, `cable${host}`]
  await startDelayLine(testbed, delayMs, near, far)
  const commands = [
    `link add ${bridge} up type bridge mcast_snooping 0`,
    `link set v0-${host} master ${bridge}`,
    `link set ${near} master ${bridge} txqueuelen ${TAP_QUEUE_FRAMES} up`,
    `link set ${far} master br0 txqueuelen ${TAP_QUEUE_FRAMES} up`,
  ]
  testbed.switchCommand('ip', ['-batch', '-'], `${commands.join('\n')}\n`)
}

/** Applies a setting of `ip link set`, such as `down`, to the switch ports of these hosts. */
export function setPorts(testbed: Testbed, hosts: readonly number[], setting: string, link = 0): Promise<void> {
  return succeeded(hosts.map(host => testbed.spawnAtSwitch('ip', `link set v${link}-${host} ${setting}`.split(' '))))
}

/** A synchronous command would block this process, and so prolong the short faults of the other rings. */
export async function succeeded(commands: readonly HostProcess[]): Promise<void> {
  for (const command of commands)
    if ((await command.exited) !== 0) throw new Error(`a network command failed: ${command.stderr}`)
}

/** The numbers in each complete line of output that starts with `word`. Throws if the program has exited. */
export function linesOf(program: HostProcess, word: string): number[][] {
  if (!program.running) throw new Error(`a program of the benchmark exited (${program.result}): ${program.stderr}`)
  const lines = program.stdout.split('\n').slice(0, -1)
  return lines.filter(line => line.startsWith(word)).map(line => line.split(' ').slice(1).map(Number))
}

/** Waits for the line of `linesOf` with this index. */
export function lineOf(program: HostProcess, word: string, index: number): Promise<number[]> {
  return until(`the output '${word}'`, OUTPUT_TIMEOUT_MS, () => linesOf(program, word)[index])
}

export async function ready(program: HostProcess): Promise<void> {
  await lineOf(program, 'ready', 0)
}
