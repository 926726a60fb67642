import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { type Closable, RefCounted } from '../../../../src/connection/core/ref-counted.js'

class Thing implements Closable {
  isOver = false
  finish: () => void = () => {}

  close(): Promise<void> {
    return new Promise(resolve => {
      this.finish = resolve
    })
  }
}

describe('a reference-counted shared resource', () => {
  it('is reopened only after all earlier instances have closed', async () => {
    const things: Thing[] = []
    const shared = new RefCounted(async () => {
      things.push(new Thing())
      return things.at(-1)!
    })
    const first = await shared.acquire()
    first.kept.isOver = true
    const second = await shared.acquire()
    const releasing = [second.release(), first.release()]
    await turn()
    things[0]!.finish()
    const acquiring = shared.acquire()
    await turn()
    assert.equal(things.length, 2)
    things[1]!.finish()
    assert.equal((await acquiring).kept, things[2])
    await Promise.all(releasing)
  })
})
