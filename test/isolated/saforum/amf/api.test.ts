// Scenarios AMF-4, 6, 9, 10, 14 and 18 of the specification, on components that use the C names.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import * as sa from '../../../../src/sa.js'
import { AmfStage, type StagedModel } from '../../../support/availability/amf-stage.js'
import { unless } from '../../../support/requirements.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const canMonitor = !unless('linux')
const WORK = 'safCsi=p,safSi=w,safApp=a'
const unitDn = (unit: string) => `safSu=${unit},safSg=g,safApp=a`
const componentDn = (unit: string) => `safComp=c,${unitDn(unit)}`
const HEALTHCHECK = (periodMs: number) => `safHealthcheckKey = amfInvoked {
saAmfHealthcheckPeriod = ${periodMs}
saAmfHealthcheckMaxDuration = ${2 * periodMs}
}
safHealthcheckKey = compInvoked {
saAmfHealthcheckPeriod = 60000
}`

/** A component may log its response after the next component has started, or finished. */
async function bothAnswered(stage: AmfStage) {
  await stage.until(/u1 response/)
  await stage.until(/u2 response/)
}

describe('an AMF component that uses the C-style SA Forum API', { timeout: 240_000 }, () => {
  let stage: AmfStage | undefined
  const handles: bigint[] = []

  const start = (nodes: number, mode = 'plain', model: Partial<StagedModel> = {}, periodMs = 10_000) => {
    const component = `saAmfCompCmdEnv {\nMODE=${mode}\nvar1=val1\nvar2=val2\n}\n${HEALTHCHECK(periodMs)}`
    stage = new AmfStage(nodes, { program: 'sa-component', component, part: 'safCSIAttr = port {\n80\n}', ...model })
    return stage
  }

  /** In this program, on the first node. */
  const initialize = async (callbacks: sa.SaAmfCallbacksT = {}) => {
    process.env.COROSYNC_AMF_SOCKET = stage!.socketOf(1)
    await stage!.settled(stage!.agents[0]!.listen())
    const { rc, amfHandle } = await stage!.settled(sa.saAmfInitialize(callbacks, VERSION))
    assert.equal(rc, sa.SA_AIS_OK)
    handles.push(amfHandle!)
    return amfHandle!
  }

  afterEach(async () => {
    for (const handle of handles.splice(0)) await sa.saAmfFinalize(handle)
    delete process.env.COROSYNC_AMF_SOCKET
    await stage?.close()
    stage = undefined
  })

  it('gets its name and environment variables, and can register only under its own name (AMF-4)', async () => {
    const stage = start(1)
    await stage.until(/u1 pm/)
    const lines = stage.lines.filter(line => !/u1 (set|response)/.test(line))
    assert.deepEqual(lines.slice(0, 5), [
      `u1 initialize ${sa.SA_AIS_OK} name ${componentDn('u1')} var1 val1 var2 val2`,
      `u1 healthcheck start ${sa.SA_AIS_OK}`,
      `u1 register badname ${sa.SA_AIS_ERR_INVALID_PARAM}`,
      `u1 register ${sa.SA_AIS_OK}`,
      `u1 healthcheck again ${sa.SA_AIS_ERR_EXIST}`,
    ])
  })

  it('receives its assignment with attributes, and then has the HA state that it confirmed (AMF-6)', async () => {
    const stage = start(2)
    await bothAnswered(stage)
    const told = (unit: string) => stage.lines.filter(line => line.startsWith(unit) && /set|response/.test(line))
    assert.deepEqual(
      [...told('u1'), ...told('u2')],
      [
        `u1 set ${sa.SA_AMF_HA_ACTIVE} flags ${sa.SA_AMF_CSI_ADD_ONE} ${WORK} ${sa.SA_AMF_CSI_NEW_ASSIGN} port=80`,
        `u1 response ${sa.SA_AIS_OK} state ${sa.SA_AIS_OK} ${sa.SA_AMF_HA_ACTIVE}`,
        `u2 set ${sa.SA_AMF_HA_STANDBY} flags ${sa.SA_AMF_CSI_ADD_ONE} ${WORK} 1 port=80`,
        `u2 response ${sa.SA_AIS_OK} state ${sa.SA_AIS_OK} ${sa.SA_AMF_HA_STANDBY}`,
      ],
    )
  })

  it('fails over with its recommended recovery if it misses a health check (AMF-9)', async () => {
    const stage = start(2, 'deaf', {}, 100)
    await stage.until(/u1 healthcheck amfInvoked/)
    await stage.until(new RegExp(`u2 set ${sa.SA_AMF_HA_ACTIVE}`))
    const { events } = stage.agents[0]!.manager.state!
    assert.match(events.find(({ what }) => what === 'failed')?.reason ?? '', /healthcheck: no answer within 200 ms/)
  })

  it('fails over if its process is killed, but may exit with any status when asked to stop (AMF-10)', {
    skip: unless('linux'),
  }, async () => {
    const stage = start(2)
    const [, pid] = await stage.until(/u1 pm 1 pid (\d+)/)
    await bothAnswered(stage)
    await stage.idle()
    const before = stage.lines.length
    process.kill(Number(pid), 'SIGKILL')
    // The state descriptor says that the work was not quiesced.
    const taken = `u2 set ${sa.SA_AMF_HA_ACTIVE} flags ${sa.SA_AMF_CSI_TARGET_ONE} ${WORK} ${sa.SA_AMF_CSI_NOT_QUIESCED}`
    await stage.until(new RegExp(taken), before)
    await stage.until(/u1 response/, before)
    await stage.idle()
    const { state } = stage.agents[0]!.manager
    const failures = () => state!.events.filter(({ what }) => what === 'failed').map(({ reason }) => reason)
    assert.deepEqual(failures(), [`process ${pid} or a descendant has ended`])
    for (const operation of ['lock', 'lock-instantiation'] as const) {
      const order = { do: 'administer', operation, name: unitDn('u1') } as const
      while (!(await stage.settled(stage.agents[0]!.submit(order))).isDone);
      await stage.idle()
    }
    await stage.until(/u1 terminate/)
    while (state!.components.get(componentDn('u1'))!.presence !== 'uninstantiated') await stage.idle()
    assert.equal(failures().length, 1)
  })

  it('finishes its work when it is shut down (AMF-14)', async () => {
    const stage = start(2, 'busy')
    const [, result, pid] = await stage.until(/u1 pm (\d+) pid (\d+)/)
    assert.equal(Number(result), canMonitor ? sa.SA_AIS_OK : sa.SA_AIS_ERR_NOT_SUPPORTED)
    await bothAnswered(stage)
    await stage.idle()
    const before = stage.lines.length
    const order = { do: 'administer', operation: 'shutdown', name: unitDn('u1') } as const
    await stage.settled(stage.agents[0]!.submit(order))
    await stage.until(new RegExp(`u1 response 1 state 1 ${sa.SA_AMF_HA_QUIESCING}`), before)
    assert.equal(stage.agents[0]!.manager.state!.admin.get(unitDn('u1')), 'shutting_down')
    process.kill(Number(pid), 'SIGUSR2')
    await stage.until(/u2 response/, before)
    const told = stage.lines.slice(before).filter(line => !line.includes('remove'))
    const short = told.slice(0, 4).map(line => line.split(' ').slice(0, 3).join(' '))
    assert.deepEqual(short, ['u1 set 4', 'u1 response 1', 'u1 has finished', 'u2 set 1'])
    while (stage.agents[0]!.manager.state!.admin.get(unitDn('u1')) !== 'locked') await stage.idle()
  })

  it('is tracked in its protection group (AMF-18)', async () => {
    const stage = start(2)
    await stage.until(/u2 response/)
    await stage.idle()
    const told: string[] = []
    const lineOf = (buffer: sa.SaAmfProtectionGroupNotificationBufferT | undefined) =>
      buffer?.notification.map(({ member, change }) => {
        const unit = /safSu=(\w+)/.exec(member.compName)?.[1]
        return `${unit} state ${member.haState} rank ${member.rank} change ${change}`
      }) ?? []
    const handle = await initialize({
      saAmfProtectionGroupTrackCallback: (csiName, buffer, members, error) => {
        assert.equal(`${csiName} ${error}`, `${WORK} ${sa.SA_AIS_OK}`)
        told.push(`${lineOf(buffer).join(', ')} of ${members}`)
      },
    })
    const track = (name: string, flags: number) => stage.settled(sa.saAmfProtectionGroupTrack(handle, name, flags, {}))
    assert.equal((await track('safCsi=x,safSi=w,safApp=a', sa.SA_TRACK_CURRENT)).rc, sa.SA_AIS_ERR_NOT_EXIST)
    const { notificationBuffer } = await track(WORK, sa.SA_TRACK_CURRENT | sa.SA_TRACK_CHANGES_ONLY)
    assert.deepEqual(lineOf(notificationBuffer), ['u1 state 1 rank 0 change 1', 'u2 state 2 rank 1 change 1'])
    const { haState } = await stage.settled(sa.saAmfHAStateGet(handle, componentDn('u2'), WORK))
    assert.equal(haState, sa.SA_AMF_HA_STANDBY)
    const failed = { do: 'error', component: componentDn('u1'), recovery: 'component_failover' } as const
    await stage.settled(stage.agents[1]!.submit(failed))
    while (told.length < 3) {
      await stage.idle()
      await sa.saAmfDispatch(handle, sa.SA_DISPATCH_ALL)
    }
    assert.deepEqual(told, [
      'u1 state 1 rank 0 change 3 of 1',
      'u2 state 1 rank 0 change 4 of 1',
      'u1 state 2 rank 1 change 2 of 2',
    ])
    assert.equal((await stage.settled(sa.saAmfProtectionGroupTrackStop(handle, WORK))).rc, sa.SA_AIS_OK)
    assert.equal((await sa.saAmfProtectionGroupTrackStop(handle, WORK)).rc, sa.SA_AIS_ERR_NOT_EXIST)
  })

  it('acts as the proxy of a non-SA-aware component', async () => {
    const unit = (name: string, component: string) => `safSu = ${name} {
saAmfSUHostedByNode = n1
safComp = c {
saAmfCompCapability = x_active_or_y_standby
${component}
}
}`
    stage = new AmfStage(
      1,
      commandOf => `safAmfCluster = c {
safAmfNode = n1 {
}
safApp = a {
safSg = proxies {
saAmfSGRedundancyModel = 2n
${unit('proxy', `saAmfCompCategory = proxy\n${commandOf('sa-proxy')}\nsaAmfCompCsTypes {\nproxying\n}`)}
}
safSg = devices {
saAmfSGRedundancyModel = 2n
${unit('device', 'saAmfCompCategory = proxied\nsaAmfCompProxyCsi = speak\nsaAmfCompCsTypes {\ndriving\n}')}
}
safSi = speaking {
saAmfSIProtectedbySG = proxies
safCsi = speak {
saAmfCSTypeName = proxying
}
}
safSi = moving {
saAmfSIProtectedbySG = devices
safCsi = move {
saAmfCSTypeName = driving
}
}
}
}`,
    )
    await stage.until(/device set 1/)
    await stage.idle()
    const device = 'safComp=c,safSu=device,safSg=devices,safApp=a'
    const restart = { do: 'administer', operation: 'restart', name: device } as const
    const before = stage.lines.length
    assert.deepEqual(stage.lines, ['proxy set 1', 'device instantiate', 'device register 1', 'device set 1'])
    assert.equal((await stage.settled(stage.agents[0]!.submit(restart))).isDone, true)
    await stage.until(/device set 1/, before)
    assert.deepEqual(stage.lines.slice(before), [
      'device terminate',
      'device instantiate',
      'device register 1',
      'device set 1',
    ])
    await stage.idle()
    const failed = { do: 'error', component: device, recovery: 'component_restart' } as const
    const after = stage.lines.length
    await stage.settled(stage.agents[0]!.submit(failed))
    await stage.until(/device set 1/, after)
    assert.equal(stage.lines[after], 'device cleanup')
  })

  it('can have an error reported and cleared by any client', async () => {
    const stage = start(2, 'plain', { group: 'saAmfSGRedundancyModel=2n\nsaAmfSGAutoRepair=false' })
    await stage.until(/u2 response/)
    await stage.idle()
    const handle = await initialize()
    const name = componentDn('u1')
    const run = async (call: Promise<{ rc: number }>) => (await stage.settled(call)).rc
    assert.equal(await run(sa.saAmfComponentErrorClear(handle, name)), sa.SA_AIS_ERR_BAD_OPERATION)
    assert.equal(await run(sa.saAmfComponentErrorReport(handle, 'x', 0n, 3)), sa.SA_AIS_ERR_NOT_EXIST)
    assert.equal(await run(sa.saAmfComponentErrorReport(handle, name, 0n, 9 as 3)), sa.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await run(sa.saAmfComponentErrorReport(handle, name, 0n, 3)), sa.SA_AIS_OK)
    const units = stage.agents[0]!.manager.state!.units
    await stage.until(new RegExp(`u2 set ${sa.SA_AMF_HA_ACTIVE}`))
    await stage.idle()
    assert.equal(units.get(unitDn('u1'))!.isEnabled, false)
    const before = stage.lines.length
    assert.equal(await run(sa.saAmfComponentErrorClear(handle, name)), sa.SA_AIS_OK)
    await stage.until(new RegExp(`u1 set ${sa.SA_AMF_HA_STANDBY}`), before)
  })

  it('gets the specified error codes for invalid calls', async () => {
    const stage = start(1)
    await stage.until(/u1 pm/)
    await stage.until(/u1 response/)
    await stage.idle()
    const nothing = () => {}
    const registering = {
      saAmfCSISetCallback: nothing,
      saAmfCSIRemoveCallback: nothing,
      saAmfComponentTerminateCallback: nothing,
    }
    const [handle, other] = [await initialize(registering), await initialize()]
    const name = componentDn('u1')
    const key = { key: 'amfInvoked' }
    const calls: readonly (readonly [expected: number, call: Promise<{ rc: number }>])[] = [
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfComponentNameGet(handle)],
      [sa.SA_AIS_ERR_EXIST, sa.saAmfComponentRegister(handle, name)],
      [sa.SA_AIS_ERR_INIT, sa.saAmfComponentRegister(other, name)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfComponentRegister(handle, '')],
      [sa.SA_AIS_ERR_BAD_HANDLE, sa.saAmfComponentRegister(0n, name)],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfComponentUnregister(handle, name)],
      [sa.SA_AIS_ERR_INIT, sa.saAmfHealthcheckStart(handle, name, key, 1, 1)],
      [sa.SA_AIS_ERR_EXIST, sa.saAmfHealthcheckStart(handle, name, key, 2, 1)],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfHealthcheckStart(handle, name, { key: 'x' }, 2, 1)],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfHealthcheckStart(handle, 'x', key, 2, 1)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfHealthcheckStart(handle, name, key, 3 as 2, 1)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfHealthcheckStart(handle, name, { key: 'x'.repeat(33) }, 2, 1)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfHealthcheckConfirm(handle, name, key, sa.SA_AIS_OK)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfHealthcheckConfirm(handle, name, key, sa.SA_AIS_ERR_BUSY)],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfHealthcheckStop(handle, name, { key: 'x' })],
      [sa.SA_AIS_OK, sa.saAmfHealthcheckStart(handle, name, { key: 'compInvoked' }, 2, 1)],
      [sa.SA_AIS_OK, sa.saAmfHealthcheckConfirm(handle, name, { key: 'compInvoked' }, sa.SA_AIS_OK)],
      [sa.SA_AIS_OK, sa.saAmfHealthcheckStop(handle, name, { key: 'compInvoked...', keyLen: 11 })],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfPmStart(handle, 'x', process.pid, 0, 7, 1)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfPmStart(handle, name, 0, 0, 7, 1)],
      [
        canMonitor ? sa.SA_AIS_ERR_INVALID_PARAM : sa.SA_AIS_ERR_NOT_SUPPORTED,
        sa.saAmfPmStart(handle, name, 2 ** 31, 0, 7, 1),
      ],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfPmStart(handle, name, process.pid, 0, 8, 1)],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfPmStop(handle, name, sa.SA_AMF_PM_PROC, process.pid, 7)],
      [
        canMonitor ? sa.SA_AIS_OK : sa.SA_AIS_ERR_NOT_EXIST,
        sa.saAmfPmStop(handle, name, sa.SA_AMF_PM_ALL_PROCESSES, 0, 7),
      ],
      [sa.SA_AIS_ERR_NOT_EXIST, sa.saAmfHAStateGet(handle, name, 'safCsi=x,safSi=w,safApp=a')],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfCSIQuiescingComplete(handle, 1n, sa.SA_AIS_OK)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfResponse(handle, 1n, sa.SA_AIS_OK)],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfResponse(handle, 1n, 99)],
      [sa.SA_AIS_ERR_INIT, sa.saAmfProtectionGroupTrack(handle, WORK, sa.SA_TRACK_CHANGES)],
      [sa.SA_AIS_ERR_BAD_FLAGS, sa.saAmfProtectionGroupTrack(handle, WORK, 0, {})],
      [sa.SA_AIS_ERR_INVALID_PARAM, sa.saAmfProtectionGroupTrack(handle, WORK, 1, { numberOfItems: 0 })],
    ]
    const results = await stage.settled(Promise.all(calls.map(([, call]) => call)))
    assert.deepEqual(
      results.map(({ rc }) => rc),
      calls.map(([expected]) => expected),
    )
  })

  it('can retry its initialization if no availability agent is running', async () => {
    process.env.COROSYNC_AMF_SOCKET = '/nowhere/agent.sock'
    assert.equal((await sa.saAmfInitialize({}, VERSION)).rc, sa.SA_AIS_ERR_TRY_AGAIN)
    assert.equal((await sa.saAmfInitialize({}, { ...VERSION, majorVersion: 2 })).rc, sa.SA_AIS_ERR_VERSION)
    assert.equal((await sa.saAmfInitialize({}, undefined)).rc, sa.SA_AIS_ERR_INVALID_PARAM)
  })

  it('is notified when it loses the connection to the availability agent', async () => {
    const stage = start(1)
    const handle = await initialize()
    const { selectionObject } = await sa.saAmfSelectionObjectGet(handle)
    await stage.settled(stage.agents[0]!.close())
    await selectionObject!.wait()
    assert.equal((await sa.saAmfDispatch(handle, sa.SA_DISPATCH_ALL)).rc, sa.SA_AIS_ERR_LIBRARY)
    assert.equal((await sa.saAmfComponentErrorClear(handle, 'x')).rc, sa.SA_AIS_ERR_LIBRARY)
  })
})
