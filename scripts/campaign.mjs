// `npm run campaign NAME`: runs a long randomised search for violated properties. Without a name, it runs `ring`.
import { runNamed } from './run-named.mjs'

const SIMULATOR = 'bin/corosync-sim'
const HISTORIES_USAGE = '[HISTORIES [FIRST_SEED]] | story SEED'

const RING = {
  name: 'ring',
  what: 'simulated clusters of 3 to 9 nodes under all faults; resumable (the default)',
  file: SIMULATOR,
  args: ['run', '--seeds', '1..1000000', '--nodes', '3..9', '--resume'],
}

process.env.COROSYNC_STRICT_INVARIANTS ??= '1'

await runNamed(
  'campaign',
  [
    RING,
    {
      name: 'forwarding',
      what: 'rings that forward bulk data over slow links, under all faults; resumable',
      file: SIMULATOR,
      args: ['run', '--forwarding', '--resume'],
    },
    {
      name: 'fast-path',
      what: 'light loads with the fast path on and off, while its packets are lost, late or duplicated; resumable',
      file: SIMULATOR,
      args: ['run', '--fast-path', '--seeds', '1..50000', '--resume'],
    },
    {
      name: 'sick',
      what: 'rings with lossy, slow or unstable nodes; takes --remove-slow-nodes; resumable',
      file: SIMULATOR,
      args: ['run', '--sick', '--resume'],
    },
    {
      name: 'defaults',
      what: 'everyday faults with the default extensions on and off: members lost, and time without quorum',
      file: 'dist/test/support/sim/defaults-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'votequorum',
      what: 'votequorum against its reference model; resumable',
      file: SIMULATOR,
      args: ['votequorum', '--resume'],
    },
    {
      name: 'quorum',
      what: 'the same random script on a ring of C daemons and on one of ours, under each votequorum option; needs root',
      file: 'dist/test/support/quorum-scripts/campaign.js',
      usage: '[SCRIPTS [FIRST_SEED]]',
    },
    {
      name: 'advice',
      what: 'real clusters of each kind, whose hosts stop whenever corosync-explain health allows it; needs root',
      file: 'dist/test/support/advice/campaign.js',
      usage: '[CLUSTERS [FIRST_SEED]]',
    },
    {
      name: 'replicas',
      what: 'committed commands on an idealised ring; resumable',
      file: SIMULATOR,
      args: ['replicas', '--resume'],
    },
    {
      name: 'elections',
      what: 'every schedule of three replicas within bounds, and random ones of three and five, in each way to commit',
      file: 'dist/test/support/replication/search/campaign.js',
    },
    {
      name: 'decisions',
      what: 'the bytes and decisions of replicas against those of another commit, after a refactoring',
      file: 'dist/test/support/replication/decisions/campaign.js',
    },
    {
      name: 'starts',
      what: 'staggered starts of three real durable replicas, under writes and random pauses of their threads',
      file: 'dist/test/support/replication/starts-campaign.js',
    },
    {
      name: 'operator',
      what: 'built-in services during restarts, upgrades, restores and disk damage; resumable',
      file: SIMULATOR,
      args: ['operator', '--resume'],
    },
    {
      name: 'membership',
      what: 'changes of the node list of embedded nodes, under faults; resumable',
      file: SIMULATOR,
      args: ['membership', '--resume'],
    },
    {
      name: 'primary-component',
      what: 'vsftype: ykd through partitions, merges, restarts, new hosts, cloned disks and changed addresses',
      file: 'dist/test/support/primary/campaign.js',
      usage: '[SEED]',
    },
    {
      name: 'operator-storage',
      what: 'the same on the real storage code',
      file: 'dist/test/support/replication/storage-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'sick-disks',
      what: 'disks that fill, fail, hang and slow down, and crashes during snapshots, on the real storage code',
      file: 'dist/test/support/replication/sick-disks-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'full-volumes',
      what: 'maps, queues and locks on small volumes, which another program may fill',
      file: 'dist/test/support/coordination/volume-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'services',
      what: 'locks, maps and queues',
      file: 'dist/test/support/coordination/sharing-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'nodes',
      what: 'whole nodes: the clients and checkers of `services` and `sessions` on the real engine, and deployments of an application',
      file: 'dist/test/support/whole-nodes/campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'service-rules',
      what: 'the part of `mutations` that random histories catch: leases, the service time, watches and retries',
      file: 'dist/test/support/mutants/campaign.js',
      args: ['--histories'],
      usage: '[RULE...]',
    },
    {
      name: 'sessions',
      what: 'clients of corosync-ts/client, while servers, clients and the network fail',
      file: 'dist/test/support/sessions/campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'transfers',
      what: 'transactions without conditions under one lock or several, with the faults of `sessions` and paused holders',
      file: 'dist/test/support/sessions/transfer-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'amf',
      what: 'applications under the availability manager',
      file: 'dist/test/support/availability/amf-campaign.js',
      usage: HISTORIES_USAGE,
    },
    {
      name: 'amf-search',
      what: 'every state of the manager and three agents within a budget of faults: safe, and available',
      file: 'dist/test/support/availability/search/campaign.js',
    },
    {
      name: 'amf-hosts',
      what: 'the real manager, agent and guard on simulated hosts: each type of component under each pair of faults',
      file: 'dist/test/support/availability/hosts/campaign.js',
      usage: '[--parts NAME,...] [--seed N] [--every N] [--jobs N] [PATTERN] | story CASE',
    },
    {
      name: 'failover',
      what: 'Redis, PostgreSQL and session servers on real daemons: kills, cuts, failing stops, sick disks, loads, maintenance mode; needs root and kmod',
      file: 'dist/test/support/failover/campaign.js',
      usage: '[FAULTS|each [SEED [TITLE_PATTERN [FAULT_PATTERN]]]]',
    },
    {
      name: 'c-failover',
      what: 'the failover example in C on three hosts, through pauses, cuts and kills; needs root',
      file: 'dist/test/support/saforum/failover-campaign.js',
      usage: '[FAULTS] [--nodes N] [--ykd]',
    },
    {
      name: 'clients',
      what: 'clients of three real nodes over TLS: kills, freezes, partitions, restarts, and the pause of writes; needs root',
      file: 'dist/test/support/client-faults/campaign.js',
      usage: '[ROUNDS [FAULT_PATTERN]]',
    },
    {
      name: 'deployments',
      what: 'workers whose jobs have one attempt are redeployed under load, while the servers restart; needs root',
      file: 'dist/test/support/client-faults/deploy-campaign.js',
      usage: '[ROUNDS [WORKERS]]',
    },
    {
      name: 'operate',
      what: 'the guide to corosync-node in random order and with mistakes, while retired hosts boot and clients work; needs root',
      file: 'dist/test/support/operate/campaign.js',
      usage:
        '[COUNT|STEP,... [SEED]] [--among STEP,...] [--hosts addresses|names|debian] [--mistakes PERCENT] [--from VERSION] [--lease SECONDS]',
    },
    {
      name: 'reconnect',
      what: 'reconnecting clients of our daemon and of C corosync: all scenarios, knet, random kills; needs root',
      file: 'dist/test/support/reconnect/campaign.js',
      usage: '[TITLE_PATTERN]',
    },
    {
      name: 'mutations',
      what: 'the rules of storage, leases, backups, failover and the ring, each broken to see that a test fails',
      file: 'dist/test/support/mutants/campaign.js',
      usage: '[--share K/N] [RULE...]',
    },
    {
      name: 'properties',
      what: 'the randomised tests, with a fresh seed in each round',
      file: 'scripts/property-campaign.mjs',
      usage: '[ROUNDS [NAME]]',
    },
    {
      name: 'memory',
      what: 'the sizing rule, with many small and few large items of each kind; --guest caps the memory in qemu',
      file: 'dist/test/support/memory/campaign.js',
      usage: '[--memory MIB] [--nodes N] [--guest [--cache DIR]] [SHAPE[+SHAPE]...]',
    },
    {
      name: 'power-cuts',
      what: 'acknowledged writes across power cuts of a qemu guest with three nodes',
      file: 'dist/test/support/power-cuts/campaign.js',
    },
    {
      name: 'systemd',
      what: 'the Debian package under systemd in a qemu guest: kills, OOM, shutdown, resource agents, watchdog',
      file: 'dist/test/support/systemd/campaign.js',
    },
    {
      name: 'manuals',
      what: 'packages with their own Node.js on stock Debian in qemu guests: /etc/ais, a C program, Pacemaker, reboots',
      file: 'dist/test/support/manuals/campaign.js',
    },
    {
      name: 'iba',
      what: 'transport iba on software RoCE in qemu guests, with corosync 1.4 and 2.4 if they are installed',
      file: 'dist/test/support/rdma/campaign.js',
    },
    {
      name: 'arm64',
      what: 'the arm64 packages under qemu-user, in a ring with a C daemon; needs root',
      file: 'dist/test/support/packages/arm64-campaign.js',
      usage: '',
    },
    {
      name: 'windows',
      what: 'an embedded node on the Node.js of Windows, under wine, with two Linux nodes; needs root',
      file: 'dist/test/support/windows/campaign.js',
      usage: 'NODE_EXE',
    },
    {
      name: 'runtimes',
      what: 'clients and listeners over TLS on Node.js 20 to 26, which it installs with npm, Bun and Deno',
      file: 'dist/test/support/access/runtimes-campaign.js',
      usage: '[CACHE_DIR]',
    },
    {
      name: 'bundlers',
      what: 'a stateDir in builds of webpack, Rollup, Vite and Next.js, which it installs with npm',
      file: 'dist/test/support/packages/bundlers-campaign.js',
      usage: '',
    },
    {
      name: 'recipes',
      what: 'the files in examples/containers, with the tools of Compose and Kubernetes; needs root',
      file: 'dist/test/support/packages/recipes-campaign.js',
      usage: '',
    },
    {
      name: 'rollout',
      what: 'updates of both StatefulSets with update.sh, under the real controllers of Kubernetes; needs root',
      file: 'dist/test/support/statefulset/rollout-campaign.js',
      usage: '',
    },
    {
      name: 'deploys',
      what: 'real processes under load: rolling deploys, kills of all nodes, an upgrade',
      file: 'dist/test/support/deploys/campaign.js',
    },
    {
      name: 'booking',
      what: 'the guide to replicate() on real processes under load: kills, a new rule, a rollback, a restore, a new host',
      file: 'dist/test/support/booking/campaign.js',
    },
    {
      name: 'statefulset',
      what: 'embedded nodes as pods under load: update, scaling, lost volumes, and the pause of writes; needs root',
      file: 'dist/test/support/statefulset/campaign.js',
      usage: '[ROUNDS]',
    },
    {
      name: 'fuzz-calls',
      what: 'mutated frames of the call protocol, for the server and the Node.js client',
      file: 'dist/test/support/calls/fuzz-campaign.js',
      usage: '[FRAMES [SEED]]',
    },
    {
      name: 'fuzz-c-client',
      what: 'random handshakes, responses and events for the C libraries on the stream socket',
      file: 'dist/test/support/c-ipc/fuzz-campaign.js',
      usage: '[SESSIONS [SEED]]',
    },
    {
      name: 'c-targets',
      what: 'cross-compiles the C libraries for glibc, musl, FreeBSD and macOS; needs zig',
      file: 'dist/test/support/c-ipc/targets-campaign.js',
      usage: '[TARGET...]',
    },
    { name: 'fuzz-knet', what: 'forged packets on encrypted knet links', file: 'dist/bench/forged-packets.js' },
  ],
  RING,
)
