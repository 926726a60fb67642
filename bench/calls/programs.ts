// The rows of other programs: the Python client beside the Node.js client, and the tools beside an empty Node.js.

import { fileURLToPath } from 'node:url'
import { ServiceCluster } from '../../test/support/testbed/service-cluster.js'
import { type Ours, programFile, run, type Site } from './clusters.js'
import { Arrivals, type Rows, type Side, sizeText, textOf, times, type Work } from './rows.js'

const THREADS = 16
const PYTHON = fileURLToPath(new URL('../../../bench/calls/python_client.py', import.meta.url))
const PYTHON_PATH = fileURLToPath(new URL('../../../examples/languages', import.meta.url))
const EMPTY_NODE = { name: '`node -e 0`', pids: [] }

async function measurePython(rows: Rows, site: Site, ours: Ours): Promise<void> {
  const client = ours.client(0)
  const node = { name: 'Node.js client', pids: ours.pids }
  const python =
    (...args: (string | number)[]) =>
    async (): Promise<Work> =>
      JSON.parse(
        await run(
          'env',
          `PYTHONPATH=${PYTHON_PATH}`,
          'python3',
          '-B',
          PYTHON,
          site.server,
          site.secrets.app.file,
          `${THREADS}`,
          ...args.map(String),
        ),
      )
  const [writes, jobs] = [rows.scaled(2000), rows.scaled(600)]
  for (const bytes of [100, 10_000]) {
    const [value, arrivals] = [textOf(bytes), new Arrivals()]
    await rows.measure(
      `Python: ${THREADS} writing threads`,
      sizeText(bytes),
      [
        { system: ours, run: python('write', writes, bytes) },
        { system: node, run: () => times(writes, THREADS, () => client.map('m').set('k', value)) },
      ],
      { turns: 3 },
    )
    const before = (): Promise<Work> => times(jobs, 64, () => client.queue('q').put(value))
    const work = async (): Promise<Work> => {
      const all = arrivals.expect(jobs)
      const worker = client.queue('q').work(arrivals.add, { concurrency: THREADS })
      await all
      await worker.stop()
      return { operations: jobs }
    }
    await rows.measure(
      `Python: a worker with ${THREADS} threads`,
      sizeText(bytes),
      [
        { system: ours, before, run: python('work', jobs, bytes) },
        { system: node, before, run: work },
      ],
      { turns: 3 },
    )
  }
}

function besideEmptyNode(command: () => Promise<unknown>, empty: () => Promise<unknown>): Side[] {
  return [
    { system: { name: 'ours', pids: [] }, run: () => times(3, 1, command) },
    { system: EMPTY_NODE, run: () => times(3, 1, empty) },
  ]
}

async function measureShell(rows: Rows, site: Site, ours: Ours): Promise<void> {
  const shell = (verb: string[], ...args: string[]): Side[] =>
    besideEmptyNode(
      () => site.shell(verb, ...args),
      () => run(process.execPath, '-e', '0'),
    )
  for (const bytes of [100, 100_000]) {
    await rows.measure('shell: `set`', sizeText(bytes), shell(['set'], 'm', 'k', textOf(bytes).replaceAll(/\W/g, 'x')))
    await rows.measure('shell: `get`', sizeText(bytes), shell(['get'], 'm', 'k'))
  }
  await ours.client(0).lock('l', () => {})
  await rows.measure('shell: `lock`', '`true`', shell(['lock'], 'l', '--', 'true'))
  const job = textOf(100)
  let stored = 0
  for (const jobs of [500, 50_000].map(size => rows.scaled(size))) {
    await times(jobs - stored, 64, () => ours.client(0).queue('backlog').put(job))
    stored = jobs
    await rows.measure('shell: the summary', `${jobs} jobs`, shell([]))
  }
}

async function measureTools(rows: Rows, nodes: number): Promise<void> {
  const cluster = await ServiceCluster.form(Array(nodes).fill('ours'))
  const onHost =
    (...args: string[]) =>
    async (): Promise<void> => {
      const { code, stderr } = await cluster.host(1).run(process.execPath, args)
      if (code !== 0) throw new Error(`${args.join(' ')}: ${stderr}`)
    }
  try {
    for (const tool of ['corosync-quorumtool', 'corosync-cfgtool'])
      await rows.measure(
        `\`${tool} -s\``,
        `${nodes} nodes`,
        besideEmptyNode(onHost(programFile(tool), '-s'), onHost('-e', '0')),
      )
  } finally {
    await cluster.down()
  }
}

export async function measurePrograms(rows: Rows, site: Site): Promise<void> {
  const ours = await site.ours(8)
  await times(rows.scaled(4000), 32, i => ours.client(i).map('m').set('w', 'v'))
  await measurePython(rows, site, ours)
  await measureShell(rows, site, ours)
  await site.clear()
  for (const nodes of [2, 5]) await measureTools(rows, nodes)
}
