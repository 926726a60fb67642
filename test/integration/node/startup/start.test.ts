// The library over real sockets on 127.0.0.x, with both engines.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { check } from '../../../../src/cli/sim/check.js'
import {
  type Cluster,
  ConfigurationError,
  EngineError,
  type Group,
  type LogRecord,
  type NodeDescription,
  replicate,
  type StartOptions,
  startNode,
} from '../../../../src/index.js'
import { newStateFolder, STEADY_RING } from '../../../support/library/loopback.js'
import { Child } from '../../../support/processes/child.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { itInOwnNetwork } from '../../../support/processes/own-network.js'

const LIBRARY_PROCESS = fileURLToPath(new URL('../../../support/library/library-process.js', import.meta.url))

const open: Cluster[] = []
const directory = newStateFolder('corosync-ts-')
after(async () => {
  await Promise.all(open.map(cluster => cluster.close()))
  rmSync(directory, { recursive: true, force: true })
})

function describeNodes(count: number, port: number, token = 10_000): (nodeId: number) => NodeDescription {
  const nodes = Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, address: `127.0.0.${i + 1}` }))
  return nodeId => ({ nodeId, nodes, port, ...STEADY_RING, token })
}

/** The default engine is node:dgram here, because the native one compiles its code again in each thread. */
async function start(options: StartOptions): Promise<Cluster> {
  const cluster = await startNode({ engine: 'dgram', ...options })
  open.push(cluster)
  return cluster
}

async function ringOf(clusters: readonly Cluster[]): Promise<void> {
  await eventually(`a ring of ${clusters.length}`, () => clusters.every(c => c.members.length === clusters.length))
}

/** The reason for the first departure of a member. */
async function firstLoss(group: Group): Promise<string | undefined> {
  for await (const event of group) {
    if (event.type === 'membership' && event.left.length > 0) return event.left[0]?.reason
  }
  return undefined
}

/** A recorded ring of one, judged: what the checker says, and its status. */
async function recordedAlone(engine: 'native' | 'dgram'): Promise<{ status: number; report: string }> {
  const record = join(directory, `trace-${engine}`)
  const cluster = await start({ config: describeNodes(1, await freePort())(1), engine, record })
  const group = await cluster.cpg.join('recorded')
  await group.send(new Uint8Array(100))
  await messages(group, 1)
  await cluster.close()
  const lines: string[] = []
  const status = check([record], line => lines.push(line), assert.fail)
  return { status, report: lines.join('\n') }
}

async function messages(group: Group, count: number): Promise<Uint8Array[]> {
  const list: Uint8Array[] = []
  for await (const event of group) if (event.type === 'message' && list.push(event.data) === count) break
  return list
}

describe('an embedded node that records its protocol events to a file', () => {
  for (const engine of ['native', 'dgram'] as const) {
    it(`writes a recording that passes the protocol checks (${engine} engine)`, async () => {
      const { status, report } = await recordedAlone(engine)
      assert.equal(status, 0, report)
      assert.match(report, /^engines of node 1\n {2}B1 +no invention +kept +[1-9]/)
    })
  }
  it('does not start if the recording cannot be written', async () => {
    const config = describeNodes(1, await freePort())(1)
    await assert.rejects(startNode({ config, record: join(directory, 'none', 'trace') }), EngineError)
  })
})

const ENCRYPTION = { key: '3f9c1b7e5a2d48c6b0e7d1a49f82c53b' }
const COMBINATIONS = [
  [['native', 'native'], false],
  [['dgram', 'native'], false],
  [['dgram', 'dgram'], ENCRYPTION],
  [['native', 'dgram'], ENCRYPTION],
] as const

