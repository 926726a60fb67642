// A table of the fields of each kind of fault. It is used to parse a schedule, to renumber hosts when one is removed,
// and to shrink a schedule. Every new kind of fault needs a row here. Must not depend on how faults are injected.

import type { Fault, FaultKind } from './faults.js'

/**
 * The type of a fault's field.
 * `host`: a host index. `hosts`: a list of host indices. `pair`: two hosts, both required. `sides`: disjoint lists.
 * `duration`: milliseconds; shorter is milder. `amount`: a positive number, where smaller is not milder.
 * `count`: an integer amount. `damage`: optional disk damage. `link`: a link number.
 * `share`: a fraction from 0 to 1. `key`: a key number, or 0 for none.
 * `packet`: a kind of packet. `fate`: what happens to it.
 */
export type FieldKind =
  | 'host'
  | 'hosts'
  | 'pair'
  | 'sides'
  | 'duration'
  | 'amount'
  | 'count'
  | 'flag'
  | 'damage'
  | 'link'
  | 'share'
  | 'key'
  | 'packet'
  | 'fate'

type FieldsOf<K extends FaultKind> = Readonly<Record<Exclude<keyof Extract<Fault, { kind: K }>, 'kind'>, FieldKind>>

export const FAULT_FIELDS: { readonly [K in FaultKind]: FieldsOf<K> } = {
  partition: { sides: 'sides', forMs: 'duration' },
  cut: { from: 'host', to: 'host', forMs: 'duration' },
  freeze: { from: 'host', to: 'host', forMs: 'duration' },
  clog: { from: 'host', to: 'host', forMs: 'duration' },
  swizzle: { hosts: 'hosts', back: 'hosts', everyMs: 'duration', forMs: 'duration' },
  latency: { from: 'host', to: 'host', extraMs: 'duration', forMs: 'duration' },
  bandwidth: { hosts: 'hosts', bytesPerMs: 'amount', queueBytes: 'count', forMs: 'duration' },
  mtu: { hosts: 'pair', bytes: 'count', forMs: 'duration' },
  overflow: { host: 'host', readMs: 'amount', bufferBytes: 'count', forMs: 'duration' },
  pause: { host: 'host', forMs: 'duration', inputFirst: 'flag' },
  crash: { host: 'host', forMs: 'duration', disk: 'damage' },
  stray: { host: 'host', forMs: 'duration', lateMs: 'duration' },
  poweroff: { host: 'host', forMs: 'duration' },
  reject: { host: 'host', senders: 'hosts', link: 'link', forMs: 'duration' },
  firewall: { hosts: 'hosts', link: 'link', count: 'count', incoming: 'flag', outgoing: 'flag', forMs: 'duration' },
  forge: { from: 'host', to: 'host', everyMs: 'duration', forMs: 'duration' },
  leave: { host: 'host', forMs: 'duration' },
  interface: { host: 'host' },
  link: { link: 'link', senders: 'hosts', receivers: 'hosts', loss: 'share', extraMs: 'duration', forMs: 'duration' },
  linkmtu: { link: 'link', hosts: 'pair', bytes: 'count', told: 'flag', forMs: 'duration' },
  relink: { link: 'link', forMs: 'duration' },
  rekey: { key: 'key', everyMs: 'duration' },
  packets: {
    packet: 'packet',
    senders: 'hosts',
    receivers: 'hosts',
    share: 'share',
    fate: 'fate',
    delayMs: 'duration',
    forMs: 'duration',
  },
  fastpath: { hosts: 'hosts', forMs: 'duration' },
}

export const FAULT_KINDS = Object.keys(FAULT_FIELDS) as FaultKind[]

export function fieldKinds(kind: FaultKind): [name: string, kind: FieldKind][] {
  return Object.entries(FAULT_FIELDS[kind])
}

export function fieldOf(fault: Fault, name: string): unknown {
  return (fault as unknown as Record<string, unknown>)[name]
}

export function withField(fault: Fault, name: string, value: unknown): Fault {
  return { ...fault, [name]: value } as Fault
}

/** Returns a copy of the fault without the given optional field. */
export function withoutField(fault: Fault, name: string): Fault {
  return Object.fromEntries(Object.entries(fault).filter(([other]) => other !== name)) as unknown as Fault
}

/** Returns the fault with its host indices remapped, or undefined if too few of its hosts remain. */
export function renumbered(fault: Fault, indexOf: (host: number) => number | undefined): Fault | undefined {
  const left = (hosts: readonly number[]) => hosts.map(indexOf).filter(host => host !== undefined)
  let result = fault
  for (const [name, kind] of fieldKinds(fault.kind)) {
    const value = fieldOf(fault, name)
    if (kind === 'host') {
      const [host] = left([value as number])
      if (host === undefined) return undefined
      result = withField(result, name, host)
    } else if (kind === 'hosts' || kind === 'pair') {
      const hosts = left(value as number[])
      if (hosts.length < (kind === 'pair' ? 2 : 1)) return undefined
      result = withField(result, name, hosts)
    } else if (kind === 'sides') {
      const sides = (value as number[][]).map(left).filter(side => side.length > 0)
      if (sides.length < 2) return undefined
      result = withField(result, name, sides)
    }
  }
  return result
}
