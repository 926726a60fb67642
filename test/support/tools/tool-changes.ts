// Recorded transcripts of tools that change the cluster: reload, shutdown, quorum devices. What is done between their
// commands, and what of them is not repeated.

import { WAIT_MS } from '../processes/eventually.js'
import type { Client } from '../testbed/clients.js'
import { type HostProcess, until } from '../testbed/testbed.js'
import { configure, DEFAULTS, type ToolSetup } from './tool-clusters.js'
import { membersOf, RELOAD_FLAG } from './tool-effects.js'
import { ofTracker, type ToolRun, type Verdict } from './tool-run.js'
import { commandWords } from './tool-transcript.js'

// Reload --------------------------------------------------------------------------------------------------------------

const ALL = [1, 2, 3]
const FLAG = `${RELOAD_FLAG} (u8)`
const RELOADS = 'corosync-cmapctl -T config.'

/** The C daemon leaves its flag set after a file that it could not read. */
function isOurs(run: ToolRun): boolean {
  return run.cluster.kinds[0] === 'ours'
}

export const RELOAD: ToolSetup = {
  nodes: 3,
  network: { links: 2 },
  config: { links: 1 },
  scenario: {
    files: ['11-reload'],
    // The C daemon does not say what has changed.
    logLines: /\[CFG {3}\](?! Config reload: )|\[TOTEM \] new config/,
    mask: text =>
      text
        .replace(/\/\S*corosync\.conf:\d+/g, 'corosync.conf:#')
        // The recorded release does not have this key; the tests of reloads check its text.
        .replace(/^.*config\.reload_error_message.*\n/gm, '')
        .replace(/^(ERROR from reload: ).*( - see syslog)/gm, '$1#$2')
        // With a running node that is no longer listed, the expected votes drop, and may rise again after one token
        // rotation.
        .replace(/^(Expected votes|Highest expected):( +)[23]$/gm, '$1:$2#'),
    before: { '11-reload': run => run.startBeside([[RELOADS, 'finish']]) },
    rules: [
      {
        command: 'corosync-cfgtool -R',
        verdict: (block, run) =>
          run.ours && isOurs(run) && block.exit !== '0'
            ? {
                exit: '1',
                stdout: `${block.stdout}ERROR from reload: # - see syslog for more information\n`,
                stderr: `${block.stderr}Errors in applying config, corosync.conf might not match the running system\n`,
              }
            : {},
      },
      {
        // Node 3 stays a member for 4.4 s after its removal from the list: the token and consensus timeouts.
        command: 'corosync-quorumtool -s',
        verdict: {},
        isTooLate: async run => !(await membersOf(run.cluster, 1)).includes(3),
      },
      {
        command: 'corosync-cfgtool -s',
        verdict: {},
        // What was added comes up in its own time; the second link of node 3 stays down, as that node does not know of
        // it yet.
        run: async (run, block) => {
          await run.cluster.links(1, ...(block.stdout.includes('LINK ID 1') ? ['n33', 'n31'] : ['n3']))
          return run.command(1, commandWords(block.command))
        },
      },
      {
        command: 'corosync-cmapctl config.',
        verdict: (block, run) => ({
          stdout: isOurs(run) ? block.stdout.replace(`${FLAG} = 1`, `${FLAG} = 0`) : block.stdout,
        }),
      },
      {
        command: 'corosync-cmapctl logging.',
        verdict: (block, run) => {
          const recorded = block.stdout.split('\n').filter(line => line.includes('logger_subsys'))
          const ours = [
            `logging.logfile (str) = ${run.cluster.host(1).logFile}`,
            ...recorded,
            'logging.timestamp (str) = hires',
            'logging.to_logfile (str) = yes',
            'logging.to_stderr (str) = no',
            'logging.to_syslog (str) = no',
          ]
          return { stdout: ours.map(line => `${line}\n`).join('') }
        },
      },
      ofTracker(RELOADS, 0, (block, run) => {
        if (!isOurs(run)) return {}
        const lines = block.stdout.split('\n')
        // The third reload is the one of a file that cannot be read: begun, and ended.
        const third = lines.findIndex(
          (line, i) => lines.slice(0, i).filter(other => other.endsWith(`${FLAG} = 1`)).length === 3 && line !== '',
        )
        lines.splice(third - 1, 0, `modify> ${FLAG} = 1`, `modify> ${FLAG} = 0`)
        return { stdout: lines.join('\n') }
      }),
    ],
    remarks: {
      'token 1000 -> 2000': run => configure(run.cluster, ALL, { nodes: ALL, token: '2000' }),
      'unchangeable keys': run =>
        configure(run.cluster, [1], {
          nodes: ALL,
          token: '2000',
          cluster: 'other',
          totem: '  transport: udp\n  netmtu: 1400\n',
        }),
      'broken file on node 1': run => configure(run.cluster, [1], { nodes: ALL, token: '2s' }),
      'broken file on node 2': run => {
        configure(run.cluster, ALL, { nodes: ALL, token: '2000' })
        run.edit([2], text => text.replace(/\}\n$/, ''))
      },
      'invalid value': run => {
        configure(run.cluster, [2], { nodes: ALL, token: '2000' })
        configure(run.cluster, [1], { nodes: ALL, token: '2000', totem: '  token_warning: 200\n' })
      },
      'back to good': run => configure(run.cluster, ALL, { nodes: [1, 2], token: '2000' }),
      'node 3 back': async run => {
        // A daemon refuses to reload while it synchronises a new ring.
        await run.cluster.settled([1, 2])
        await run.cluster.settled([3])
        configure(run.cluster, [1, 2], { nodes: ALL, links: 2, token: '2000' })
        configure(run.cluster, [3], { nodes: ALL, token: '2000' })
      },
      logging: async run => {
        await run.cluster.settled()
        configure(run.cluster, ALL, {
          nodes: ALL,
          links: 2,
          token: '2000',
          logging: '  logger_subsys {\n    subsys: CFG\n    debug: on\n  }\n',
        })
      },
      'address of node 2': run => run.edit([1], text => text.replace('10.77.1.2', '10.77.1.22')),
      'keys added at run time': run => configure(run.cluster, ALL, { nodes: ALL, links: 2, token: '2000' }),
    },
  },
}