for (const [engines, encryption] of COMBINATIONS) {
  describe(`${encryption ? 'an encrypted' : 'a'} cluster of a ${engines.join('-engine node and a ')}-engine node`, () => {
    it('forms a ring, delivers messages of every size in one order, and removes a node that closes', async () => {
      const describeNode = describeNodes(2, await freePort())
      const clusters = await Promise.all(
        engines.map((engine, i) => start({ config: describeNode(i + 1), engine, encryption })),
      )
      const [one, two] = clusters as [Cluster, Cluster]
      assert.deepEqual(
        clusters.map(cluster => cluster.engine),
        engines,
      )
      assert.deepEqual([one.nodeId, two.nodeId, one.nodes], [1, 2, [1, 2]])
      await ringOf(clusters)
      assert.deepEqual(one.ring, two.ring)

      const groups = await Promise.all(clusters.map(cluster => cluster.cpg.join('g')))
      const sizes = [0, 1, 1400, 60_000, 1_047_552, 3_000_000]
      await Promise.all(groups.flatMap(group => sizes.map(size => group.send(new Uint8Array(size).fill(size & 0xff)))))
      const received = await Promise.all(groups.map(group => messages(group, 2 * sizes.length)))
      assert.deepEqual(
        received[0]!.map(data => data.length),
        received[1]!.map(data => data.length),
      )
      for (const data of received[0]!) assert.ok(Buffer.alloc(data.length, data.length & 0xff).equals(data))

      await two.close()
      assert.equal(await firstLoss(groups[0]!), 'procdown')
      await eventually('node 2 is off the ring', () => one.members.length === 1)
      await one.close()
    })
  })
}

describe('a node where the native engine fails', () => {
  const copy = join(directory, 'copy')
  /** Starts a node with a copy of the library that lacks something. */
  async function startCopy(options: Partial<StartOptions>) {
    const library: typeof import('../../../../src/index.js') = await import(
      pathToFileURL(join(copy, 'dist/src/index.js')).href
    )
    const lines: string[] = []
    const config = describeNodes(1, await freePort())(1)
    const cluster = await library.startNode({
      config,
      log: ({ message }) => lines.push(message),
      logLevel: 'warning',
      ...options,
    })
    open.push(cluster as unknown as Cluster)
    return { cluster, engine: cluster.engine, log: lines.join('\n') }
  }
  before(() => {
    cpSync(fileURLToPath(new URL('../../../../src', import.meta.url)), join(copy, 'dist/src'), {
      recursive: true,
      filter: path => !/\.(map|d\.ts)$/.test(path),
    })
    cpSync(new URL('../../../../../bin', import.meta.url), join(copy, 'bin'), { recursive: true })
    writeFileSync(join(copy, 'package.json'), '{ "type": "module" }')
  })

  it('falls back to node:dgram if the native binding is missing, and logs why', async () => {
    const { engine, log } = await startCopy({ encryption: ENCRYPTION })
    assert.equal(engine, 'dgram')
    assert.match(log, /runs over node:dgram.*the binding to the C library does not load: Cannot find module 'koffi'/)
    await assert.rejects(
      startCopy({ engine: 'native' }),
      /^EngineError: the native engine does not run here: the binding/,
    )
  })

  it('keeps its ring running on node:dgram while the event loop is blocked', async () => {
    const config = { ...describeNodes(1, await freePort())(1), token: 1000 }
    const { cluster, engine } = await startCopy({ config })
    assert.equal(engine, 'dgram')
    const lock = await cluster.lock('blocked')
    const blockedMs = 4000
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockedMs)
    assert(cluster.context.nodePauses!.pauseWithin(blockedMs) < blockedMs / 2)
    await lock.release()
  })

  it('rejects an address that no interface has', async () => {
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '192.0.2.1' }], port: await freePort() }
    await assert.rejects(startCopy({ config, encryption: false }), /192\.0\.2\.1/)
  })

  it('falls back to node:dgram when the engine thread fails, and logs why', async () => {
    symlinkSync(fileURLToPath(new URL('../../../../../node_modules', import.meta.url)), join(copy, 'node_modules'))
    rmSync(join(copy, 'dist/src/runtime/executive/worker.js'))
    const { engine, log } = await startCopy({})
    assert.equal(engine, 'dgram')
    assert.match(log, /runs over node:dgram.*the thread of the node stopped: Cannot find module/)
    await assert.rejects(startCopy({ engine: 'native' }), /the native engine does not run here: the thread/)
  })

  it("holds no lock or leadership without a thread, unless the program has chosen engine: 'dgram'", async () => {
    const { cluster } = await startCopy({ memoryOnly: true })
    const refusal = { code: 'CS_ERR_NOT_SUPPORTED', applied: 'no', message: /no thread.*pass engine: 'dgram'/ }
    await assert.rejects(cluster.lock('a'), refusal)
    await assert.rejects(cluster.elect('a'), refusal)
    assert.deepEqual(await cluster.locks(), [])
    const queue = cluster.queue('jobs')
    await queue.put('job')
    assert.equal((await queue.take()).value, 'job')
    const chosen = await startCopy({ engine: 'dgram' })
    assert.equal((await chosen.cluster.lock('a')).isHeld, true)
  })
})

