// Acts as a guard, which a test process must not: runs the script in its argument, and stops what that leaves behind.

// The mutation campaign passes its mutant in the environment.
if (process.env.MUTATED_MODULE !== undefined) await import('../mutants/mutated-import.js')
const { GuardCleanups } = await import('../../../src/failover/agent/guard/guard-cleanups.js')
const { guardProcessesOf } = await import('../../../src/failover/agent/guard/guard-processes.js')
const { SYSTEM_HOST } = await import('../../../src/failover/agent/host/system-host.js')

guardProcessesOf(SYSTEM_HOST).supervisor.start()
const { STATES } = await import('./component-states.js')
const cleanups = new GuardCleanups(SYSTEM_HOST)
cleanups.keep('c', { component: 'c', unit: 'u', isStopCommand: false, state: STATES.running })
await cleanups.spawn('c', { path: '/bin/sh', arguments: ['-c', process.argv[2]!], environment: {} }).ended
await cleanups.sweep('c')
