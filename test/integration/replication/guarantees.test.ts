// Replicas, witnesses and directories with different guarantees meet on whole nodes.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ReplicaOptions } from '../../../src/replication/replicate.js'
import { applicationDiskOf } from '../../../src/replication/storage/default-folder.js'
import { witness } from '../../../src/replication/witness.js'
import { DiaryNodes, type DiaryReplica, GUARANTEES } from '../../support/replication/diary-nodes.js'

type Kind = keyof typeof GUARANTEES | 'witness'
type Started = { readonly replica: { readonly state: string; active(): Promise<void>; close(): Promise<void> } }

const KINDS: readonly Kind[] = ['optimistic', 'memory', 'unsynced', 'synced', 'witness']
const familyOf = (kind: Kind) => (kind === 'optimistic' || kind === 'synced' ? kind : 'not durable')

/** The advice for a replica of one kind that meets another. */
function advice(own: Kind, met: Kind): RegExp {
  if (own === 'optimistic') return /quorum: 'majority'/
  if (met === 'optimistic') return /quorum: 0/
  if (met === 'synced' && own !== 'witness') return /fsync: true/
  return /(?=.*witness).*fsync: false or memoryOnly/
}

async function start(nodes: DiaryNodes, nodeId: number, kind: Kind, name: string, more: ReplicaOptions = {}) {
  if (kind !== 'witness') return nodes.open(nodeId, { ...GUARANTEES[kind], ...more }, name)
  return { replica: await nodes.test.advanceUntil(witness(nodes.test.node(nodeId), name)) }
}

async function refused(nodes: DiaryNodes, starting: Started | Promise<Started>, message: RegExp): Promise<void> {
  await assert.rejects(async () => nodes.does([(await starting).replica.active()]), message)
}

/** Makes the node report that it stores nothing, as if its own state folder had been replaced. */
function reportNoDirectories(nodes: DiaryNodes, nodeId: number): void {
  applicationDiskOf(nodes.test.node(nodeId)).stored = undefined
}

const diariesOf = (all: readonly Started[]) => all.filter((each): each is DiaryReplica => 'diary' in each)

describe('a replica or witness that joins running replicas', () => {
  for (const [newcomer, ...others] of [
    [4, 1, 2, 3],
    [1, 2, 3, 4],
  ]) {
    for (const running of KINDS) {
      it(`on node ${newcomer} continues or names their option, and leaves them undisturbed: ${running}`, async t => {
        const nodes = await DiaryNodes.start(t, 4)
        for (const kind of KINDS) {
          const all: Started[] = []
          for (const [i, nodeId] of others.entries())
            all.push(await start(nodes, nodeId, running === 'witness' && i < 2 ? 'unsynced' : running, kind))
          await nodes.does(all.map(({ replica }) => replica.active()))
          const old = diariesOf(all)
          await nodes.write(old, 'a', 'a')
          for (const { states } of old) states.length = 0

          const late = await start(nodes, newcomer!, kind, kind)
          const fits = familyOf(kind) === familyOf(running)
          const [began, during] = [nodes.test.now(), old[0]!.replica.submit('b')]
          await nodes.does([during])
          assert.ok(nodes.test.now() - began < 100, `beside ${kind}, a command took ${nodes.test.now() - began} ms`)
          if (fits) await nodes.does([late.replica.active()])
          else await refused(nodes, late, advice(kind, running))
          await nodes.write(diariesOf(fits ? [...all, late] : all), 'c', 'abc')
          const allowed = running === 'optimistic' ? ['active', 'electing'] : ['active']
          assert.deepEqual(
            old.flatMap(({ states }) => states).filter(state => !allowed.includes(state)),
            [],
            kind,
          )
          await nodes.closeAll([late, ...all])
        }
      })
    }
  }
})

describe('replicas that disagree at their first start', () => {
  it('store no state, so that either side can be corrected', async t => {
    const nodes = await DiaryNodes.start(t)
    const first = await nodes.open(1)
    await refused(nodes, nodes.open(2, GUARANTEES.memory), /fsync: true/)
    await nodes.test.advance(5000)
    await nodes.closeAll([first])
    await nodes.write(await nodes.openAll([1, 2, 3], GUARANTEES.memory), 'a', 'a')
  })

  for (const [lone, ...pair] of [
    [1, 2, 3],
    [3, 1, 2],
  ]) {
    for (const isFirst of [true, false]) {
      it(`refuse one side, which can then join, if node ${lone} differs and starts ${isFirst ? 'first' : 'last'}`, async t => {
        const nodes = await DiaryNodes.start(t)
        for (const ofPair of KINDS.filter(kind => kind !== 'witness')) {
          for (const ofLone of KINDS.filter(kind => familyOf(kind) !== familyOf(ofPair))) {
            const name = `${ofLone} and ${ofPair}`
            const kindOf = (nodeId: number) => (nodeId === lone ? ofLone : ofPair)
            const order = isFirst ? [lone!, ...pair] : [...pair, lone!]
            const all = new Map<number, Started>()
            for (const nodeId of order) all.set(nodeId, await start(nodes, nodeId, kindOf(nodeId), name))
            await nodes.test.advance(5000)

            // An optimistic replica has a state at once, and a witness that starts first rules out fsync.
            const first = kindOf(order[0]!)
            const optimisticWins = first === 'optimistic'
            const hasOptimistic = [ofLone, ofPair].includes('optimistic')
            const loneWins = hasOptimistic
              ? optimisticWins === (ofLone === 'optimistic')
              : ofLone === 'witness' && isFirst
            const winner = loneWins ? ofLone : ofPair
            for (const nodeId of loneWins ? pair : [lone!]) {
              await refused(nodes, all.get(nodeId)!, advice(kindOf(nodeId), winner))
              all.set(nodeId, await start(nodes, nodeId, winner === 'witness' ? 'unsynced' : winner, name))
            }
            await nodes.does([...all.values()].map(({ replica }) => replica.active()))
            await nodes.write(diariesOf([...all.values()]), 'a', 'a')
            await nodes.closeAll([...all.values()])
          }
        }
      })
    }
  }
})