describe('a cluster over knet', () => {
  const KNET = { transport: 'knet', crypto_cipher: 'aes256', crypto_hash: 'sha256', key: 'abcdefgh'.repeat(20) }
  const describeKnet = async () => {
    const describeNode = describeNodes(2, await freePort())
    return (nodeId: number): NodeDescription => {
      const plain = describeNode(nodeId)
      return { ...plain, totem: { ...plain.totem, ...KNET } }
    }
  }

  it('works with embedded nodes and encryption', async () => {
    const describeNode = await describeKnet()
    const clusters = await Promise.all([1, 2].map(nodeId => start({ config: describeNode(nodeId), engine: 'native' })))
    await ringOf(clusters)
    const [one, two] = await Promise.all(clusters.map(cluster => cluster.cpg.join('g')))
    await one!.send(new Uint8Array(100_000).fill(7))
    const [data] = await messages(two!, 1)
    assert.deepEqual([data?.length, data?.[99_999]], [100_000, 7])
  })
})

describe('an embedded node', () => {
  it('runs a replicated state machine, and transfers its state to a node that joins later', async () => {
    const describeNode = describeNodes(2, await freePort())
    const machine = () => {
      let total = 0
      return {
        apply: (command: Uint8Array) => {
          total += command[0]!
          return total
        },
        snapshot: () => Uint8Array.of(total),
        restore: (bytes: Uint8Array) => {
          total = bytes[0]!
        },
      }
    }
    const one = await start({ config: describeNode(1) })
    const a = await replicate(one, 'sum', machine(), { quorum: 0 })
    assert.equal(await a.submit(Uint8Array.of(5)), 5)
    const two = await start({ config: describeNode(2) })
    await ringOf([one, two])
    const b = await replicate(two, 'sum', machine(), { quorum: 0 })
    assert.equal(await b.submit(Uint8Array.of(7)), 12)
    assert.equal(await a.submit(Uint8Array.of(1)), 13)
    await Promise.all([one.close(), two.close()])
  })

  it('reads a configuration file like a daemon, and stores its ring id in the configured directory', async () => {
    const port = await freePort()
    const file = join(directory, 'corosync.conf')
    writeFileSync(
      file,
      `totem { version: 2\n transport: udpu\n token: 4000\n interface {\n linknumber: 0\n mcastport: ${port}\n }\n }
       nodelist {\n node {\n ring0_addr: 127.0.0.1\n nodeid: 1\n }\n }\n system {\n state_dir: ${directory}\n }\n`.replace(
        'totem { ',
        'totem {\n ',
      ),
    )
    const cluster = await start({ config: file, engine: 'native' })
    assert.deepEqual(cluster.members, [1])
    assert.ok(readdirSync(directory).includes('ringid_1'))
    const first = cluster.ring.seq
    await cluster.close()
    const again = await start({ config: file, engine: 'native' })
    assert.ok(again.ring.seq > first)
    await again.close()
  })

  it('logs only if logging is enabled', async () => {
    const describeNode = describeNodes(1, await freePort())
    const lines: string[] = []
    const cluster = await start({
      config: describeNode(1),
      log: ({ level, subsystem }) => lines.push(`${level} ${subsystem}`),
      logLevel: 'notice',
      engine: 'native',
    })
    await cluster.close()
    assert.ok(lines.includes('notice TOTEM'))
    assert.ok(!lines.some(line => line.startsWith('debug')))
  })

  it('logs the warnings about its configuration', async () => {
    const config = { ...describeNodes(1, await freePort())(1), totem: { tokn: 500 } }
    const warnings = async (logLevel: 'warning' | 'error'): Promise<string[]> => {
      const lines: string[] = []
      const log = ({ level, message }: LogRecord) => level === 'warning' && lines.push(message)
      await (await start({ config, log, logLevel, strict: false })).close()
      return lines.filter(line => line.includes('totem.tokn'))
    }
    assert.match((await warnings('warning')).join(), /^totem\.tokn is not a known key and is ignored/)
    assert.deepEqual(await warnings('error'), [])
  })

  it('reports a configuration error with its location', async () => {
    await assert.rejects(startNode({ config: join(directory, 'missing.conf') }), (error: unknown) => {
      assert.ok(error instanceof ConfigurationError)
      assert.match(error.message, /missing\.conf/)
      assert.equal(error.code, 'CS_ERR_INVALID_PARAM')
      return true
    })
    const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
    const bad = (description: Partial<NodeDescription>) => startNode({ config: { nodeId: 1, nodes, ...description } })
    await assert.rejects(bad({ nodeId: 2 }), /the configuration has no node with the id 2/)
    await assert.rejects(bad({ nodes: [...nodes, { nodeId: 1, address: '127.0.0.2' }] }), ConfigurationError)
    await assert.rejects(bad({ totem: { token: 'soon' } }), /token/)
    await assert.rejects(bad({ clusterName: 'a\nb: c' }), { code: 'CS_ERR_INVALID_PARAM' })
    await assert.rejects(bad({ totem: { wire: '5' } }), /totem\.wire/)
  })

  for (const engine of ['native', 'dgram'] as const) {
    it(`fails to start, with the reason, if it cannot store its ring id (${engine} engine)`, async () => {
      const describeNode = describeNodes(1, await freePort())
      const stateDir = join(directory, 'nowhere')
      await assert.rejects(
        startNode({ config: describeNode(1), engine, stateDir }),
        /stateDir '.*nowhere' does not exist: create/,
      )
    })
  }
})

