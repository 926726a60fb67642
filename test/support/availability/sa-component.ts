// A component that is written for the C header, as the test program of openais is. It writes what happens and the codes
// of its calls into a file: `u1 register 1`. MODE in its environment: `deaf` answers no health check, `busy` finishes
// its work only when the process gets SIGUSR2, `plain` is neither.

import { appendFileSync } from 'node:fs'
import * as sa from 'corosync-ts/sa'

const [file = ''] = process.argv.slice(2)
const { MODE, SA_AMF_COMPONENT_NAME = '', var1, var2 } = process.env
const unit = /safSu=([^,]+)/.exec(SA_AMF_COMPONENT_NAME)?.[1]
const tell = (line: string) => appendFileSync(file, `${unit} ${line}\n`)
const key = { key: 'amfInvoked', keyLen: 10 }

// Installed first, because without a listener the signal kills the process.
const finished = new Promise(resolve => process.once('SIGUSR2', resolve))

const { rc, amfHandle: handle = 0n } = await sa.saAmfInitialize(
  {
    saAmfHealthcheckCallback: (invocation, _, { key }) => {
      tell(`healthcheck ${key}`)
      if (MODE !== 'deaf') sa.saAmfResponse(handle, invocation, sa.SA_AIS_OK)
    },
    saAmfComponentTerminateCallback: async invocation => {
      tell('terminate')
      await sa.saAmfResponse(handle, invocation, sa.SA_AIS_OK)
      process.exit(1)
    },
    saAmfCSISetCallback: async (invocation, compName, haState, { csiFlags, csiName, csiStateDescriptor, csiAttr }) => {
      const attributes = csiAttr.attr.map(({ attrName, attrValue }) => `${attrName}=${attrValue}`)
      const { activeDescriptor, standbyDescriptor } = csiStateDescriptor
      const more = activeDescriptor?.transitionDescriptor ?? standbyDescriptor?.standbyRank
      tell(`set ${haState} flags ${csiFlags} ${csiName} ${more ?? ''} ${attributes}`.replace(/ +/g, ' ').trim())
      const answered = await sa.saAmfResponse(handle, invocation, sa.SA_AIS_OK)
      const state = await sa.saAmfHAStateGet(handle, compName, csiName)
      tell(`response ${answered.rc} state ${state.rc} ${state.haState}`)
      // Not earlier, or a slow start would fail it before it has any work.
      if (MODE === 'deaf' && unit === 'u1') await startHealthcheck()
      if (haState !== sa.SA_AMF_HA_QUIESCING) return
      if (MODE === 'busy') await finished
      tell('has finished')
      const { rc } = await sa.saAmfCSIQuiescingComplete(handle, invocation, sa.SA_AIS_OK)
      if (rc !== sa.SA_AIS_OK) tell(`error ${rc}`)
    },
    saAmfCSIRemoveCallback: (invocation, _, csiName) => {
      tell(`remove ${csiName}`)
      sa.saAmfResponse(handle, invocation, sa.SA_AIS_OK)
    },
  },
  { releaseCode: 'B', majorVersion: 1, minorVersion: 1 },
)
const { compName = '' } = await sa.saAmfComponentNameGet(handle)
tell(`initialize ${rc} name ${compName} var1 ${var1} var2 ${var2}`)
const startHealthcheck = () =>
  sa.saAmfHealthcheckStart(handle, compName, key, sa.SA_AMF_HEALTHCHECK_AMF_INVOKED, sa.SA_AMF_COMPONENT_FAILOVER)
if (MODE !== 'deaf') tell(`healthcheck start ${(await startHealthcheck()).rc}`)
tell(`register badname ${(await sa.saAmfComponentRegister(handle, 'badname')).rc}`)
tell(`register ${(await sa.saAmfComponentRegister(handle, compName)).rc}`)
if (MODE !== 'deaf') tell(`healthcheck again ${(await startHealthcheck()).rc}`)
const { SA_AMF_PM_ABNORMAL_END, SA_AMF_COMPONENT_FAILOVER } = sa
const watched = await sa.saAmfPmStart(
  handle,
  compName,
  process.pid,
  1,
  SA_AMF_PM_ABNORMAL_END,
  SA_AMF_COMPONENT_FAILOVER,
)
tell(`pm ${watched.rc} pid ${process.pid}`)
await sa.saAmfDispatch(handle, sa.SA_DISPATCH_BLOCKING)
