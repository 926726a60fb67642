// Recorded transcripts of command line tools (test/data/tools), repeated with Debian's unmodified ones and with ours on
// rings that are configured as the recorded ones were, most of them on one or two links of knet. Same text apart from
// times, ring numbers and process ids. Not repeated here, because no daemon of a cluster takes part: usage, no daemon,
// keygen (of ours in the unit tests), xmlproc. corosync-blackbox, testcpg, cpgverify, cpgbench and the tools of 1.4
// have tests of their own; D-Bus and SNMP carry what the log lines of corosync-notifyd say, which has one, too.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { allC, type DaemonKind, daemonRings, ringTitle } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'
import { QDEVICE, RELOAD, SHUTDOWN, TWO_NODE, UDP, VETO } from '../support/tools/tool-changes.js'
import { repeat, type ToolSetup } from '../support/tools/tool-clusters.js'
import { CMAPCTL, CPGTOOL, HEALTHY, NO_PROVIDER, NODES_GO, ONE_NODE, UNPLUGGED } from '../support/tools/tool-setups.js'

const ALL = [
  ONE_NODE,
  NO_PROVIDER,
  HEALTHY,
  NODES_GO,
  UNPLUGGED,
  CMAPCTL,
  CPGTOOL,
  RELOAD,
  SHUTDOWN,
  VETO,
  UDP,
  TWO_NODE,
  QDEVICE,
]

const SITUATIONS = new Map<ToolSetup, string>([
  [ONE_NODE, 'for a single node'],
  [NO_PROVIDER, 'for a single node without a quorum provider'],
  [HEALTHY, 'for three healthy nodes'],
  [NODES_GO, 'when nodes go down until quorum is lost'],
  [UNPLUGGED, 'when a link is faulty'],
  [CMAPCTL, 'when corosync-cmapctl sets and gets keys'],
  [CPGTOOL, 'when corosync-cpgtool lists groups'],
  [RELOAD, 'when the configuration is reloaded'],
  [SHUTDOWN, 'when a node is shut down'],
  [VETO, 'when a client vetoes a shutdown'],
  [UDP, 'for the udp transport'],
  [TWO_NODE, 'for a two-node cluster'],
  [QDEVICE, 'for a cluster with a quorum device'],
])

function repeats(tools: 'c' | 'ours', kinds: readonly DaemonKind[], setups: readonly ToolSetup[]): void {
  describe(`${tools === 'c' ? "Debian's" : 'our'} tools with ${ringTitle(kinds)} print the same output as was recorded on a C cluster`, {
    skip: interopSkip(),
  }, () => {
    for (const setup of setups) {
      it(SITUATIONS.get(setup)!, async t => {
        const run = await repeat(kinds, setup, tools)
        t.diagnostic(`${run.repeated} blocks repeated`)
        for (const [reason, count] of run.leftOut) t.diagnostic(`${count} left out: ${reason}`)
        assert.equal(run.differences.join('\n\n'), '')
      })
    }
  })
}

const ours = allC(['ours', 'ours', 'ours'])
repeats('c', ours, ALL)
repeats('ours', ours, ALL)
// What Debian's tools print with C daemons is the record; INTEROP_OURS=c repeats it. Ours have to understand C daemons,
// too: links, votes and groups here, the rest in the tests of the library.
for (const kinds of daemonRings(['c', 'c', 'c'])) repeats('ours', kinds, [HEALTHY, CPGTOOL])
// Mixed rings, for output that shows information from a node of the other kind. Links, shutdown, votes and devices of
// such rings have their own tests.
for (const kinds of daemonRings(['ours', 'c', 'ours'])) repeats('c', kinds, [NODES_GO, CPGTOOL, RELOAD])
