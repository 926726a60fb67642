// A test cluster whose nodes listen on loopback. The nodes have a virtual clock, and the sockets are real.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { ClientListener, type ListenerSetup } from '../../../src/node/access/listener.js'
import type { ListenOptions } from '../../../src/node/access/options.js'
import { createTestCluster, type TestCluster } from '../../../src/testing.js'
import { eventually } from '../processes/eventually.js'
import { NetworkClient, tokenHandshake } from './network-client.js'
import { makeSecrets } from './secrets.js'

export class ListeningCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'corosync-access-'))
  readonly secrets = makeSecrets(join(this.folder, 'secrets'))
  readonly log: string[] = []
  cluster!: TestCluster

  static async start(t: TestContext, nodes = 1): Promise<ListeningCluster> {
    const site = new ListeningCluster()
    site.cluster = await createTestCluster({ nodes, log: ({ message }) => site.log.push(message) })
    t.after(async () => {
      await site.cluster.close()
      rmSync(site.folder, { recursive: true })
    })
    return site
  }

  listen(setup: ListenerSetup = {}, nodeId = 1, options: ListenOptions = this.secrets.listen): Promise<ClientListener> {
    return ClientListener.start(this.cluster.node(nodeId), options, setup)
  }

  dial(firstBytes: Uint8Array, nodeId = 1): NetworkClient {
    return new NetworkClient(this.cluster.node(nodeId).listenAddress!, this.secrets.ca, firstBytes)
  }

  async connect({ token }: { readonly token: string }, nodeId = 1): Promise<NetworkClient> {
    const client = this.dial(tokenHandshake(token), nodeId)
    await client.next('hello')
    return client
  }

  /** Lets time pass until the promise settles. */
  async run<Value>(work: Promise<Value>): Promise<Value> {
    let isSettled = false
    Promise.allSettled([work]).then(() => {
      isSettled = true
    })
    await eventually(async () => isSettled || this.cluster.advance(500))
    return work
  }

  logged(pattern: RegExp): Promise<void> {
    return this.run(eventually(`${pattern}`, () => this.log.some(line => pattern.test(line))))
  }
}
