// Operations in which disks fill up, fail, hang or slow down. The checker verifies that no acknowledged write is lost.
// These add liveness: the others continue and know of the sick disk, and its replica stays active and returns.

import { CommitViolation } from '../checker.js'
import type { OperatedNode } from './cluster.js'
import type { DiskFault } from './node-disk.js'
import { excuseCrashes } from './operations.js'
import type { Operator, Turns } from './operator.js'
import { TURNS_PER_SECOND } from './process.js'

const FAULTS: readonly DiskFault[] = ['full', 'failing', 'hung', 'slow']
const STEPWISE = [
  'loading',
  'sending',
  'receiving',
  'catching up',
  'restoring',
  'writing a new log',
  'rewriting',
] as const

export function setDiskFault({ cluster }: Operator, node: OperatedNode, fault: DiskFault | undefined): void {
  cluster.tell(`the disk of node ${node.id} is ${fault ?? 'healthy'}`)
  if (fault !== undefined) cluster.checker.sights.add(`disk ${fault}`)
  node.hadDiskFault ||= fault === 'failing'
  node.disk?.setFault(fault)
}

/** A whole history. The plan must give all voters a directory. */
export function* diskFaultHistory(operator: Operator): Turns {
  yield* operator.recover()
  yield* operator.prng.pick([oneSickDisk, diskStorm, faultsDuringSteps])(operator)
  yield* operator.recover()
}

export function* oneSickDisk(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, voters, plan, processes } = cluster
  const [sick, healthy] = prng.shuffled(voters) as [OperatedNode, OperatedNode]
  const takesOver = voters.length === 2 && plan.quorum !== undefined
  yield* operator.wait(TURNS_PER_SECOND / 4)
  setDiskFault(operator, sick, prng.pick(FAULTS))
  yield* operator.expect('all replicas work around the sick disk', () => {
    if (cluster.turns % (TURNS_PER_SECOND / 4) === 0) cluster.write(healthy)
    const inactive = processes.find(({ replica }) => replica.state !== 'active')
    if (inactive !== undefined) throw new CommitViolation(`${inactive.name} is not active beside a sick disk`)
    return processes.every(({ replica }) =>
      takesOver ? !replica.voters.includes(sick.id) : replica.status.missingVoters.includes(sick.id),
    )
  })
  if (takesOver || voters.length > 2) {
    yield* operator.expectWrites(nodes)
    if (prng.chance(0.3)) cluster.renewRing(sick)
    yield* operator.expectWrites(nodes)
  }
  if (takesOver) cluster.checker.sights.add('continued alone')
  if (takesOver && prng.chance(0.7)) yield* lossOfTheHealthyNode(operator, sick, healthy)
  for (const node of voters) setDiskFault(operator, node, undefined)
}

/** The node that has continued alone loses power or its disk. The other must wait, even when it can write again. */
function* lossOfTheHealthyNode(operator: Operator, sick: OperatedNode, healthy: OperatedNode): Turns {
  const { cluster, prng } = operator
  excuseCrashes(operator)
  if (cluster.plan.commitsInMemory || prng.chance(0.5)) cluster.cutPower(healthy)
  else setDiskFault(operator, healthy, prng.pick(['failing', 'hung']))
  if (prng.chance(0.5)) cluster.cutPower(sick)
  setDiskFault(operator, sick, undefined)
  yield* operator.start([sick])
  if (yield* operator.tryWrites([sick], 3 * TURNS_PER_SECOND)) {
    throw new CommitViolation(`node ${sick.id} continues without the disk of node ${healthy.id}`)
  }
}

/** Any disks fail and recover in turn, while nodes compact their logs, crash and are partitioned. */
export function* diskStorm(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes } = cluster
  excuseCrashes(operator)
  for (let faults = 4 + prng.int(10); faults > 0; faults--) {
    const node = prng.pick(nodes)
    const roll = prng.float()
    if (roll < 0.5) {
      for (const each of nodes) if (prng.chance(0.6)) setDiskFault(operator, each, undefined)
      if (roll < 0.35) setDiskFault(operator, node, prng.pick(FAULTS))
      if (prng.chance(0.5)) yield* operator.wait(TURNS_PER_SECOND)
    } else if (roll < 0.6) cluster.partition(prng.chance(0.6) ? [node] : [])
    else if (roll < 0.7) cluster.renewRing(node)
    else if (roll < 0.75) cluster.stop(node)
    else {
      if (prng.chance(0.5)) {
        node.disk?.compact()
        yield* operator.wait(prng.int(20))
      }
      if (prng.chance(0.5)) cluster.kill(node)
      else cluster.cutPower(node)
    }
    for (const each of nodes) if (prng.chance(0.6)) cluster.start(each)
    if (node.process?.replica.state === 'active' && node.stopping === undefined) cluster.write(node)
    yield* operator.pause()
  }
  for (const node of nodes) setDiskFault(operator, node, undefined)
}

/** A node returns under load, and a fault hits the first replica that is in the middle of a chosen operation. */
function* faultsDuringSteps(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes } = cluster
  excuseCrashes(operator)
  for (let round = 0; round < 3; round++) {
    const operation = prng.pick(STEPWISE)
    const node = prng.pick(nodes)
    if (operation === 'rewriting') setDiskFault(operator, node, 'full')
    else cluster.kill(node)
    yield* operator.wait(TURNS_PER_SECOND / 4)
    for (const each of nodes) setDiskFault(operator, each, undefined)
    for (const each of nodes) cluster.start(each)
    let victim: OperatedNode | undefined
    for (let turn = 0; turn < TURNS_PER_SECOND && victim === undefined; turn++) {
      const writer = prng.pick(nodes)
      if (writer.process?.replica.state === 'active' && prng.chance(0.3)) cluster.write(writer)
      yield
      victim = nodes.find(({ process }) => process?.steps?.has(operation) && prng.chance(0.5))
    }
    if (victim === undefined) continue
    const roll = prng.float()
    if (roll < 0.35) cluster.cutPower(victim)
    else if (roll < 0.65) cluster.renewRing(victim)
    else setDiskFault(operator, victim, 'failing')
    yield* operator.pause()
  }
  for (const node of nodes) setDiskFault(operator, node, undefined)
}
