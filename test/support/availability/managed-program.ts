// A component that logs its assignments to a file: `u1 active p`, with their attributes. SIGUSR2 makes it fail, SIGHUP
// makes it hang.

import { appendFileSync, existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { managedComponent } from 'corosync-ts'

const [file = ''] = process.argv.slice(2)
const component = managedComponent()
const unit = /safSu=([^,]+)/.exec(component.name)?.[1]
// The test may have finished and removed the folder.
const tell = (line: string) => existsSync(dirname(file)) && appendFileSync(file, `${unit} ${line}\n`)

component.on('active', ({ part, attributes }) => tell(`active ${part} ${attributes.port}`))
component.on('standby', ({ part, attributes }) => tell(`standby ${part} ${attributes.port}`))
component.on('quiesce', ({ part, mayFinish }) => tell(`quiesce ${part}${mayFinish ? ' gracefully' : ''}`))
component.on('remove', ({ part }) => tell(`remove ${part}`))
component.on('terminate', () => tell('terminate'))
component.signal.addEventListener('abort', () => tell('lost'))
process.on('SIGUSR2', () => component.fail('the test says so', 'component_failover'))
process.on('SIGHUP', () => {
  tell('hangs')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
})
await component.ready()
tell(`started ${process.pid}`)
