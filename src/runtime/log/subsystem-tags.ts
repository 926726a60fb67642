// The numbers that subsystems have in flight data: those of corosync 3.1.7, whose own files are read with the same
// table.

import type { Subsystem } from '../../base/log-types.js'

const TAGS: Readonly<Record<Subsystem, number>> = {
  YKD: 0,
  QUORUM: 1,
  SYNC: 2,
  CFG: 3,
  CMAP: 4,
  CPG: 5,
  PLOAD: 6,
  VOTEQ: 7,
  MAIN: 8,
  QB: 9,
  STATS: 11,
  SERV: 12,
  MON: 13,
  WD: 14,
  TOTEM: 15,
  KNET: 16,
  // The C daemon does not use these numbers.
  CONFDB: 23,
  AMF: 24,
  CKPT: 25,
  CLM: 26,
  EVS: 27,
  EVT: 28,
  LCK: 29,
  MSG: 30,
  TMR: 31,
}
/** libqb marks its own records with this bit. */
const LIBQB = 0x80000000

export function subsystemTag(subsystem: Subsystem): number {
  return TAGS[subsystem]
}

/** The subsystem with this flight data tag; undefined if the tag is unknown. */
export function taggedSubsystem(tag: number): Subsystem | undefined {
  if (tag === LIBQB) return 'QB'
  return (Object.keys(TAGS) as Subsystem[]).find(name => TAGS[name] === tag)
}