// Shutdown ------------------------------------------------------------------------------------------------------------

async function daemonEnded(run: ToolRun, node: number, status: string): Promise<void> {
  const daemon = run.cluster.daemon(node)
  await until(`the daemon on node ${node} to end`, WAIT_MS, () => (daemon.running ? undefined : true))
  run.differ(`status of the daemon on node ${node}`, status, String(await daemon.exited))
}

export const SHUTDOWN: ToolSetup = {
  nodes: 3,
  // The recorded log ends while node 1 still waits for the timeouts.
  config: { totem: '  remove_dead_daemons: no\n' },
  scenario: {
    files: ['12-shutdown'],
    logLines: /\[(?:CFG|SERV|QUORUM|MAIN) *\]|A new membership/,
    logEnd: /A processor failed/,
    mask: text =>
      text
        .replace(/membership \(\d+\.[0-9a-f]+\)/g, 'membership (#)')
        // Ignore the source location at which the C daemon exits.
        .replace(/^(error +\[MAIN {2}\] Corosync Cluster Engine exiting with status -1) at .*$/gm, '$1'),
    rules: [{ command: 'corosync-cfgtool -H --force', verdict: { leftOut: 'follows another that ended the daemon' } }],
    remarks: {
      'node 3: corosync-cfgtool -H': () => {},
      'daemon on node 3 exit status: 0': async run => {
        await daemonEnded(run, 3, '0')
        await run.cluster.settled([1, 2])
      },
      'node 1 kills node 2': () => {},
      'daemon on node 2 exit status: 255': async run => {
        await daemonEnded(run, 2, '255')
        await run.cluster.settled([1])
      },
      'a shutdown tracker (testcfg) vetoes': () => {},
      'daemon on node 1 exit status: 0': run => daemonEnded(run, 1, '0'),
    },
  },
}

const asked = new WeakMap<ToolRun, Client>()

/** A program that is asked about a shutdown, and what it answers. */
function shutdownTracker(answer: '0' | '1' | 'none', restarted: boolean) {
  return async (run: ToolRun) => {
    if (restarted) {
      await until('the daemon to end', WAIT_MS, () => (run.cluster.daemon(1).running ? undefined : true))
      run.cluster.start(1)
      await run.cluster.settled()
    } else {
      await asked.get(run)?.end()
    }
    const client = run.cluster.client(1, 'cfg')
    asked.set(run, client)
    await client.connect()
    await client.ask('track')
    await client.ask(`answer ${answer}`)
  }
}

