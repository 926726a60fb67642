// Recorded transcripts of tools that ask and change values: what is done between their commands, and what of them is
// not repeated.

import { eventually, until, WAIT_MS } from '../processes/eventually.js'
import type { Client } from '../testbed/clients.js'
import type { ToolSetup } from './tool-clusters.js'
import { ofBeside, ofTracker, type Rule, type ToolRun } from './tool-run.js'

// One node ------------------------------------------------------------------------------------------------------------

export const ONE_NODE: ToolSetup = {
  nodes: 1,
  scenario: {
    files: ['03-one-node'],
    rules: [
      { command: 'corosync-quorumtool -m', verdict: { leftOut: 'prints nothing into a pipe; is repeated with 07' } },
      {
        command: 'corosync-cmapctl -q totem.',
        // The third key is secauth, which the recorded file lacks.
        verdict: block => ({ stdout: block.stdout.split('\n').toSpliced(2, 0, 'off').join('\n') }),
      },
    ],
  },
}

export const NO_PROVIDER: ToolSetup = {
  nodes: 1,
  config: { quorum: '' },
  scenario: { files: ['04-one-node-no-provider'] },
}

// Three nodes ---------------------------------------------------------------------------------------------------------

export const HEALTHY: ToolSetup = {
  nodes: 3,
  network: { links: 2 },
  scenario: { files: ['05-three-nodes'] },
}

/** Ended by timeout(1) in the record, and by a signal here. */
const SIGNALLED = { exit: 'null' }
const MONITOR = 'corosync-quorumtool -m'
const MEMBERS = 'corosync-cmapctl -T runtime.members.'

export const NODES_GO: ToolSetup = {
  nodes: 3,
  network: { links: 2 },
  scenario: {
    files: ['06-node-down', '07-lost-quorum'],
    rules: [ofBeside(MONITOR, 0, SIGNALLED), ofBeside(MEMBERS, 1, SIGNALLED)],
    before: {
      '06-node-down': async run => {
        await run.startBeside([
          [MONITOR, 'node3'],
          [MEMBERS, 'finish'],
        ])
        await run.cluster.stop(3)
        await run.cluster.settled([1, 2])
        await run.cluster.links(1, 'n31', 'n31')
      },
      '07-lost-quorum': async run => {
        await run.cluster.stop(2, 'SIGKILL')
        await run.cluster.settled([1])
        await run.cluster.links(1, 'n11', 'n11')
        const [quorum, members] = run.beside
        await until('the last notification', WAIT_MS, () =>
          /Activity blocked.*\(local\)\n\n/s.test(quorum!.stdout) && /members\.2\.status.*\n/.test(members!.stdout)
            ? true
            : undefined,
        )
        await Promise.all([quorum!.stop(), members!.stop()])
      },
    },
  },
}

const LINK = 'corosync-cmapctl -m stats -T stats.knet.node3.link1.connected'
const NOTIFYD = 'corosync-notifyd -f -o -n'

/**
 * Extracts the link and node events of corosync-notifyd, ignoring their order, since each link is detected separately.
 */
function linkEvents(text: string): string {
  const lines = text.split('\n').filter(line => / link \d to node | ip:/.test(line))
  return lines.length === 0 ? text : `${lines.toSorted().join('\n')}\n`
}

/** Statistics are sampled every 1.5 seconds, so a change that is undone sooner is never reported. */
function linkReported(run: ToolRun, changes: number): Promise<void> {
  return run.awaitOutput(() => run.beside[0]!.stderr.split(/ link \d to node /).length > changes)
}

export const UNPLUGGED: ToolSetup = {
  nodes: 3,
  network: { links: 2 },
  // A link times out after half the token timeout. On a busy machine, 500 ms would also drop healthy links.
  config: { token: '3000' },
  scenario: {
    files: ['08-faulty-link'],
    mask: linkEvents,
    rules: [ofBeside(NOTIFYD, 0), ofTracker(LINK, 1)],
    before: {
      '08-faulty-link': async run => {
        await run.startBeside([
          [NOTIFYD, 'connected'],
          [LINK, 'finish'],
        ])
        run.cluster.host(3).cut(1)
        await run.cluster.links(1, 'n33', 'n31')
        await run.cluster.links(3, '33n', '11n')
        await linkReported(run, 1)
      },
    },
    remarks: {
      'link restored': async run => {
        run.cluster.host(3).heal(1)
        await run.cluster.links(1, 'n33', 'n33')
        await run.cluster.links(3, '33n', '33n')
        await linkReported(run, 2)
      },
      'both links of node 3 unplugged': async run => {
        run.cluster.partition([1, 2], [3])
        await run.cluster.settled([1, 2])
        await run.cluster.settled([3])
        await run.cluster.links(1, 'n31', 'n31')
        await run.cluster.links(3, '11n', '11n')
        await linkReported(run, 4)
      },
      'plugged back': async run => {
        run.cluster.heal()
        await run.cluster.settled()
        await run.cluster.links(1, 'n33', 'n33')
        const [notifyd] = run.beside
        await until('links and nodes that are back', WAIT_MS, () =>
          notifyd!.stderr.split('is now operational').length > 3 && / left\n.* joined\n/s.test(notifyd!.stderr)
            ? true
            : undefined,
        )
        notifyd!.signal('SIGTERM')
      },
    },
  },
}

