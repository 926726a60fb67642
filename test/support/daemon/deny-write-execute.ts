// For `node --import`: forbids this process and its children to make memory executable, as MemoryDenyWriteExecute does.

import { bindFunctions, checkResult } from '../../../src/base/sys/native.js'

const PR_SET_MDWE = 65
const PR_MDWE_REFUSE_EXEC_GAIN = 1

const { prctl } = bindFunctions<{ prctl(...args: number[]): number }>(null, {
  prctl: ['int', ['int', 'ulong', 'ulong', 'ulong', 'ulong']],
})
checkResult(prctl(PR_SET_MDWE, PR_MDWE_REFUSE_EXEC_GAIN, 0, 0, 0), 'prctl')