describe('a process with an embedded node', () => {
  /** Longer than `eventually` waits, so a node that disappears in that time has left cleanly, not timed out. */
  const TOKEN_MS = 1.5 * WAIT_MS

  async function other(how: string, engine = 'native', tokenMs = TOKEN_MS) {
    const describeNode = describeNodes(2, await freePort(), tokenMs)
    const one = await start({ config: describeNode(1) })
    const group = await one.cpg.join('g')
    const child = new Child(process.execPath, [LIBRARY_PROCESS, JSON.stringify(describeNode(2)), engine, how])
    return { one, group, child }
  }

  for (const [how, code] of [
    ['exit', 7],
    ['throw', 1],
  ] as const) {
    it(`leaves the ring before the token timeout when it ${how === 'exit' ? 'calls process.exit()' : 'throws an uncaught exception'}`, async () => {
      const { one, child } = await other(how)
      try {
        await child.until(/on the ring/)
        const ended = await child.ended
        assert.equal(ended.code, code)
        await eventually('node 2 is off the ring', () => one.members.length === 1)
      } finally {
        await child.stop()
        await one.close()
      }
    })
  }

  for (const [how, signal, engine, expected] of [
    ['wait', 'SIGTERM', 'native', 'SIGTERM'],
    ['wait', 'SIGINT', 'dgram', 'SIGINT'],
    ['handle', 'SIGTERM', 'native', 9],
  ] as const) {
    it(`leaves the ring on ${signal}, and ${how === 'wait' ? 'is terminated by that signal' : 'lets its own handler set the exit code'} (${engine} engine)`, async () => {
      const { one, child } = await other(how, engine)
      try {
        await child.until(/ready/)
        child.kill(signal)
        const { code, signal: ended } = await child.ended
        assert.equal(ended ?? code, expected)
        await eventually('node 2 is off the ring', () => one.members.length === 1)
      } finally {
        await child.stop()
        await one.close()
      }
    })
  }

  it("still exits on SIGTERM if a library's handler re-raises it only when it is the sole listener", async () => {
    const { one, child } = await other('polite', 'dgram')
    try {
      await child.until(/ready/)
      child.kill('SIGTERM')
      assert.equal((await child.ended).signal, 'SIGTERM')
    } finally {
      await child.stop()
      await one.close()
    }
  })

  for (const engine of ['native', 'dgram']) {
    it(`exits by itself after calling cluster.close() (${engine} engine)`, async () => {
      const { one, group, child } = await other('close', engine)
      try {
        const ended = await child.ended
        assert.equal(ended.code, 0, child.stderr)
        assert.match(child.stdout, /closed/)
        assert.equal(await firstLoss(group), 'procdown')
      } finally {
        await child.stop()
        await one.close()
      }
    })
  }

  it('stays in the ring while it is busy for longer than the token timeout', async () => {
    const { one, child } = await other('busy', 'native', 3000)
    try {
      const rings: number[] = []
      one.on('ring', ({ members }) => rings.push(members.length))
      const ended = await child.ended
      assert.equal(ended.code, 0, child.stderr)
      assert.match(child.stdout, /awake, ring of 2\nthen ring of 2/)
      await eventually('node 2 is off the ring', () => one.members.length === 1)
      // The other node joined, stayed while its main thread was blocked, and left.
      assert.equal(rings.indexOf(1), rings.length - 1, rings.join())
    } finally {
      await child.stop()
      await one.close()
    }
  })
})

