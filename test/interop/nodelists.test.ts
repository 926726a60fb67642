// Two nodes of which only one lists the other: the log of both says why they stay apart, and so does corosync-explain.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SHORT_TIMERS } from '../support/testbed/combination.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const bin = (name: string) => fileURLToPath(new URL(`../../../bin/${name}`, import.meta.url))
/** Nodes that start together have 15 s to find each other. */
const SAID_MS = 60_000

describe('two nodes whose nodelists differ', { skip: interopSkip(), concurrency: true }, () => {
  for (const transport of ['knet', 'udpu'] as const)
    it(`both log why they do not form a ring (${transport})`, async () => {
      const testbed = await Testbed.create({ hosts: 2 })
      try {
        testbed.configure({ transport, totem: SHORT_TIMERS })
        const [lists, lacks] = [testbed.host(1), testbed.host(2)]
        const text = readFileSync(lacks.configFile, 'utf8')
        writeFileSync(lacks.configFile, text.replace(/ {2}node \{\n {4}nodeid: 1\n[^}]*\}\n/, ''))
        for (const host of testbed.hosts) host.start([bin('corosync')])
        for (const [host, line, explained] of [
          [
            lists,
            /Absence explained: Node 2 \(n2\) .*does not list this node/,
            /^Node 2 \(n2\) .*does not list this node/m,
          ],
          [lacks, /ode (1 )?at 10\.77\.0\.1 .*missing from the node list/, /not in the node list, from 10\.77\.0\.1/],
        ] as const) {
          await until(
            `host ${host.index} to say why`,
            SAID_MS,
            () => (line.test(host.log()) ? true : undefined),
            () => host.log().slice(-2000),
          )
          const { stdout } = await host.run(bin('corosync-explain'), [], 30_000)
          assert.match(stdout, explained)
        }
      } finally {
        await testbed.down()
      }
    })
})
