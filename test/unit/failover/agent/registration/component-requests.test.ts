// Requests from components to their node's agent, including those sent without the library.

import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import {
  type AgentMessage,
  ComponentFrames,
  type ComponentMessage,
  componentFrame,
} from '../../../../../src/failover/agent/registration/component-frames.js'
import { ComponentServer } from '../../../../../src/failover/agent/registration/component-server.js'
import { AmfStage } from '../../../../support/availability/amf-stage.js'

const NAME = 'safComp=c,safSu=u1,safSg=g,safApp=a'

describe("the availability agent's server for components", { timeout: 240_000 }, () => {
  let stage: AmfStage | undefined
  const started = async () => {
    stage = new AmfStage(1, { program: 'managed-program' })
    await stage.until(/u1 active/)
    await stage.idle()
    await stage.agents[0]!.listen()
    return stage
  }
  afterEach(async () => {
    await stage?.close()
    stage = undefined
  })

  it('disconnects clients that send malformed data', async () => {
    const stage = await started()
    for (const bytes of [Buffer.from('GET / HTTP/1.1\r\n\r\n'), Buffer.from([4, 0, 0, 0, 1, 2, 3, 4])]) {
      const socket = connect(stage.socketOf(1))
      socket.on('error', () => {})
      socket.write(bytes)
      await stage.settled(new Promise(resolve => socket.on('close', resolve)))
    }
    assert.equal(stage.agents[0]!.manager.state!.components.get(NAME)!.presence, 'instantiated')
  })

  it('listens on a private socket, and replaces a stale socket but not one in use', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'amf-stage-'))
    const path = join(folder, 'agent.sock')
    const listener = { asked: async () => ({}), disconnected: () => {} }
    const [one, two, three] = [1, 2, 3].map(() => new ComponentServer(SYSTEM_HOST, listener)) as [
      ComponentServer,
      ...ComponentServer[],
    ]
    await one.listen(path)
    await assert.rejects(two!.listen(path), { code: 'EADDRINUSE' })
    assert.equal(statSync(path).mode & 0o777, 0o600)
    renameSync(path, `${path}.left`)
    await one.close()
    renameSync(`${path}.left`, path)
    await three!.listen(path)
    await three!.close()
    rmSync(folder, { recursive: true })
  })

  it('rejects unknown requests and invalid values', async () => {
    const stage = await started()
    const socket = connect(stage.socketOf(1))
    const frames = new ComponentFrames<AgentMessage>()
    const answers: AgentMessage[] = []
    socket.on('data', chunk => answers.push(...frames.take(chunk)))
    const requests = [
      { ask: 'reportError', component: NAME, recovery: 'node_explosion', reason: 'x' },
      { ask: 'reportError', component: 7, recovery: 'component_restart', reason: 'x' },
      { ask: 'watchProcess', component: NAME, pid: '../1', depth: 0, ends: 7, recovery: 'component_restart' },
      { ask: 'everything' },
    ]
    for (const [number, request] of requests.entries()) {
      socket.write(componentFrame({ kind: 'request', number, request } as unknown as ComponentMessage))
    }
    while (answers.length < requests.length) await stage.idle()
    socket.destroy()
    assert.deepEqual(
      answers.map(answer => answer.kind === 'refused' && `${answer.code} ${answer.reason}`),
      [
        `${CsError.INVALID_PARAM} recovery is invalid: "node_explosion"`,
        `${CsError.INVALID_PARAM} component is invalid: 7`,
        `${CsError.INVALID_PARAM} pid is invalid: "../1"`,
        `${CsError.INVALID_PARAM} unknown request`,
      ],
    )
    assert.equal(stage.agents[0]!.manager.state!.components.get(NAME)!.presence, 'instantiated')
  })
})
