import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RecordTree, RecordView } from '../../../../src/connection/codecs/record-tree.js'
import { SnapshotInput } from '../../../../src/connection/codecs/snapshot-input.js'
import { bytesOf, chunksOf, type SnapshotView, STEP_BYTES } from '../../../../src/connection/codecs/snapshot-view.js'
import { HeapView, ViewedMap } from '../../../../src/coordination/state-machine/heap-views.js'
import type { OwnedMachine } from '../../../../src/coordination/state-machine/owned-machine.js'
import { type Background, runAtOnce, STEP_ITEMS, type Work } from '../../../../src/coordination/state-machine/steps.js'
import { V0_2_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { Prng } from '../../../../src/sim/prng.js'
import { SERVICE_HISTORIES } from '../../../support/coordination/service-histories.js'

const OWNERS = [1, 2, 3].map(nodeId => ({ nodeId, pid: 7 }))

/** Runs nothing until `finish`. */
class LateBackground implements Background {
  readonly #queue: Work[] = []

  get isIdle(): boolean {
    return this.#queue.length === 0
  }

  add(work: Work): void {
    this.#queue.push(work)
  }

  finish(): void {
    for (const work of this.#queue.splice(0)) runAtOnce(work)
  }
}

/** Calls `count` for each access to a stored item. A mock would record each call, which is too slow. */
function countAccesses(t: TestContext, count: () => void): void {
  const methods = [
    [RecordTree, 'set', 'delete'],
    [RecordView, 'get', 'next'],
    [ViewedMap, 'set', 'delete'],
    [HeapView, 'of'],
  ] as const
  for (const [{ prototype }, ...names] of methods) {
    for (const name of names) {
      const original = Reflect.get(prototype, name)
      t.after(() => Reflect.set(prototype, name, original))
      Reflect.set(prototype, name, function (this: unknown, ...args: unknown[]): unknown {
        count()
        return original.apply(this, args)
      })
    }
  }
}

const SA_TITLES: Readonly<Record<string, string>> = {
  'sa checkpoints': 'SA Forum checkpoints',
  'sa events': 'SA Forum events',
  'sa locks': 'SA Forum locks',
  'sa messages': 'SA Forum messages',
}

for (const [name, service] of Object.entries(SERVICE_HISTORIES)) {
  function create(background?: Background, output = (): void => {}): OwnedMachine<unknown> {
    const machine = service.create(new Proxy({}, { get: () => output }) as never, background)
    machine.featureLevelChanged?.(V0_2_LEVEL)
    machine.advance?.(1)
    return machine
  }

  describe(`the replicated state machine of ${SA_TITLES[name] ?? name}`, () => {
    it('keeps a snapshot consistent while commands continue, whenever its background work runs', () => {
      const random = new Prng(1, name)
      const background = new LateBackground()
      const [late, prompt] = [create(background), create()]
      const clients = OWNERS.map(owner => ({ owner, commands: service.random(random), result: undefined as unknown }))
      const views: { view: SnapshotView; expected: Uint8Array }[] = []
      for (let step = 1; step <= 1200; step++) {
        const client = random.pick(clients)
        const command = client.commands.next(client.result as never).value!
        for (const machine of [late, prompt]) machine.advance?.(step * 1000)
        client.result = prompt.apply(command, client.owner)
        assert.deepEqual([late.apply(command, client.owner), late.stored?.bytes], [client.result, prompt.stored?.bytes])
        if (step % 70 === 0) for (const machine of [late, prompt]) machine.left([client.owner])
        if (step % 500 === 0) for (const machine of [late, prompt]) machine.restore(machine.snapshot())
        if (step % 90 === 0) background.finish()
        if (step % 40 === 0) views.push({ view: late.openSnapshot!(), expected: prompt.snapshot() })
        for (const { view, expected } of views.splice(0, views.length - 3))
          assert.equal(Buffer.compare(bytesOf(view), expected), 0, `step ${step}`)
      }
    })

    it('is serialized, restored and cleared in small steps of bounded work', t => {
      let work = 0
      const count = (): void => void work++
      const background = new LateBackground()
      const [machine, copy] = [create(background, count), create(background, count)]
      const commands = service.fill(2.5 * STEP_ITEMS)
      for (let next = commands.next(); !next.done; )
        next = commands.next(machine.apply(next.value, OWNERS[0]!) as never)
      const expected = machine.snapshot()
      countAccesses(t, count)
      function within<Result>(limit: number, step: () => Result): Result {
        work = 0
        const result = step()
        assert.ok(work <= limit, `${work} accesses in ${step}`)
        return result
      }

      const view = within(10, () => machine.openSnapshot!())
      within(10, () => machine.left([OWNERS[1]!]))
      const chunks: Uint8Array[] = []
      for (const chunk of chunksOf({ ...view, read: () => within(1.5 * STEP_ITEMS, () => view.read()) })) {
        assert.ok(chunk.length <= 2 * STEP_BYTES)
        if (chunks.push(chunk.slice()) !== 2) continue
        for (const [index, command] of service.bulk.entries()) {
          machine.advance?.((index + 1) * 1e6)
          within(20, () => machine.apply(command, OWNERS[0]!))
        }
        machine.left(OWNERS)
        background.finish()
      }
      view.close()
      assert.ok(Buffer.concat(chunks).equals(expected))
      assert.ok((machine.stored?.bytes ?? 0) < 1000)

      const input = new SnapshotInput(expected.length)
      const steps = copy.restoreInSteps!(input)
      let step = steps.next()
      for (let at = 0; !step.done; step = within(2 * STEP_ITEMS, () => steps.next())) {
        if (!input.isStarved) continue
        input.push(expected.subarray(at, at + 9999))
        at += 9999
      }
      within(10, step.value)
      assert.equal(Buffer.compare(copy.snapshot(), expected), 0)
    })
  })
}
