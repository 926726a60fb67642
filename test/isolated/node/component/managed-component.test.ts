// Programs that use the library as components of the availability manager.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SYSTEM_HOST } from '../../../../src/failover/agent/host/system-host.js'
import { ComponentServer } from '../../../../src/failover/agent/registration/component-server.js'
import { ClusterError, managedComponent } from '../../../../src/index.js'
import { AmfStage, type StagedModel } from '../../../support/availability/amf-stage.js'
import { runUntil } from '../../../support/library/fake-cluster.js'
import { Child } from '../../../support/processes/child.js'
import { eventually } from '../../../support/processes/eventually.js'
import { isAlive } from '../../../support/processes/is-alive.js'

const PROGRAM = fileURLToPath(new URL('../../../support/availability/managed-program.js', import.meta.url))
const AGENT = fileURLToPath(new URL('../../../support/availability/agent-process.js', import.meta.url))

describe('a managedComponent() process', { timeout: 240_000 }, () => {
  let stage: AmfStage | undefined
  const start = (nodes: number, model: Partial<StagedModel> = {}) => {
    stage = new AmfStage(nodes, { program: 'managed-program', part: 'safCSIAttr = port {\n80\n}', ...model })
    return stage
  }
  afterEach(async () => {
    await stage?.close()
    stage = undefined
  })

  it('gets its assignment with the attributes, and releases it before another component takes over', async () => {
    const stage = start(2)
    await stage.until(/u2 standby/)
    await stage.idle()
    // A component can get its work before `ready()` resolves, so 'started' has no fixed place.
    const told = (after = 0) => stage.lines.slice(after).filter(line => !line.includes('started'))
    assert.deepEqual(told(), ['u1 active p 80', 'u2 standby p 80'])
    const before = stage.lines.length
    await stage.settled(stage.agents[0]!.submit({ do: 'administer', operation: 'swap', name: 'safSi=w,safApp=a' }))
    await stage.until(/u1 standby/, before)
    assert.deepEqual(told(before), ['u1 quiesce p', 'u2 active p 80', 'u1 standby p 80'])
  })

  it('can use the coordination services of the embedded node that started it', async () => {
    const stage = start(2, { program: 'counting-component' })
    await stage.until(/node 1 counts 1/)
    await stage.until(/a component started by an embedded node can use only locks, elections, maps and queues/)
    await stage.idle()
    await stage.settled(stage.agents[0]!.submit({ do: 'administer', operation: 'swap', name: 'safSi=w,safApp=a' }))
    await stage.until(/node 2 counts 2/)
  })

  it('reports its own failure with a recommended recovery', async () => {
    const stage = start(2)
    const [, pid] = await stage.until(/u1 started (\d+)/)
    await stage.until(/u2 standby/)
    const before = stage.lines.length
    process.kill(Number(pid), 'SIGUSR2')
    await stage.until(/u2 active/, before)
    await stage.until(/u1 standby/, before)
    assert.equal(isAlive(Number(pid)), false)
    const failures = stage.agents[0]!.manager.state!.events.filter(({ what }) => what === 'failed')
    assert.deepEqual(
      failures.map(({ name, reason }) => `${name}: ${reason}`),
      ['safComp=c,safSu=u1,safSg=g,safApp=a: the test says so'],
    )
  })

  it('may finish its work at an administrative shutdown, and cleans up before it exits', async () => {
    const stage = start(1)
    const [, pid] = await stage.until(/u1 started (\d+)/)
    await stage.until(/u1 active/)
    const name = 'safSu=u1,safSg=g,safApp=a'
    const order = (operation: 'shutdown' | 'lock-instantiation') =>
      stage.settled(stage.agents[0]!.submit({ do: 'administer', operation, name }))
    await order('shutdown')
    await stage.until(/u1 quiesce p gracefully/)
    await stage.until(/u1 remove p/)
    while (!(await order('lock-instantiation')).isDone);
    await stage.until(/u1 terminate/)
    await eventually(() => !isAlive(Number(pid)))
    assert.equal(stage.agents[0]!.manager.state!.components.get(`safComp=c,${name}`)!.attempts, 0)
  })

  it('is notified when it loses its agent, and then terminates itself', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'amf-stage-'))
    const [log, path] = [join(folder, 'log'), join(folder, 'agent.sock')]
    const server = new ComponentServer(SYSTEM_HOST, { asked: async () => ({}), disconnected: () => {} })
    await server.listen(path)
    const env = { SA_AMF_COMPONENT_NAME: 'safComp=c,safSu=u1,safSg=g,safApp=a', COROSYNC_AMF_SOCKET: path }
    const program = new Child(process.execPath, [PROGRAM, log], { env })
    await eventually(() => existsSync(log) && readFileSync(log).length > 0)
    await server.close()
    assert.equal((await program.ended).signal, 'SIGKILL')
    assert.match(readFileSync(log, 'latin1'), /u1 lost/)
    rmSync(folder, { recursive: true })
  })

  it('cleans up on SIGTERM, and is restarted', async () => {
    const stage = start(1)
    const [, pid] = await stage.until(/u1 started (\d+)/)
    await stage.until(/u1 active/)
    await stage.idle()
    const before = stage.lines.length
    process.kill(Number(pid), 'SIGTERM')
    await stage.until(/u1 active/, before)
    assert.equal(stage.lines[before], 'u1 terminate')
  })

  it('is restarted when it hangs, even if it defines no health check', async t => {
    const limitMs = 654_321
    const timers = t.mock.method(globalThis, 'setTimeout')
    const component = `safHealthcheckKey = any {\nsaAmfHealthcheckPeriod = 50\nsaAmfHealthcheckMaxDuration = ${limitMs}\n}`
    const stage = start(1, { component })
    const [, pid] = await stage.until(/u1 started (\d+)/)
    await stage.until(/u1 active/)
    await stage.idle()
    const before = stage.lines.length
    process.kill(Number(pid), 'SIGHUP')
    await stage.until(/u1 hangs/)
    const failure = () => stage.agents[0]!.manager.state!.events.find(({ what }) => what === 'failed')
    // Fire the timeouts of the health checks early. Those of answered checks have no effect.
    await runUntil(stage.cpg, () => {
      for (const call of timers.mock.calls) if (call.arguments[1] === limitMs) (call.arguments[0] as () => void)()
      timers.mock.resetCalls()
      return failure()
    })
    await stage.until(/u1 active/, before)
    assert.equal(isAlive(Number(pid)), false)
    assert.equal(failure()?.reason, `healthcheck: no answer within ${limitMs} ms`)
  })

  it('fails if it does not register in time', async () => {
    const stage = start(1, { component: 'saAmfCompInstantiateTimeout = 1', group: 'saAmfSGRedundancyModel=2n' })
    const reasons = () => stage.agents[0]!.manager.state?.events.flatMap(({ reason }) => reason ?? []) ?? []
    await runUntil(stage.cpg, () => reasons().length > 0)
    assert.match(reasons()[0]!, /^has not registered within 1 ms, by managedComponent\(\).ready\(\)/)
  })

  it('is killed when its agent is killed', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'amf-stage-'))
    const agent = new Child(process.execPath, [AGENT], { env: { ...process.env, TMPDIR: folder } })
    t.after(() => agent.stop())
    await agent.until(/u1 active/)
    await agent.until(/u1 started/)
    const pid = Number(/u1 started (\d+)/.exec(agent.stdout)?.[1])
    assert.equal(isAlive(pid), true)
    await agent.stop()
    await eventually(() => !isAlive(pid))
    await eventually(() => !readdirSync(folder).some(name => name.startsWith('corosync-amf-')))
    rmSync(folder, { recursive: true })
  })
})

describe('a process that the availability manager has not started', () => {
  it('gets an error from managedComponent() that explains how to start it', () => {
    assert.throws(managedComponent, (error: unknown) => {
      assert.ok(error instanceof ClusterError)
      assert.equal(error.code, 'CS_ERR_NOT_EXIST')
      assert.match(error.message, /has not started this program: make it the command of a component in amf.conf/)
      return true
    })
  })
})
