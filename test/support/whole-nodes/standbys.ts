// The hot standbys of failover.ts, as far as they talk to the agent and keep their state. `server` makes the calls of
// the C libraries. `checkpoint` and `map` run the library in their own process, beside an embedded node.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { ClusterError } from '../../../src/connection/core/errors.js'
import { ProcessRoles, processRolesOf } from '../../../src/coordination/fencing/process-roles.js'
import { NODE_VARIABLE } from '../../../src/failover/agent/guard/guard-messages.js'
import { ComponentConnection } from '../../../src/failover/agent/registration/component-connection.js'
import { AGENT_VARIABLE } from '../../../src/failover/agent/registration/component-frames.js'
import { clusterOfComponent } from '../../../src/node/component/component-cluster.js'
import { SA_AMF_HA_ACTIVE } from '../../../src/saforum/amf/types.js'
import * as ckpt from '../../../src/saforum/ckpt/api.js'
import * as ais from '../../../src/saforum/common/ais.js'
import { initializeLocally } from '../../../src/saforum/forwarding/local.js'
import type { SaReply } from '../../../src/saforum/server-functions/connection.js'
import type { HostProcess } from '../availability/hosts/kernel.js'
import type { Client } from '../coordination/history/deployment.js'
import type { Stage } from '../coordination/history/stage.js'
import { connectCalls } from '../saforum/server-calls.js'

export interface Standby {
  /** Undefined if the call has failed. */
  read(): Promise<readonly number[] | undefined>
  write(numbers: readonly number[]): Promise<boolean>
}

interface Names {
  readonly component: string
  readonly agentSocket: string
}

type Call = (name: string, args: Record<string, unknown>) => Promise<SaReply>

const NAME = 'sessions'
const SIZE = 1 << 16
const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const SECTION = new Uint8Array()
const ATTRIBUTES = {
  ...{ creationFlags: ckpt.SA_CKPT_WR_ALL_REPLICAS, retentionDuration: ais.SA_TIME_END },
  ...{ checkpointSize: SIZE, maxSections: 1, maxSectionSize: SIZE, maxSectionIdSize: 0 },
}
const FLAGS = ckpt.SA_CKPT_CHECKPOINT_CREATE | ckpt.SA_CKPT_CHECKPOINT_READ | ckpt.SA_CKPT_CHECKPOINT_WRITE
const CALLBACKS = ['saAmfCSISetCallback', 'saAmfCSIRemoveCallback', 'saAmfComponentTerminateCallback']
const DISPATCH_MS = 50

/** Runs in `process`. Resolves with undefined if it cannot start. */
export async function startStandby(
  stage: Stage,
  client: Client,
  process: HostProcess,
  names: Names,
  setActive: (isActive: boolean) => void,
): Promise<Standby | undefined> {
  const kind = stage.setup.engine!.failover!
  if (kind === 'server') {
    const connect = (): Call => connectFrom(client, process)
    const standby = await openCheckpoint(connect(), process)
    return standby && (await registerOnServer(stage, connect(), process, names, setActive)) ? standby : undefined
  }
  const roles = new ProcessRoles()
  const { env } = globalThis.process
  env[NODE_VARIABLE] = `${client.host.nodeId} ${client.host.socketPath}`
  const connecting = clusterOfComponent()
  delete env[NODE_VARIABLE]
  const cluster = await connecting
  processRolesOf(cluster, roles)
  const callHere: Call = async (name, args) =>
    name === 'saCkptInitialize'
      ? initializeLocally('saCkpt', cluster, [{}, VERSION])
      : (ckpt as unknown as Record<string, (...args: unknown[]) => SaReply>)[name]!(...Object.values(args))
  const map = cluster.map<readonly number[]>(NAME)
  const standby =
    kind === 'checkpoint'
      ? await openCheckpoint(callHere, process)
      : {
          read: () => unlessFailed(map.get(NAME).then(numbers => numbers ?? [])),
          write: async (numbers: readonly number[]) => !!(await unlessFailed(map.set(NAME, numbers).then(() => true))),
        }
  return standby && (await unlessFailed(register(process, names, roles, setActive))) ? standby : undefined
}