export const VETO: ToolSetup = {
  nodes: 1,
  scenario: {
    files: ['12b-shutdown-veto'],
    remarks: {
      'one tracker that answers: nothing': shutdownTracker('none', false),
      'one tracker that answers: no': shutdownTracker('0', false),
      'tracker answers no, request is --force': shutdownTracker('0', false),
      'tracker answers yes': shutdownTracker('1', true),
      'took ': () => {},
      'daemon exit status 0': run => daemonEnded(run, 1, '0'),
    },
    rules: [
      {
        command: '(tracker)',
        // The exit status varies: the program was killed by the recorder, or exited by itself.
        verdict: { exit: 'null' },
        run: async (run, block) => {
          const client = asked.get(run)!
          const said = (lines: readonly string[]) => lines.filter(line => line !== 'HUP')
          const wanted = block.stdout.split('\n').filter(line => line !== '' && line !== 'no reply').length
          await client.waitFor('what the tracker said', lines => said(lines).length >= wanted)
          const lines = said(client.look()).flatMap(line => {
            const init = /^INIT rc=(\d+)/.exec(line)
            if (init !== null) return [`init ${init[1]}`]
            return [
              line
                .replace(/^TRACK rc=/, 'track ')
                .replace(/^SHUTDOWN_ASKED /, 'callback ')
                .replace(/^REPLY 0 rc=/, 'reply no -> ')
                .replace(/^REPLY 1 rc=/, 'reply yes -> ')
                .replace(/^DISPATCH rc=/, 'dispatch '),
            ]
          })
          if (lines.at(-1)?.startsWith('callback')) lines.push('no reply')
          return { code: null, stdout: lines.map(line => `${line}\n`).join(''), stderr: '' }
        },
      },
    ],
  },
}

// Multicast, and two nodes --------------------------------------------------------------------------------------------

export const UDP: ToolSetup = {
  nodes: 2,
  config: { totem: '  transport: udp\n' },
  scenario: { files: ['13-udp'] },
}

export const TWO_NODE: ToolSetup = {
  nodes: 2,
  config: { quorum: `${DEFAULTS.quorum}  two_node: 1\n` },
  start: [1],
  scenario: {
    files: ['14-two-node'],
    remarks: {
      'only node 1 started': () => {},
      'all nodes started': async run => {
        run.cluster.start(2)
        await run.cluster.settled()
      },
      'highest node shut down': async run => {
        await run.cluster.stop(2)
        await run.cluster.settled([1])
      },
    },
  },
}

// Quorum device -------------------------------------------------------------------------------------------------------

const arbiter = new WeakMap<ToolRun, HostProcess>()
const devices = new WeakMap<ToolRun, HostProcess[]>()
/** The text of status that says that both nodes have the device's vote. */
const BOTH_VOTE = /1 +1 +A,V,NMW .*\n +2 +1 +A,V,NMW /

export const QDEVICE: ToolSetup = {
  nodes: 2,
  network: { moreHosts: 1 },
  config: {
    quorum: `${DEFAULTS.quorum}  device {\n    model: net\n    votes: 1\n    net {\n      host: 10.77.0.3\n      algorithm: ffsplit\n      tls: off\n    }\n  }\n`,
  },
  scenario: {
    files: ['18-qdevice'],
    mask: text =>
      text
        .replace(/^((?:Last poll call|Connected since):\t+)\S+/gm, '$1#')
        .replace(/^(\s+Client address:.*):\d+$/gm, '$1:#')
        .replace(/^(\s*Ring ID:\s+[0-9a-f]+\.)\w+$/gm, '$1#')
        // The line appears with the first heartbeat, so it depends on how long the start took.
        .replace(/^Echo reply received:.*\n/gm, '')
        // Recorded with a build that has no TLS; it is off here.
        .replace(/^(TLS:\t+)(?:Unsupported|Disabled|Supported)$/gm, '$1#')
        // Which of the two nodes was polled last is random.
        .replace(/^(\s+Vote:\t+)(?:No change|ACK) \(ACK\)$/gm, '$1(ACK)'),
    rules: [
      {
        command: /^corosync-(qnetd|qdevice)(-tool)? -[hV]$|^corosync-q\w+-tool -s$/,
        verdict: (block): Verdict =>
          block.exit === '0' ? {} : { leftOut: 'usage, or nobody to ask: no daemon takes part' },
      },
    ],
    remarks: {
      'qdevice configured but not running': () => {},
      'qdevice running on both nodes': async run => {
        arbiter.set(run, run.cluster.host(3).spawn('corosync-qnetd', ['-f', '-s', 'off']))
        devices.set(
          run,
          [1, 2].map(node => run.cluster.host(node).spawn('corosync-qdevice', ['-f'])),
        )
        let last = ''
        await until(
          'the votes of the device',
          WAIT_MS,
          async () => {
            last = (await run.command(1, ['corosync-quorumtool', '-s'])).stdout
            return BOTH_VOTE.test(last) ? true : undefined
          },
          () => last,
        )
      },
      'node 2 stopped': async run => {
        await run.cluster.stop(2)
        await run.cluster.settled([1])
        await until('the vote of the device', WAIT_MS, async () =>
          (await run.command(1, ['corosync-quorumtool', '-s'])).code === 0 ? true : undefined,
        )
      },
      'qnetd stopped': async run => {
        await arbiter.get(run)!.stop()
        // The device was forcibly unregistered, and exits by itself.
        await devices.get(run)![0]!.exited
      },
      'qdevice stopped': () => {},
    },
  },
}
