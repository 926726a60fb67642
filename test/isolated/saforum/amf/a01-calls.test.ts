// AMF A.01.01 at the server's calls. This process plays the components, whose start commands do nothing.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import type { AmfOperation } from '../../../../src/failover/manager/administration.js'
import * as sa from '../../../../src/sa.js'
import { AmfStage } from '../../../support/availability/amf-stage.js'
import { fakeCluster, runUntil } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { WAIT_MS } from '../../../support/processes/eventually.js'
import { connectCalls } from '../../../support/saforum/server-calls.js'

const [OUT_OF_SERVICE, IN_SERVICE, STOPPING] = [1, 2, 3]
const [ACTIVE, STANDBY, QUIESCED] = [1, 2, 3]
const [POWER_ON, POWER_OFF] = [3, 4]
const [INTERNALLY_RECOVERED, RESTART, FAILOVER] = [2, 3, 4]
const [SWITCHOVER, SHUTDOWN] = [1, 2]
const FAILED_OPERATION = 22
const CALLBACKS = ['readinessStateSet', 'componentTerminate', 'csiSet', 'csiRemove', 'externalComponentControl']
const STARTED = `saAmfCompCategory = sa_aware
saAmfCompInstantiateCmd = ${process.execPath}
saAmfCompInstantiateCmdArgv = -e 0`
const INSTANCE = 'safSi=w,safApp=a'
const unitDn = (unit: string) => `safSu=${unit},safSg=g,safApp=a`
const componentDn = (unit: string) => `safComp=c,${unitDn(unit)}`
const block = (head: string, ...lines: string[]) => `${head} {\n${lines.join('\n')}\n}`
const unitOf = (name: string, rank: number, component: string, lines = STARTED) =>
  block(
    `safSu = ${name}`,
    `saAmfSUHostedByNode = n1\nsaAmfSURank = ${rank}`,
    block(
      `safComp = ${component}`,
      lines,
      'saAmfCompCapability = x_active_or_y_standby',
      `saAmfCompDefaultClcCliTimeout = ${WAIT_MS}\nsaAmfCompDefaultCallbackTimeOut = ${WAIT_MS}`,
      block('saAmfCompCsTypes', 't'),
    ),
  )
const groupOf = (name: string, ...units: string[]) =>
  block(`safSg = ${name}`, 'saAmfSGRedundancyModel = 2n\nsaAmfSGAutoRepair = false', ...units)
const instanceOf = (name: string, group: string, csi: string) =>
  block(`safSi = ${name}`, `saAmfSIProtectedbySG = ${group}`, block(`safCsi = ${csi}`, 'saAmfCSTypeName = t'))