describe('the resources of an embedded node', () => {
  const descriptors = () => readdirSync('/proc/self/fd').length

  itInOwnNetwork(import.meta.url, 'are released if it fails to start, and the error names the cause', async () => {
    const port = await freePort()
    const nodes = [{ nodeId: 1, address: '127.0.0.1' }]
    const failing = (['native', 'dgram'] as const).flatMap((engine): StartOptions[] => [
      { config: { nodeId: 1, nodes: [{ nodeId: 1, address: '192.0.2.1' }] }, engine, encryption: false },
      {
        config: { nodeId: 1, nodes, port },
        engine,
        stateDir: join(directory, 'nowhere'),
        record: join(directory, `unstarted-${engine}`),
      },
    ])
    const fail = (options: StartOptions) =>
      assert.rejects(startNode(options), (error: unknown) => {
        assert.ok(error instanceof EngineError)
        assert.match(error.message, options.stateDir === undefined ? /192\.0\.2\.1/ : /nowhere/)
        return true
      })
    const failAll = () => Promise.all(failing.map(fail))
    // The first time also opens what the process keeps.
    await failAll()
    const before = descriptors()
    await failAll()
    assert.equal(descriptors(), before)
  })

  for (const engine of ['native', 'dgram'] as const) {
    it(`are released when the thread that started it is terminated (${engine} engine)`, async () => {
      const config = describeNodes(1, await freePort())(1)
      const library = import.meta.resolve('corosync-ts')
      const program = `const { parentPort, workerData } = require('node:worker_threads')
        import(workerData.library).then(({ startNode }) => startNode(workerData.options)).then(() => parentPort.postMessage('up'))
        // Node.js warns of descriptors that are closed without its knowledge.
        process.on('warning', warning => parentPort.postMessage(warning.message))
        setInterval(() => {}, 1000)`
      const worker = new Worker(program, { eval: true, workerData: { library, options: { config, engine } } })
      assert.deepEqual(await once(worker, 'message'), ['up'])
      await worker.terminate()
      const again = await start({ config, engine })
      await again.close()
    })
  }
})

describe('the failure detection option continueAfterMs', () => {
  const describeThree = async (more: Partial<NodeDescription>): Promise<NodeDescription> => {
    const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    return { nodeId: 1, nodes, port: await freePort(), ...more }
  }

  for (const continueAfterMs of [500, 1000, 1001, 600_000]) {
    it(`is split into token and consensus timeouts that add up to its value of ${continueAfterMs} ms`, async () => {
      const cluster = await start({ config: await describeThree({ continueAfterMs }) })
      const timer = async (name: string) => Number((await cluster.cmap.get(`runtime.config.totem.${name}`))?.value)
      const [token, consensus] = [await timer('token'), await timer('consensus')]
      assert.equal(token + consensus, continueAfterMs)
      assert.ok(consensus >= Math.floor(1.2 * token), `${token} ${consensus}`)
      await cluster.close()
    })
  }

  it('cannot be combined with the timeouts that are derived from it', async () => {
    for (const more of [{ token: 500 }, { totem: { consensus: 900 } }, { totem: { token_coefficient: 0 } }]) {
      const config = await describeThree({ continueAfterMs: 1000, ...more })
      await assert.rejects(startNode({ config }), { code: 'CS_ERR_INVALID_PARAM', message: /continueAfterMs/ })
    }
  })
})

describe('a client that joins and leaves CPG groups repeatedly', () => {
  it('completes every leave, and reuses the shared memory of its connections', async () => {
    const cluster = await start({ config: describeNodes(1, await freePort())(1), engine: 'native' })
    // Take a baseline, because buffers of earlier tests may still be allocated.
    const before = process.memoryUsage().arrayBuffers
    for (let i = 0; i < 100; i++) {
      const group = await cluster.cpg.join(`group ${i}`, { onEvent() {} })
      await group.send('hello')
      await group.leave()
    }
    // A channel takes 2 MiB.
    const bytes = process.memoryUsage().arrayBuffers - before
    assert.ok(bytes < 50 << 20, `${(bytes / 2 ** 20).toFixed(0)} MiB more in buffers`)
  })
})
