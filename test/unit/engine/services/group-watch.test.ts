import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readGroupEvent } from '../../../../src/base/wire/cpg-groups.js'
import { readText, textBytes } from '../../../../src/base/wire/text.js'
import { GroupWatch } from '../../../../src/engine/services/cpg/group-watch.js'
import type { CpgService } from '../../../../src/engine/services/cpg/service.js'
import type { Client } from '../../../../src/engine/services/library.js'

describe('a program with the engine inside', () => {
  it('hears of services that others use, and of no channel', () => {
    const there = ['corosync-ts locks', 'corosync-ts channel old', 'orders']
    const service: Pick<CpgService, 'joined' | 'iterate'> = {
      joined: undefined,
      iterate: () => there.map(name => ({ group: textBytes(name), nodeId: 0, pid: 0 })),
    }
    const watch = new GroupWatch(service)
    const told: string[] = []
    const notifyShared = (event: Uint8Array) => {
      const name = readGroupEvent(event, 0, event.length)
      told.push(readText(name, 0, name.length))
    }
    const client = { notifyShared } as unknown as Client
    const join = (name: string) => service.joined?.(textBytes(name))
    join('corosync-ts early')
    watch.connected(client)
    join('corosync-ts channel new')
    join('corosync-ts maps')
    watch.disconnected(client)
    join('corosync-ts late')
    assert.deepEqual(told, ['corosync-ts locks', 'corosync-ts maps'])
  })
})