describe('a component that uses version A.01.01 of the SA Forum AMF API', { timeout: 240_000 }, () => {
  let stage: AmfStage
  const sessions: { close(): void }[] = []
  const state = () => stage.agents[0]!.manager.state!
  const administer = async (operation: AmfOperation, name: string) =>
    assert.ok((await stage.settled(stage.agents[0]!.submit({ do: 'administer', operation, name }))).isDone)

  const start = async (...lines: string[]) => {
    stage = new AmfStage(1, () => block('safAmfCluster = c', block('safAmfNode = n1'), block('safApp = a', ...lines)))
    await stage.settled(stage.agents[0]!.listen())
    await runUntil(stage.cpg, () => stage.agents[0]!.manager.state)
  }

  const connect = async (unit?: string, callbacks = CALLBACKS) => {
    const send = connectCalls(fakeCluster(new FakeCpg(), 1).cluster, 1)
    sessions.push(send.session)
    const { a01Handle } = await send('saAmfA01Initialize', {
      version: { releaseCode: 'A', majorVersion: 1, minorVersion: 1 },
      callbacks,
      environment: { COROSYNC_AMF_SOCKET: stage.socketOf(1), SA_AMF_COMPONENT_NAME: unit && componentDn(unit) },
    })
    const call = (name: string, args = {}) => stage.settled(send(`saAmfA01${name}`, { a01Handle, ...args }))
    const respond = async (invocation: unknown, error = 1, name = 'Response') =>
      (await send(`saAmfA01${name}`, { invocation, error })).rc
    const next = async (): Promise<unknown[]> => {
      for (;;) {
        const { callback, args } = await call('Dispatch')
        if (callback !== undefined) return [callback, ...(args as unknown[])]
      }
    }
    /** Checks the start of the next callback, and returns its invocation. */
    const receive = async (...expected: unknown[]) => {
      const [callback, invocation, ...args] = await next()
      assert.deepEqual([callback, ...args].slice(0, expected.length), expected)
      return invocation
    }
    const confirm = async (...expected: unknown[]) => assert.equal(await respond(await receive(...expected)), 1)
    // The agent accepts the registration once it has run the start command.
    const register = async () => {
      while ((await call('ComponentRegister', { compName: 'c' })).rc !== sa.SA_AIS_OK);
    }
    return { call, respond, next, receive, confirm, register }
  }

  const startPair = async () => {
    await start(groupOf('g', unitOf('x', 1, 'c'), unitOf('y', 2, 'c')), instanceOf('w', 'g', 'p'))
    const [x, y] = [await connect('x'), await connect('y')]
    for (const each of [x, y]) await each.register()
    for (const each of [x, y]) await each.confirm('readinessStateSet', 'c', IN_SERVICE)
    await x.confirm('csiSet', 'c', 'p', 1, ACTIVE, '', sa.SA_AMF_CSI_NEW_ASSIGN)
    await y.confirm('csiSet', 'c', 'p', 1, STANDBY, componentDn('x'))
    await stage.idle()
    return { x, y }
  }
  const mayBeActive = () => [...state().parts.values()].filter(part => part.mayBeActive).map(({ unit }) => unit)
  const reportOf = (compName: string, recommendedRecovery: number) => ({
    compName,
    report: { probableCause: 7, recommendedRecovery, additionalText: Buffer.from('slow\0') },
  })

  afterEach(async () => {
    await stage.close()
    for (const session of sessions.splice(0)) session.close()
  })

  it('keeps its assignment during a shutdown until it confirms that it has stopped and is quiesced', async () => {
    const { x, y } = await startPair()
    await administer('shutdown', unitDn('x'))
    const stopping = await x.receive('readinessStateSet', 'c', STOPPING)
    assert.equal(await x.respond(stopping), sa.SA_AIS_OK)
    assert.equal(await y.respond(stopping, 1, 'StoppingComplete'), sa.SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await x.call('ReadinessStateGet', { compName: 'c' })).value, STOPPING)
    assert.equal((await x.call('HAStateGet', { compName: 'c', csiName: 'p' })).value, ACTIVE)
    assert.equal((await x.call('Dispatch')).callback, undefined)

    assert.equal(await x.respond(stopping, 1, 'StoppingComplete'), sa.SA_AIS_OK)
    const quiesced = await x.receive('csiSet', 'c', 'p', 0, QUIESCED)
    assert.equal((await x.call('PendingOperationGet', { compName: 'c' })).value, SHUTDOWN)
    assert.deepEqual(mayBeActive(), [unitDn('x')])
    await x.respond(quiesced)
    await y.confirm('csiSet', 'c', 'p', 0, ACTIVE)
    await x.confirm('csiRemove', 'c', 'p')
    await x.confirm('readinessStateSet', 'c', OUT_OF_SERVICE)
    await stage.idle()
    await administer('unlock', unitDn('x'))
    await x.confirm('readinessStateSet', 'c', IN_SERVICE)
  })

  it('stays in service during a switchover, and during the shutdown of a service instance', async () => {
    const { x, y } = await startPair()
    await administer('swap', INSTANCE)
    const quiesced = await x.receive('csiSet', 'c', 'p', 0, QUIESCED)
    assert.equal((await x.call('PendingOperationGet', { compName: 'c' })).value, SWITCHOVER)
    await x.respond(quiesced)
    await y.confirm('csiSet', 'c', 'p', 0, ACTIVE, componentDn('x'), sa.SA_AMF_CSI_QUIESCED)
    await x.confirm('csiSet', 'c', 'p', 0, STANDBY)
    await stage.idle()
    await administer('shutdown', INSTANCE)
    await y.confirm('csiSet', 'c', 'p', 0, QUIESCED)
    await y.confirm('csiRemove', 'c', 'p')
    assert.equal((await y.call('ReadinessStateGet', { compName: 'c' })).value, IN_SERVICE)
    assert.equal((await y.call('Dispatch')).callback, undefined)
  })

  it('fails if it cannot complete a stop, or rejects a readiness state', async () => {
    const { x, y } = await startPair()
    const hasFailed = (reason: string) =>
      runUntil(stage.cpg, () => state().events.some(event => event.reason?.includes(reason)))
    await administer('lock', unitDn('y'))
    await y.confirm('csiRemove')
    await y.respond(await y.receive('readinessStateSet', 'c', OUT_OF_SERVICE), FAILED_OPERATION)
    await hasFailed('out_of_service: answered with error 22')
    await administer('shutdown', unitDn('x'))
    await x.respond(await x.receive('readinessStateSet', 'c', STOPPING), FAILED_OPERATION, 'StoppingComplete')
    await hasFailed('quiescing: answered with error 22')
  })

  it('reports and cancels errors, which a tracker sees as changes of the protection group', async () => {
    const { x, y } = await startPair()
    const tracker = await connect(undefined, ['protectionGroupTrack'])
    const track = { csiName: 'p', trackFlags: sa.SA_TRACK_CHANGES_ONLY, trackId: 7 }
    assert.equal((await tracker.call('ProtectionGroupTrackStart', track)).rc, sa.SA_AIS_OK)
    assert.equal((await tracker.call('ErrorReport', reportOf('c', FAILOVER))).rc, sa.SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await x.call('ErrorReport', reportOf('c', INTERNALLY_RECOVERED))).rc, sa.SA_AIS_OK)
    assert.equal(state().components.get(componentDn('x'))!.presence, 'instantiated')

    assert.equal((await x.call('ErrorReport', reportOf('c', FAILOVER))).rc, sa.SA_AIS_OK)
    assert.match(state().events.find(({ what }) => what === 'failed')!.reason!, /"probableCause":7,"text":"slow"/)
    await y.confirm('csiSet', 'c', 'p', 0, ACTIVE, componentDn('x'), sa.SA_AMF_CSI_NOT_QUIESCED)
    for (const member of [
      { compName: componentDn('x'), readinessState: OUT_OF_SERVICE, change: sa.SA_AMF_PROTECTION_GROUP_REMOVED },
      { compName: componentDn('y'), readinessState: IN_SERVICE, change: sa.SA_AMF_PROTECTION_GROUP_STATE_CHANGE },
    ])
      assert.deepEqual(await tracker.next(), ['protectionGroupTrack', 7n, [{ ...member, haState: ACTIVE }], 1])

    // Only an administrator may confirm a stop that has failed.
    const component = state().components.get(componentDn('x'))!
    component.presence = 'termination_failed'
    assert.equal((await x.call('ErrorCancelAll', { compName: 'c' })).rc, sa.SA_AIS_ERR_BAD_OPERATION)
    component.presence = 'uninstantiated'
    assert.equal(state().units.get(unitDn('x'))!.isEnabled, false)
    assert.equal((await x.call('ErrorCancelAll', { compName: 'c' })).rc, sa.SA_AIS_OK)
    assert.equal(state().units.get(unitDn('x'))!.isEnabled, true)
  })

  it('cannot register under the name of another component that is being started', async () => {
    await start(groupOf('g', unitOf('x', 1, 'c'), unitOf('y', 2, 'c')), instanceOf('w', 'g', 'p'))
    const [x, y, other] = [await connect('x'), await connect('y'), await connect()]
    await x.register()
    for (const each of [x, other]) {
      const { rc } = await each.call('ComponentRegister', { compName: componentDn('y') })
      assert.equal(rc, sa.SA_AIS_ERR_BAD_OPERATION)
    }
    await y.register()
  })

  it('powers a proxied component on and off', async () => {
    await start(
      groupOf('g', unitOf('x', 1, 'c', STARTED.replace('sa_aware', 'proxy'))),
      groupOf('devices', unitOf('rack', 1, 'fan', 'saAmfCompCategory = proxied\nsaAmfCompProxyCsi = p')),
      instanceOf('w', 'g', 'p'),
      instanceOf('cooling', 'devices', 'air'),
    )
    const proxy = await connect('x', CALLBACKS.slice(1))
    await proxy.register()
    await proxy.confirm('csiSet', 'c', 'p', 1, ACTIVE)
    const powerOn = await proxy.receive('externalComponentControl', 'fan', POWER_ON)
    assert.equal((await proxy.call('ComponentRegister', { compName: 'fan', proxyCompName: 'c' })).rc, sa.SA_AIS_OK)
    await proxy.respond(powerOn)
    await proxy.confirm('csiSet', 'fan', 'air', 1, ACTIVE)
    await stage.idle()
    await proxy.call('ErrorReport', reportOf('fan', RESTART))
    await proxy.confirm('externalComponentControl', 'fan', POWER_OFF)
    await proxy.confirm('externalComponentControl', 'fan', POWER_ON)
    await proxy.call('Finalize')
  })
})