describe('a state on disk', () => {
  for (const stored of ['synced', 'unsynced'] as const) {
    const other = stored === 'synced' ? 'unsynced' : 'synced'

    it(`in the default folder is named by every call that would ignore it: ${stored}`, async t => {
      const nodes = await DiaryNodes.start(t)
      const all = await nodes.openAll([1, 2, 3], GUARANTEES[stored])
      await nodes.write(all, 'a', 'a')
      await nodes.closeAll(all)
      const named = /has a state in .*replica-diary, which .* would ignore.*quorum: 'majority', and without directory/
      for (const options of [{ quorum: 0 }, { quorum: 1 }, { memoryOnly: true }, { directory: 'elsewhere' }])
        await assert.rejects(nodes.open(1, options), named)
      await assert.rejects(start(nodes, 1, 'witness', 'diary'), named)
      await nodes.write(await nodes.openAll([1, 2, 3], GUARANTEES[stored]), 'b', 'ab')
    })

    for (const wrong of [[1], [3], [1, 2], [2, 3]]) {
      it(`survives a start with other guarantees on ${wrong.join(' and ')}, in both orders: ${stored}`, async t => {
        const nodes = await DiaryNodes.start(t)
        const right = [1, 2, 3].filter(nodeId => !wrong.includes(nodeId))
        // With an explicit directory, only the other replicas can tell that a state exists.
        const kinds = KINDS.filter(kind => familyOf(kind) !== familyOf(stored) && kind !== 'optimistic')
        for (const kind of kinds) {
          for (const isFirst of [true, false]) {
            // A majority without any trace of the state cannot be told from a first start.
            if (isFirst && wrong.length > 1 && kind === 'memory') continue
            const name = `${kind} ${isFirst}`
            const own = { ...GUARANTEES[stored], directory: name }
            const before = await nodes.openAll([1, 2, 3], own, name)
            await nodes.write(before, 'a', 'a')
            await nodes.closeAll(before)

            const all = new Map<number, Started>()
            for (const group of isFirst ? [wrong, right] : [right, wrong]) {
              for (const nodeId of group) {
                const more = kind === other ? { directory: name } : {}
                all.set(
                  nodeId,
                  await (group === right ? nodes.open(nodeId, own, name) : start(nodes, nodeId, kind, name, more)),
                )
              }
              await nodes.test.advance(5000)
            }
            for (const nodeId of wrong) {
              await refused(nodes, all.get(nodeId)!, advice(kind, stored))
              all.set(nodeId, await nodes.open(nodeId, own, name))
            }
            // A replica that has just opened must wait for the quorum. One whose timeout has expired rejects at once.
            await nodes.write(diariesOf([...wrong, ...right].map(nodeId => all.get(nodeId)!)), 'b', 'ab')
            await nodes.closeAll([...all.values()])
          }
        }
      })
    }

    it(`is kept while optimistic replicas run under its name: ${stored}`, async t => {
      const nodes = await DiaryNodes.start(t)
      const own = { ...GUARANTEES[stored], directory: 'own' }
      // Replicas without fsync would wait for a reported directory.
      reportNoDirectories(nodes, 1)
      const before = await nodes.openAll([1, 2, 3], own)
      await nodes.write(before, 'a', 'a')
      await nodes.closeAll(before)
      const optimistic = await nodes.openAll([1], GUARANTEES.optimistic)
      await nodes.write(optimistic, 'x', 'x')
      const after = await nodes.openAll([2, 3], own)
      await nodes.write(after, 'b', 'ab')
      await nodes.write(optimistic, 'y', 'xy')
      assert.match(
        nodes.logged.join('\n'),
        /2: .*on node 1 runs a replica 'diary' whose quorum is no majority.*quorum: 0/,
      )
    })
  }

  it('does not continue on the votes of replicas that are refused in the same election', async t => {
    const nodes = await DiaryNodes.start(t)
    const before = await nodes.openAll([1, 2, 3], GUARANTEES.unsynced)
    await nodes.write(before, 'a', 'a')
    // Node 1 closes last, so it has the best log.
    await nodes.closeAll(before.toReversed())
    await nodes.test.partition([1], [2], [3])
    const [first, ...others] = [await nodes.open(1, GUARANTEES.unsynced), await nodes.open(2), await nodes.open(3)]
    await nodes.test.heal()
    for (const other of others) await refused(nodes, other, /fsync: false/)
    await nodes.test.advance(5000)
    assert.equal(first!.replica.state, 'waiting')
    assert.deepEqual(first!.replica.established, [])
    await nodes.write([first!, ...(await nodes.openAll([2, 3], GUARANTEES.unsynced))], 'b', 'ab')
  })

  it('is kept, and does not stop a running state in memory, when their rings merge', async t => {
    const nodes = await DiaryNodes.start(t)
    // The others would create no state beside a reported directory.
    reportNoDirectories(nodes, 1)
    const before = await nodes.openAll([1, 2, 3], { directory: 'own' })
    await nodes.write(before, 'a', 'a')
    // A forced recovery gives this log a later term than that of any new state.
    await nodes.closeAll(before.splice(1))
    await nodes.test.advance(5000)
    assert.ok(before[0]!.replica.forceRecovery())
    await nodes.does([before[0]!.replica.active()])
    before.push(...(await nodes.openAll([2, 3], { directory: 'own' })))
    await nodes.does([before[0]!.replica.addVoter(2), before[0]!.replica.addVoter(3)])
    await nodes.closeAll(before)
    const running = await nodes.openAll([2, 3], GUARANTEES.memory)
    await nodes.write(running, 'x', 'x')
    await nodes.test.partition([1])
    const late = await nodes.open(1, { directory: 'own' })
    await nodes.test.heal()
    await refused(nodes, late, /fsync: false or memoryOnly.*another state/)
    await nodes.write(running, 'y', 'xy')
    await nodes.closeAll(running)
    await nodes.write(await nodes.openAll([1, 2, 3], { directory: 'own' }), 'b', 'ab')
  })
})

