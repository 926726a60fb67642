// Schedules in which replicas report their storage outside the order of the ring.

import assert from 'node:assert/strict'
import type { ReplicaCode } from './code.js'
import { inputOf, type Message, messageOf, typeOf } from './inputs.js'
import { MODES, type Mode } from './modes.js'
import { Script } from './script.js'

const maps = MODES['direct-maps']
const locks = MODES['direct-locks']
const voters = MODES['direct-voters']
const twoNodes = MODES['direct-two-nodes']
/** The offsets of two fields of a report. */
const DIRECTORY_INCARNATION_AT = 36
const CHECKSUM_AT = 40

/** Starts with the write 'a', and without a report that is put off. */
class ReportScript extends Script {
  #types: string[] = []

  constructor(code: ReplicaCode, mode: Mode) {
    super([code], mode, 'running')
    this.wait(1)
    const { setup } = this.cluster
    const { onSent } = setup
    setup.onSent = message => {
      this.#types.push(`${typeOf(message)} ${message.from.nodeId}`)
      onSent!(message)
    }
  }

  /** Asserts which messages have been sent since the last call, each as `TYPE NODE`. */
  assertSent(expected: readonly string[], pattern = /./): this {
    assert.deepEqual(this.#types.filter(text => pattern.test(text)).sort(), expected.toSorted())
    this.#types = []
    return this
  }

  forgetSent(): this {
    this.#types = []
    return this
  }

  assertApplied(node: number, applied: string): this {
    assert.equal(this.appliedOn(node - 1), applied)
    return this
  }

  /** Replaces the direct reports that are in flight to a node. */
  inFlight(node: number, edit: (reports: readonly Message[]) => readonly Message[]): this {
    const { network } = this.cluster
    network.setDirectReports(node - 1, edit(network.directReports(node - 1)))
    return this
  }

  give(node: number, kind: 'disk error' | 'disk stall' | 'flush' | 'probe' | 'depart' | 'report timeout'): this {
    this.cluster.input(node - 1, inputOf({ kind }))
    return this.run()
  }
}

const fromAll = (type: string) => [1, 2, 3].map(node => `${type} ${node}`)
const onlyFrom = (node: number) => (reports: readonly Message[]) => reports.filter(({ from }) => from.nodeId === node)

/** Node 1 has written 'b', which 1 and 2 have stored. Their reports are still in flight to 1. */
function storedByTwo(code: ReplicaCode, mode: Mode = maps): ReportScript {
  return new ReportScript(code, mode).run('pause direct 1', 'pause disk 3', 'write 1').assertApplied(2, 'a b ')
}

function withFlippedBit(code: ReplicaCode, at: number): ReportScript {
  const flip = ({ from, bytes }: Message) =>
    messageOf(from, from.nodeId === 2 ? bytes.with(at, bytes[at]! ^ 64) : bytes)
  return storedByTwo(code)
    .inFlight(1, reports => reports.map(flip))
    .run('resume direct 1')
    .assertApplied(1, 'a ')
    .run('report timeout 1')
    .assertApplied(1, 'a b ')
}

export const DIRECT_REPORT_HISTORIES = {
  'only commands, and one acknowledgement a second, pass through the ring': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('write 1')
      .assertSent(['COMMAND 1', ...fromAll('DIRECT_STORED')])
      .run('write 2')
      .assertSent(['COMMAND 2', ...fromAll('DIRECT_STORED')])
      .assertApplied(3, 'a b c ')
      .wait(1)
      .assertSent(fromAll('STORED'))
      .wait(3)
      .assertSent([]),

  'a service that commits in memory sends only its commands, plus one acknowledgement a second': (code: ReplicaCode) =>
    new ReportScript(code, locks).run('write 1').assertSent(['COMMAND 1']).wait(3).assertSent(fromAll('STORED')),

  'a replica whose disk lags periodically sends an acknowledgement or a log checksum, but not both': (
    code: ReplicaCode,
  ) =>
    new ReportScript(code, locks)
      .run('write 1')
      .run('pause disk 3', 'write 1')
      .forgetSent()
      .wait(1)
      .assertSent(fromAll('STORED'))
      .wait(3)
      .assertSent(['CHECKSUM 3']),

  'a flush gets the acknowledgements without waiting for a timer, even from a slow disk': (code: ReplicaCode) =>
    new ReportScript(code, locks)
      .run('pause disk 2', 'write 1')
      .give(1, 'flush')
      .assertSent(['COMMAND 1', 'STORED_REQUEST 1', 'STORED 1', 'STORED 3'])
      .run('resume disk 2')
      .assertSent(['STORED 2']),

  'a health check of the voters requests their acknowledgements only once': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('write 1')
      .forgetSent()
      .give(1, 'probe')
      .give(1, 'probe')
      .assertSent(['STORED_REQUEST 1', ...fromAll('STORED')]),

  'acknowledgements that already went through the ring are not repeated': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('direct: switch', 'write 1')
      .assertApplied(1, 'a b ')
      .forgetSent()
      .wait(2)
      .assertSent([]),

  'a replica requests lost acknowledgements through the ring': (code: ReplicaCode) =>
    storedByTwo(code)
      .inFlight(1, onlyFrom(1))
      .run('resume direct 1')
      .assertApplied(1, 'a ')
      .run('report timeout 1')
      .assertApplied(1, 'a b ')
      .forgetSent()
      .run('write 1')
      .assertSent(['COMMAND 1', 'DIRECT_STORED 1', 'DIRECT_STORED 2']),

  'a diskless replica that has lost all acknowledgements requests them through the ring': (code: ReplicaCode) =>
    new ReportScript(code, { ...maps, nonVoter: 3, diskless: 3 })
      .run('write 1')
      .run('pause direct 3', 'write 1')
      .run('report timeout 3')
      .assertApplied(3, 'a b c '),

  'a replica that has lost all acknowledgements requests them even if its last commit went through the ring': (
    code: ReplicaCode,
  ) =>
    new ReportScript(code, { ...maps, nonVoter: 3, diskless: 3 })
      .run('pause direct 3', 'write 1')
      .wait(1)
      .assertApplied(3, 'a b ')
      .run('write 1')
      .assertApplied(3, 'a b ')
      .give(3, 'report timeout')
      .assertApplied(3, 'a b c '),

  'a replica whose disk has failed requests acknowledgements through the ring': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('write 1')
      .give(3, 'disk error')
      .run('pause direct 3', 'write 3')
      .run('report timeout 3')
      .assertApplied(3, 'a b c '),

  'a replica that acknowledged through the ring asks its peers to acknowledge through the ring too': (
    code: ReplicaCode,
  ) =>
    new ReportScript(code, maps)
      .run('write 1')
      .run('pause direct 3', 'pause disk 3', 'write 3')
      .run('direct: switch', 'resume disk 3')
      .run('report timeout 3')
      .assertApplied(3, 'a b c '),

  'a replica requests missing acknowledgements on a timeout even if its term is not stable': (code: ReplicaCode) =>
    storedByTwo(code, voters)
      .run('pause send 2', '1 toggles voter 3')
      .run('resume direct 1')
      .forgetSent()
      .run('report timeout 1')
      .assertSent(['STORED_REQUEST 1']),

  'a replica counts the acknowledgements even if a frozen peer has sent no log checksum': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('kill 3')
      .wait(2)
      .run('stall 2')
      .run('start 3')
      .wait(10)
      .run('write 3')
      .assertApplied(3, 'a b '),

  'a replica can flush even if a diskless peer has sent no log checksum': (code: ReplicaCode) =>
    new ReportScript(code, { ...locks, nodes: [1, 2, 3, 4], nonVoter: 4, diskless: 4 })
      .run('kill 3')
      .wait(2)
      .run('start 3')
      .run('write 3')
      .forgetSent()
      .give(3, 'flush')
      .assertSent(['STORED_REQUEST 3', 'STORED 1', 'STORED 2', 'STORED 3']),

  'the peer of a replica with a stalled disk starts a new term only when a write waits for that disk': (
    code: ReplicaCode,
  ) =>
    new ReportScript(code, twoNodes)
      .run('write 1')
      .forgetSent()
      .give(2, 'disk stall')
      .assertSent(['DISK 2'])
      .run('pause disk 2', 'write 1')
      .assertSent(['OPEN 1'], /OPEN/),

  'the peer of a replica with a failed disk starts a new term even if no write is pending': (code: ReplicaCode) =>
    new ReportScript(code, twoNodes)
      .run('write 1')
      .run('pause disk 2')
      .forgetSent()
      .give(2, 'disk error')
      .assertSent(['OPEN 1'], /OPEN/),

  'one acknowledgement through the ring and one direct one add up to a majority': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('pause disk 2', 'pause disk 3', 'write 1')
      .run('direct: switch', 'resume disk 2')
      .assertApplied(1, 'a b '),

  'a delayed acknowledgement does not override one that covers more of the log': (code: ReplicaCode) =>
    storedByTwo(code)
      .run('write 1')
      .inFlight(1, reports => [...onlyFrom(2)(reports).toReversed(), ...onlyFrom(1)(reports)])
      .run('resume direct 1')
      .assertApplied(1, 'a b c '),

  'an acknowledgement that arrives before its log entry counts only once all nodes have that entry': (
    code: ReplicaCode,
  ) =>
    new ReportScript(code, maps)
      .run('pause read 3', 'pause disk 3', 'write 1')
      .run('resume read 3')
      .assertApplied(3, 'a ')
      .run('resume disk 3')
      .assertApplied(3, 'a b '),

  'an acknowledgement with a different log checksum is ignored': (code: ReplicaCode) =>
    withFlippedBit(code, CHECKSUM_AT),

  'an acknowledgement from a different state directory is ignored': (code: ReplicaCode) =>
    withFlippedBit(code, DIRECTORY_INCARNATION_AT),

  'a disk error invalidates the acknowledgements in flight': (code: ReplicaCode) =>
    storedByTwo(code).give(2, 'disk error').run('resume direct 1').assertApplied(1, 'a '),

  'an acknowledgement from before a restart is ignored, and does not evict the new process': (code: ReplicaCode) =>
    storedByTwo(code)
      .run('kill 2')
      .run('start 2', 'resume disk 3')
      .run('pause disk 3', 'resume direct 1')
      .forgetSent()
      .run('write 1')
      .assertSent(['COMMAND 1', 'DIRECT_STORED 1', 'DIRECT_STORED 2'])
      .assertApplied(1, 'a b c '),

  'a closing replica repeats its last acknowledgement through the ring': (code: ReplicaCode) =>
    storedByTwo(code).inFlight(1, onlyFrom(1)).run('resume direct 1').give(2, 'depart').assertApplied(1, 'a b '),

  'a replica with a slow disk acknowledges the start of a term through the ring': (code: ReplicaCode) =>
    new ReportScript(code, maps).run('pause disk 3', 'ring 123 safe').run('resume disk 3').assertServing(2),

  'acknowledgements fall back to the ring during a change of voters': (code: ReplicaCode) =>
    new ReportScript(code, voters)
      .run('pause disk 2', 'pause disk 3', '1 toggles voter 3')
      .forgetSent()
      .run('write 1')
      .assertSent(['COMMAND 1', 'STORED 1']),

  'a direct acknowledgement that arrives during a change of voters is ignored': (code: ReplicaCode) =>
    storedByTwo(code, voters).run('pause send 2', '1 toggles voter 3').run('resume direct 1').assertApplied(1, 'a '),

  'acknowledgements fall back to the ring during a state transfer': (code: ReplicaCode) =>
    new ReportScript(code, maps)
      .run('kill 3')
      .move('start 3')
      .until(/^1: (MARKER|CATCH_UP)/)
      .run('stall 3')
      .forgetSent()
      .run('write 1')
      .assertSent(['COMMAND 1', 'STORED 1', 'STORED 2']),

  'acknowledgements fall back to the ring if a member runs the C daemon': (code: ReplicaCode) =>
    new ReportScript(code, { ...maps, agreed: [3] }).run('write 1').assertSent(fromAll('STORED'), /STORED/),

  "a late direct acknowledgement is not counted among the view's totally ordered messages": (code: ReplicaCode) =>
    new ReportScript(code, { ...maps, agreed: [3] })
      .run('kill 3')
      .run('ring 123 safe')
      .forgetSent()
      .run('pause direct 1', 'write 1')
      .assertSent(['DIRECT_STORED 1', 'DIRECT_STORED 2'], /STORED/)
      .run('start 3')
      .forgetSent()
      .run('resume direct 1')
      .assertSent([]),
}
