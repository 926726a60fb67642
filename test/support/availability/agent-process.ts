// A node of the availability manager as a process that can be killed. It prints what its component writes, and ends
// with the test that has started it.

import { AmfStage } from './amf-stage.js'

const { ppid } = process
setInterval(() => {
  if (process.ppid !== ppid) process.exit()
}, 1000)

const stage = new AmfStage(1, { program: 'managed-program' })
for (let printed = 0; ; printed++) console.log((await stage.until(/.*/, printed))[0])