function unlessFailed<Value>(call: Promise<Value>): Promise<Value | undefined> {
  return call.catch(error => {
    if (error instanceof ClusterError) return undefined
    throw error
  })
}

async function register(
  process: HostProcess,
  { component, agentSocket }: Names,
  roles: ProcessRoles,
  setActive: (isActive: boolean) => void,
): Promise<boolean> {
  const link: ComponentConnection = await ComponentConnection.open(
    {
      called(invocation, _, call) {
        if (call.call !== 'healthcheck') setActive(call.call === 'set' && call.to === 'active')
        link.answer(invocation)
        if (call.call === 'terminate') link.close().then(() => process.exit(0))
      },
      membersChanged() {},
      lost: () => process.exit(1),
    },
    agentSocket,
    roles,
  )
  await link.request({ ask: 'register', component })
  return true
}

/** A connection of `process` to the calls of its node. A call that has been sent outlasts the process. */
function connectFrom({ cluster, process: server }: Client, process: HostProcess): Call {
  const { scheduler } = process.kernel
  const send = connectCalls(cluster, process.pid)
  process.exitListeners.push(() => scheduler.after(0, server, () => send.session.close()))
  return (name, args) =>
    new Promise(resolve =>
      scheduler.after(0, server, () =>
        send(name, args).then(reply => process.after(0, () => resolve(reply)), scheduler.fail),
      ),
    )
}

async function registerOnServer(
  { scheduler }: Stage,
  call: Call,
  process: HostProcess,
  { component, agentSocket }: Names,
  setActive: (isActive: boolean) => void,
): Promise<boolean> {
  const environment = { [AGENT_VARIABLE]: agentSocket }
  const { amfHandle } = await call('saAmfInitialize', { callbacks: CALLBACKS, version: VERSION, environment })
  if (amfHandle === undefined) return false
  const dispatch = async (): Promise<void> => {
    for (;;) {
      const { rc, callback, args } = await call('saAmfDispatch', { amfHandle })
      if (rc !== ais.SA_AIS_OK) return process.exit(1)
      if (callback === undefined) await scheduler.sleep(DISPATCH_MS)
      else {
        const [invocation, , state] = args as unknown[]
        setActive(callback === 'saAmfCSISetCallback' && state === SA_AMF_HA_ACTIVE)
        await call('saAmfResponse', { amfHandle, invocation, error: ais.SA_AIS_OK })
        if (callback === 'saAmfComponentTerminateCallback') return process.exit(0)
      }
    }
  }
  const { rc } = await call('saAmfComponentRegister', { amfHandle, compName: component })
  dispatch().catch(scheduler.fail)
  return rc === ais.SA_AIS_OK
}

async function openCheckpoint(call: Call, process: HostProcess): Promise<Standby | undefined> {
  const { ckptHandle } = await call('saCkptInitialize', { version: VERSION })
  const { checkpointHandle } = await call('saCkptCheckpointOpen', {
    ...{ ckptHandle: ckptHandle ?? 0n, checkpointName: NAME, checkpointCreationAttributes: ATTRIBUTES },
    ...{ checkpointOpenFlags: FLAGS, timeout: ais.SA_TIME_END },
  })
  if (checkpointHandle === undefined) return undefined
  const use = async (name: string, args: object): Promise<SaReply | undefined> => {
    const reply = await call(name, { checkpointHandle, ...args })
    // The checkpoint was lost with the memory of all nodes.
    if (reply.rc === ais.SA_AIS_ERR_BAD_HANDLE) process.exit(1)
    await nextTurn()
    return reply.rc === ais.SA_AIS_OK ? reply : undefined
  }
  return {
    async read() {
      const reply = await use('saCkptCheckpointRead', {
        ioVector: [{ sectionId: SECTION, dataSize: SIZE, dataOffset: 0 }],
      })
      const [saved] = (reply?.ioVector ?? []) as { dataBuffer: Uint8Array; readSize: number }[]
      return saved && JSON.parse(Buffer.from(saved.dataBuffer.subarray(0, saved.readSize)).toString() || '[]')
    },
    async write(numbers) {
      const dataBuffer = Buffer.from(JSON.stringify(numbers))
      return (await use('saCkptSectionOverwrite', { sectionId: SECTION, dataBuffer })) !== undefined
    },
  }
}
