// A proxy component. It logs the callbacks of its proxied components to a file: `device set 1`.

import { appendFileSync } from 'node:fs'
import * as sa from 'corosync-ts/sa'

const [file = ''] = process.argv.slice(2)
const own = process.env.SA_AMF_COMPONENT_NAME ?? ''
const tell = (component: string, line: string) =>
  appendFileSync(file, `${/safSu=([^,]+)/.exec(component)?.[1]} ${line}\n`)

/** Logs the callback and reports success. */
const done = (invocation: bigint, component: string, line: string) => {
  tell(component, line)
  return sa.saAmfResponse(handle, invocation, sa.SA_AIS_OK)
}

const { amfHandle: handle = 0n } = await sa.saAmfInitialize(
  {
    saAmfCSISetCallback: (invocation, component, haState) => done(invocation, component, `set ${haState}`),
    saAmfCSIRemoveCallback: (invocation, component) => done(invocation, component, 'remove'),
    saAmfComponentTerminateCallback: (invocation, component) => done(invocation, component, 'terminate'),
    saAmfExternalComponentCleanupCallback: (invocation, component) => done(invocation, component, 'cleanup'),
    saAmfExternalComponentInstantiateCallback: async (invocation, component) => {
      tell(component, 'instantiate')
      const { rc } = await sa.saAmfComponentRegister(handle, component, own)
      await done(invocation, component, `register ${rc}`)
    },
  },
  { releaseCode: 'B', majorVersion: 1, minorVersion: 1 },
)
await sa.saAmfComponentRegister(handle, own)
await sa.saAmfDispatch(handle, sa.SA_DISPATCH_BLOCKING)
