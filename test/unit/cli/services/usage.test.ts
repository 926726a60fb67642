// The help of each command of corosync-services.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { servicesTool } from '../../../../src/cli/services.js'
import { runTool } from '../../../support/tools/run-tool.js'

async function helpOf(...words: string[]): Promise<string> {
  const { exit, stdout, stderr } = await runTool(servicesTool, [...words, '--help'])
  assert.deepEqual([exit, stderr], ['0', ''])
  return stdout
}

function commandsIn(help: string): readonly string[] {
  return [...new Set(help.match(/(?<=^(usage:| {6}) corosync-services )[a-z-]+/gm))]
}

describe('the help of a corosync-services command', () => {
  it('mentions no other command', async () => {
    const commands = commandsIn(await helpOf())
    assert.ok(['node', 'backup', 'lock', '--ready'].every(command => commands.includes(command)))
    for (const command of commands) assert.deepEqual(commandsIn(await helpOf(command)), [command])
  })

  it('lists all subcommands of a command group', async () => {
    assert.deepEqual((await helpOf('node')).match(/(?<=services node )\S+/g), [
      'list',
      'add',
      'replace',
      'remove',
      'set-address',
    ])
  })

  it('lists only options that the command accepts', async () => {
    for (const command of [
      'backup',
      'restore',
      'init',
      'lock',
      'elect',
      'get',
      'set',
      'delete',
      'watch',
      'put',
      'take',
    ]) {
      const options = /^options:\n(.*?)\n(\n|$)/ms
        .exec(await helpOf(command))![1]!
        .match(/(?<=^ {2}(-\w, )?)--[a-z-]+/gm)!
      for (const option of options) {
        const { stderr } = await runTool(servicesTool, [command, 'name', `${option}=1`, '-@'])
        assert.doesNotMatch(stderr, /unrecognized option/, command)
      }
    }
    assert.match(await helpOf('backup'), /--stopped-node/)
    assert.match(await helpOf('set', 'map'), /--ttl SECONDS +the entry/)
  })

  it('is printed after a usage error in that command', async () => {
    for (const args of [['backup'], ['restore', '--wrong'], ['serve', '--wrong'], ['--ready', '--wrong']])
      assert.deepEqual(commandsIn((await runTool(servicesTool, args)).stderr), [args[0]])
  })
})