// cmapctl -------------------------------------------------------------------------------------------------------------

const LOAD_FILE =
  '# comment\n\n   # indented\nte.load1 u8 7\n\tte.load2 str word ignored-tail\n^te.u32\n^^te.i\n^te.nosuch\nte.load3 i32 -5\n'
export const CMAPCTL: ToolSetup = {
  nodes: 1,
  scenario: {
    files: ['09-cmapctl-set-get'],
    // Traffic counters, and connections so far.
    mask: text => text.replace(/^(stats\.(?:srp|pg|ipcs)\.\S+ \(u\d+\)) = \d+$/gm, '$1 = #'),
    before: {
      '09-cmapctl-set-get': async run => {
        const bytes = Buffer.from(Array.from({ length: 52 }, (_, i) => i * 5))
        run.file('bin.dat', Buffer.concat([bytes, Buffer.from('\\ab~')]))
        run.file('load.txt', LOAD_FILE)
        run.file('load2.txt', 'te.a u8 1\nte.b u8\nte.c u8 3\n')
      },
    },
    remarks: {
      'load.txt': () => {},
      // The indented lines are the content of that file.
      '  ': () => {},
      'load2.txt': () => {},
      'While the two following ran': async run => {
        await run.startBeside([
          ['corosync-cmapctl -T te.', 'finish'],
          ['corosync-cmapctl -b -t te.one', 'finish'],
        ])
        for (const command of [
          '-s te.one u8 1',
          '-s te.one u8 1',
          '-s te.one u8 2',
          '-s te.one str abc',
          '-s te.two bin /run/bin.dat',
          '-d te.one',
          '-D te.',
        ])
          await run.command(1, ['corosync-cmapctl', ...command.split(' ')])
      },
    },
    rules: [
      ofTracker('corosync-cmapctl -T te.', 0),
      ofTracker('corosync-cmapctl -b -t te.one', 1),
      {
        command: /^timeout 3 /,
        // The recorded program was killed with this line in its buffer.
        verdict: { ...SIGNALLED, stdout: 'Type "q" to finish\n' },
        run: async (run, block) => {
          await run.startBeside([[block.command.replace('timeout 3 ', ''), 'finish']])
          await run.beside[0]!.stop()
          return ofBeside(block.command, 0).run!(run, block)
        },
      },
      { command: /\/tmp\//, verdict: block => ({ command: block.command.replace('/tmp/', '/run/') }) },
      halfRead('te.junk i32 12abc', 'te.junk was set to 12, because only the start of "12abc"'),
      halfRead('te.hex u32 0x10', 'te.hex was set to 0, because only the start of "0x10"'),
    ],
  },
}

/** The C program says nothing where only the beginning of a text is a number. */
function halfRead(set: string, warning: string): Rule {
  const stderr = `Warning: ${warning} was parsed. Write the number decimal and without a unit.\n`
  return { command: `corosync-cmapctl -s ${set}`, verdict: (_, run) => (run.ours ? { stderr } : {}) }
}

// cpgtool -------------------------------------------------------------------------------------------------------------

const members = new WeakMap<ToolRun, Client[]>()

export const CPGTOOL: ToolSetup = {
  nodes: 2,
  scenario: {
    files: ['10-cpgtool'],
    mask: text =>
      text
        // Counters depend on what the member did, and the C daemon names connections by their addresses in its memory.
        .replace(/^(stats\.ipcs\.service2\.)\d+\.0x[0-9a-f]+(\.\w+ \(\w+\)) = .*$/gm, '$1#$2')
        // A NUL in a name was recorded as it is printed.
        .replaceAll('\0', ' '),
    before: {
      '10-cpgtool': async run => {
        const clients: Client[] = []
        for (const [node, group] of [
          [1, 'alpha'],
          [1, 'alpha'],
          [2, 'alpha'],
          [1, 'we%20ird%5c%5cx'],
          [2, 'GROUP%00'],
        ] as const) {
          const client = run.cluster.client(node, 'cpg')
          await client.connect()
          await client.ask(`join ${group}`)
          await client.waitFor('to be a member', lines => lines.some(line => line.startsWith('CONFCHG')))
          clients.push(client)
        }
        await eventually('node 1 to see the last join', async () =>
          (await run.command(1, ['corosync-cpgtool'])).stdout.includes('GROUP'),
        )
        members.set(run, clients)
      },
    },
    rules: [
      {
        // This query follows the last command that shows members. The members exit before the next command.
        command: 'corosync-cmapctl -m stats stats.ipcs.service2.',
        verdict: {},
        run: async (run, block) => {
          const shown = await run.command(1, block.command.split(' '))
          await Promise.all(members.get(run)!.map(client => client.end()))
          const last = run.cluster.client(1, 'cpg')
          await last.connect()
          await until('nobody to be a member', WAIT_MS, async () =>
            (await last.ask('iter 3')).some(line => line.startsWith('ITER ')) ? undefined : true,
          )
          await last.end()
          return shown
        },
      },
    ],
  },
}
