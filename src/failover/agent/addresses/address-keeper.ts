// Adds, refreshes, announces and removes the floating addresses of one agent, and watches their interfaces. In: the
// agent's latest request. Out: changes in the kernel, and a report.
//
// A refresh that a freeze has delayed would add the address again, after another node has taken over. So the clock is
// read and used under a timer with which the kernel kills this process (address-keeper-program.ts).

import type { InterfaceDump, NetworkLink } from '../../../base/sys/netlink.js'
import { formatIp, parseIp } from '../../../engine/config/ip.js'
import type { Host } from '../host/host.js'
import { announcementsOf } from './address-announcements.js'
import {
  addressesBeside,
  copiesOfAddress,
  linkOfAddress,
  linkProblemOf,
  removeFloatingAddress,
} from './address-interfaces.js'
import { ADDRESS_CALL_MS, nextLifetime } from './address-lifetime.js'
import type { AddressTask, KeeperReport, KeeperRequest } from './address-messages.js'
import { takenSentence } from './address-messages.js'

const READ_INTERFACES_MS = 250
/** The pause between announcements doubles from the first value to the second. */
const ANNOUNCE_FIRST_MS = 250
const ANNOUNCE_MAX_MS = 10_000
const UNANNOUNCED = { announceAt: 0, pauseMs: ANNOUNCE_FIRST_MS }

interface Progress {
  /** The end of the lifetime that was last set, or 0. */
  expiresAt: number
  announceAt: number
  pauseMs: number
}

export class AddressKeeper {
  readonly #host: Host
  readonly #progress = new Map<number, Progress>()
  readonly #warned = new Set<string>()
  #dump: InterfaceDump | undefined
  #readAt = 0

  constructor(host: Host) {
    this.#host = host
  }

  /** Call this for each request, and every ADDRESS_TICK_MS. */
  step(request: KeeperRequest): KeeperReport {
    const { watched, tasks } = request
    const report: KeeperReport = { links: {}, taken: [], tasks: {}, warnings: [] }
    if (this.#host.uptimeMs() >= this.#readAt + READ_INTERFACES_MS) this.#dump = undefined
    for (const id of this.#progress.keys()) if (tasks.every(task => task.id !== id)) this.#progress.delete(id)
    for (const task of tasks) report.tasks[task.id] = orErrorText(() => this.#perform(task, request, report.warnings))
    for (const [key, address] of Object.entries(watched)) {
      const isOwn = tasks.some(task => task.address.ip === address.ip)
      report.links[key] = orErrorText(() => {
        const dump = this.#interfaces()
        if (isOwn || copiesOfAddress(dump, address).length === 0) return linkProblemOf(dump, address) ?? null
        report.taken.push(key)
        return takenSentence(address.ip)
      })
    }
    return report
  }

  #interfaces(): InterfaceDump {
    if (this.#dump === undefined) this.#readAt = this.#host.uptimeMs()
    this.#dump ??= this.#host.native.readInterfaces()
    return this.#dump
  }

  #perform({ id, address, goal }: AddressTask, { lease, watched }: KeeperRequest, warnings: string[]): boolean {
    if (goal === 'removed') {
      removeFloatingAddress(this.#host, this.#host.native.readInterfaces(), address)
      this.#dump = undefined
      return true
    }
    const progress = this.#progress.get(id) ?? { expiresAt: 0, ...UNANNOUNCED }
    this.#progress.set(id, progress)
    const dump = this.#interfaces()
    const link = linkOfAddress(dump, address)
    if (link === undefined) throw new Error(linkProblemOf(dump, address))
    const [copy] = copiesOfAddress(dump, address)
    if (copy === undefined && progress.expiresAt > 0) {
      if (this.#host.uptimeMs() < lease.until)
        warnings.push(`the address ${address.ip} has disappeared from ${link.name}`)
      Object.assign(progress, { expiresAt: 0 }, UNANNOUNCED)
    }
    const { bytes, family } = parseIp(address.ip)!
    const floating = Object.values(watched).map(({ ip }) => parseIp(ip)!.text)
    const hasRoute = addressesBeside(dump, address).some(each => !floating.includes(formatIp(each.address)))
    const entry = copy ?? { index: link.index, address: bytes, prefixLength: address.prefixLength }
    const warning = progress.expiresAt === 0 && family === 4 ? promoteSecondaries(this.#host, link) : undefined
    if (warning !== undefined && !this.#warned.has(warning)) {
      this.#warned.add(warning)
      warnings.push(warning)
    }
    this.#host.native.runOrBeKilled(ADDRESS_CALL_MS, () => {
      const now = this.#host.uptimeMs()
      if (now >= lease.until) return
      const seconds = goal === 'permanent' ? Number.POSITIVE_INFINITY : nextLifetime(lease, progress.expiresAt, now)
      if (seconds > 0) {
        this.#host.native.replaceAddress(entry, seconds, hasRoute)
        progress.expiresAt = now + 1000 * seconds
        if (copy === undefined) this.#dump = undefined
      }
      if (!link.hasCarrier) Object.assign(progress, UNANNOUNCED)
      else if (now >= progress.announceAt && now < progress.expiresAt) {
        announce(this.#host, bytes, link)
        progress.announceAt = now + progress.pauseMs
        progress.pauseMs = Math.min(2 * progress.pauseMs, ANNOUNCE_MAX_MS)
      }
    })
    return progress.expiresAt > 0
  }
}

/**
 * A floating address that is added before the host's own becomes the primary one of its subnet. By default, Linux
 * removes all others with it. Returns a warning if that cannot be prevented.
 */
function promoteSecondaries(host: Host, { name }: NetworkLink): string | undefined {
  const fileOf = (scope: string): string => `/proc/sys/net/ipv4/conf/${scope}/promote_secondaries`
  try {
    host.files.writeFileSync(fileOf(name), '1')
    return undefined
  } catch (error) {
    // Containers may not write the setting, and the address works without it.
    if ([name, 'all'].some(scope => orErrorText(() => host.files.readFileSync(fileOf(scope), 'latin1').trim()) === '1'))
      return undefined
    return `removing a floating address may remove other addresses of ${name}: ${(error as Error).message}`
  }
}

function announce(host: Host, ip: Uint8Array, { name, index, mac }: NetworkLink): void {
  if (mac === undefined) return
  const forwarding = `/proc/sys/net/ipv6/conf/${name}/forwarding`
  const isRouter = host.files.existsSync(forwarding) && Number(host.files.readFileSync(forwarding, 'latin1')) !== 0
  try {
    for (const packet of announcementsOf(ip, mac, isRouter)) host.native.sendEthernet(index, packet)
  } catch (error) {
    // A packet that a full queue drops is repeated later. Without the socket, none is ever sent.
    if ((error as NodeJS.ErrnoException).syscall !== 'sendto(packet)') throw error
  }
}

function orErrorText<Result>(act: () => Result): Result | string {
  try {
    return act()
  } catch (error) {
    return (error as Error).message
  }
}