describe('a change of fsync', () => {
  it('waits for a voter whose node does not know its directory', async t => {
    const nodes = await DiaryNodes.start(t)
    reportNoDirectories(nodes, 3)
    const before = await nodes.openAll([1, 2, 3], { ...GUARANTEES.unsynced, directory: 'own' })
    await nodes.write(before, 'a', 'a')
    await nodes.closeAll(before)
    const durable = [await nodes.open(1, { directory: 'own' }), await nodes.open(2, { directory: 'own' })]
    await nodes.test.advance(30_000)
    assert.deepEqual(durable[0]!.replica.blockingReason?.nodes, [3])
    await nodes.write([...durable, await nodes.open(3, { directory: 'own' })], 'b', 'ab')
  })
})

describe('a state in memory', () => {
  for (const last of [1, 2, 3]) {
    it(`reaches the disk through fsync: false, if node ${last} stops last and starts late`, async t => {
      const nodes = await DiaryNodes.start(t)
      const all = await nodes.openAll([1, 2, 3], GUARANTEES.memory)
      await nodes.write(all, 'a', 'a')
      for (const i of [0, 1, 2]) {
        await nodes.closeAll([all[i]!])
        await refused(nodes, nodes.open(i + 1), /fsync: false or memoryOnly/)
        all[i] = (await nodes.openAll([i + 1], GUARANTEES.unsynced))[0]!
      }
      await nodes.write(all, 'b', 'ab')
      // Commands are in flight while the replicas close.
      let text = 'ab'
      const keepWriting = async () => {
        for (;;) text = 'ab'.padEnd(await all[last - 1]!.replica.submit('c'), 'c')
      }
      const writing = keepWriting().catch(() => {})
      const early = [1, 2, 3].filter(nodeId => nodeId !== last)
      await nodes.closeAll([...early, last].map(nodeId => all[nodeId - 1]!))
      await writing

      const durable = [await nodes.open(early[0]!), await nodes.open(early[1]!)]
      await nodes.test.advance(30_000)
      assert.deepEqual(
        [durable[0]!.replica.blockingReason?.kind, durable[0]!.replica.blockingReason?.nodes],
        ['unread', [last]],
      )
      durable.push(await nodes.open(last))
      await nodes.does(durable.map(({ replica }) => replica.sync()))
      const stored = durable[0]!.diary.text
      assert.ok(stored.startsWith(text) && text.length > 2, `${text} was acknowledged, and ${stored} remains`)
      await nodes.write(durable, 'd', `${stored}d`)
      await nodes.test.kill(1, 2, 3)
      for (const nodeId of early) await nodes.test.restart(nodeId)
      await nodes.write(await nodes.openAll(early), 'e', `${stored}de`)
    })
  }
})
