// A hot standby that writes to a checkpoint, a map and a queue on request, whatever its role. When it is quiesced, it
// adds entries to a journal in each of them without waiting, and its successor logs how many it finds. In: the lines
// `write TEXT` and `read` in FOLDER/NAME-HOST.requests. Out: roles and replies in FOLDER/NAME-HOST.log.

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { managedComponent, OwnershipLostError } from 'corosync-ts'
import * as sa from 'corosync-ts/sa'

const BURST = 200
const JOURNAL_BYTES = 4096
const POLL_MS = 10
const SECTION = sa.SA_CKPT_DEFAULT_SECTION_ID
const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 } as const
const FLAGS = sa.SA_CKPT_CHECKPOINT_READ | sa.SA_CKPT_CHECKPOINT_WRITE | sa.SA_CKPT_CHECKPOINT_CREATE
const ATTRIBUTES: sa.SaCkptCheckpointCreationAttributesT = {
  creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS,
  checkpointSize: JOURNAL_BYTES,
  retentionDuration: sa.SA_TIME_ONE_HOUR,
  maxSections: 1,
  maxSectionSize: JOURNAL_BYTES,
  maxSectionIdSize: 1,
}

const [folder, name] = process.argv.slice(2)
const files = `${folder}/${name}-${hostname()}`
const log = (line: string): void => appendFileSync(`${files}.log`, `${line}\n`)

async function open(suffix: string): Promise<bigint> {
  for (; ; await pause(POLL_MS)) {
    const { ckptHandle } = await sa.saCkptInitialize({}, VERSION)
    if (ckptHandle === undefined) continue
    const opened = await sa.saCkptCheckpointOpen(ckptHandle, `${name}-${suffix}`, ATTRIBUTES, FLAGS, sa.SA_TIME_END)
    if (opened.checkpointHandle !== undefined) return opened.checkpointHandle
    await sa.saCkptFinalize(ckptHandle)
  }
}

/** The text ends at the first byte that was not written. */
async function textOf(checkpoint: bigint): Promise<string> {
  const { rc, ioVector } = await sa.saCkptCheckpointRead(checkpoint, [{ sectionId: SECTION }])
  return rc === sa.SA_AIS_OK ? `${Buffer.from(ioVector![0]!.dataBuffer!)}`.split('\0')[0]! : `error-${rc}`
}

function resultOf(write: Promise<unknown>): Promise<string> {
  return write.then(
    () => 'ok',
    error => (error instanceof OwnershipLostError ? 'refused' : `error-${error.name}`),
  )
}

async function serve(request: string): Promise<readonly unknown[]> {
  const [, text] = request.split(' ')
  if (text === undefined) return [await textOf(state), await map.get('state'), (await queue.info()).jobs.length]
  const results = Promise.all([
    sa
      .saCkptSectionOverwrite(state, SECTION, Buffer.from(text))
      .then(({ rc }) => (rc === sa.SA_AIS_OK ? 'ok' : rc === sa.SA_AIS_ERR_ACCESS ? 'refused' : `error-${rc}`)),
    resultOf(map.set('state', text)),
    resultOf(queue.put(text)),
  ])
  log(`writing ${text}`)
  return results
}

writeFileSync(`${files}.requests`, '')
const component = managedComponent()
const [state, journal] = [await open('state'), await open('journal')]
const cluster = await component.cluster()
const [map, journalMap] = [cluster.map<string>('state'), cluster.map<number>('journal')]
const [queue, journalQueue] = [cluster.queue<string>('state'), cluster.queue<number>('journal')]
let wasStandby = false
let length = 0

component.on('active', async () => {
  const lengths = wasStandby
    ? await Promise.all([
        textOf(journal).then(text => text.length),
        journalMap.entries().then(({ size }) => size),
        journalQueue.info().then(({ jobs }) => jobs.length),
      ])
    : [0, 0, 0]
  length = lengths[0]!
  log(`role active ${lengths.join(' ')}`)
})
component.on('standby', () => {
  wasStandby = true
  log('role standby')
})
component.on('quiesce', () => {
  for (const end = length + BURST; length < end; length++) {
    void sa.saCkptCheckpointWrite(journal, [{ sectionId: SECTION, dataBuffer: Buffer.from('x'), dataOffset: length }])
    void journalMap.set(`${length}`, length)
    void journalQueue.put(length)
  }
  log('role quiesced')
})
await component.ready()

for (let served = 0; ; await pause(POLL_MS))
  for (const request of readFileSync(`${files}.requests`, 'utf8').split('\n').slice(served, -1)) {
    served++
    log(`reply ${(await serve(request)).join(' ')}`)
  }
