// A component of agents.ts that counts its activations, with a write under its role. Argument: the path of a build.

import { loadRelease } from './release.js'

const component = (await loadRelease(process.argv[2]!)).library.managedComponent()
const roles = (await component.cluster()).map<number>('roles')
component.on('active', async () => void (await roles.increment('activations')))
await component.ready()
