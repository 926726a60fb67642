// The tools without a daemon, compared with the output of the C programs: help, invalid options and values, and
// connection failures.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, beforeEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cfgtool } from '../../../src/cli/cfgtool.js'
import { cmapctl } from '../../../src/cli/cmapctl.js'
import { cpgtool } from '../../../src/cli/cpgtool.js'
import { keygen } from '../../../src/cli/keygen.js'
import { notifyd } from '../../../src/cli/notifyd.js'
import { quorumtool } from '../../../src/cli/quorumtool.js'
import type { Tool } from '../../../src/cli/tool.js'
import { unless } from '../../support/requirements.js'
import { runTool } from '../../support/tools/run-tool.js'
import { type Block, commandWords, loadToolTranscript } from '../../support/tools/tool-transcript.js'

const TOOLS: Readonly<Record<string, Tool>> = {
  'corosync-cfgtool': cfgtool,
  'corosync-cmapctl': cmapctl,
  'corosync-cpgtool': cpgtool,
  'corosync-keygen': keygen,
  'corosync-notifyd': notifyd,
  'corosync-quorumtool': quorumtool,
}

/** Blocks of commands that are ours. */
function blocksOf(file: string): Block[] {
  return loadToolTranscript(file).filter(
    item => item.kind === 'block' && commandWords(item.command)[0]! in TOOLS,
  ) as Block[]
}

let directory = ''
const prefix = process.env.COROSYNC_IPC_PREFIX
before(() => {
  directory = mkdtempSync(join(tmpdir(), 'corosync-tools-'))
  process.env.COROSYNC_IPC_PREFIX = `nobody-${process.pid}-`
})
after(() => {
  rmSync(directory, { recursive: true })
  if (prefix === undefined) delete process.env.COROSYNC_IPC_PREFIX
  else process.env.COROSYNC_IPC_PREFIX = prefix
})

for (const file of ['01-usage', '02-no-daemon']) {
  describe(`the comparison of the TypeScript tools with the C tools ${file === '01-usage' ? 'on usage and argument errors' : 'without a running daemon'}`, () => {
    const blocks = blocksOf(file)
    it('covers at least 20 commands', () => assert.ok(blocks.length >= 20))
    for (const { command, exit, stdout, stderr } of blocks) {
      it(`finds the same output and exit status for \`${command.trim()}\``, async () => {
        const [name, ...args] = commandWords(command)
        // Ignore the C library's own debug messages.
        const said = stderr.replaceAll(/^\[debug\] .*\n/gm, '')
        const result = await runTool(TOOLS[name!]!, args)
        // The records are of corosync 3.1.7, which lacks the options for extra information.
        result.stdout = result.stdout.replaceAll(/^ {2}-[WXC] .* extra info .*\n/gm, '')
        assert.deepEqual(result, { exit, stdout, stderr: said })
      })
    }
  })
}

describe('corosync-keygen', () => {
  // Only root may write a key again: the file is read-only.
  beforeEach(() => {
    rmSync(directory, { recursive: true })
    mkdirSync(directory)
  })

  for (const { command, exit, stdout, stderr } of blocksOf('15-keygen')) {
    it(`has the same output and exit status as the C tool for \`${command.trim()}\``, async () => {
      const help = command.endsWith(' -h')
      const here = (text: string) =>
        text.replaceAll('/tmp/kg', directory).replaceAll('/etc/corosync/authkey', help ? '$&' : `${directory}/authkey`)
      const [, ...args] = commandWords(here(command))
      // Never write to the default path, where a real key may be.
      const placed = / -k| --key-file/.test(command) ? args : [...args, '-k', `${directory}/authkey`]
      assert.deepEqual(await runTool(keygen, placed), { exit, stdout: here(stdout), stderr: here(stderr) })
    })
  }

  it('writes a file that only its owner may read', async () => {
    const file = join(directory, 'key')
    await runTool(keygen, ['-k', file, '-s', '128'])
    const { size, mode } = statSync(file)
    assert.deepEqual([size, mode & 0o777], [128, 0o400])
  })

  it('fails if its random source ends early', async () => {
    const { exit, stderr } = await runTool(keygen, ['-k', join(directory, 'none'), '-r', '/dev/null'])
    assert.deepEqual([exit, stderr], ['1', 'corosync-keygen: Unexpected end of /dev/null\n'])
  })
})

describe('corosync-cfgtool', () => {
  it('executes other options that accompany -h', async () => {
    for (const args of [
      ['-k', '5', '-h'],
      ['-h', '-k', '5'],
    ]) {
      const { exit, stdout } = await runTool(cfgtool, args)
      assert.deepEqual([exit, stdout], ['1', 'Killing node 5\n'], args.join(' '))
    }
  })

  it('ignores other options that accompany --help', async () => {
    const { exit, stdout } = await runTool(cfgtool, ['-k', '5', '--help'])
    assert.equal(exit, '0')
    assert.match(stdout, /^corosync-cfgtool \[/)
  })
})

describe('a command-line tool whose output cannot be written', () => {
  const program = fileURLToPath(new URL('../../../../bin/corosync-cfgtool', import.meta.url))

  it('prints a one-line error when the disk is full', { skip: unless('/dev/full') }, () => {
    const full = openSync('/dev/full', 'w')
    const { status, stderr } = spawnSync(program, ['-h'], { stdio: ['ignore', full, 'pipe'], encoding: 'utf8' })
    closeSync(full)
    const reason = 'corosync-cfgtool: cannot write the output: No space left on device\n'
    assert.deepEqual([status, stderr], [1, reason])
  })

  it('prints no error on a broken pipe', () => {
    const { stderr } = spawnSync('sh', ['-c', '{ "$0" -h; echo "$?" >&2; } | true', program], { encoding: 'utf8' })
    assert.equal(stderr, '0\n')
  })
})

describe('corosync-notifyd', () => {
  it('rejects an invalid SNMP manager address', async () => {
    const { exit, stderr } = await runTool(notifyd, ['-f', '-o', '-m', 'tcp:10.0.0.1'])
    const reason = '[error] -m needs an address or a name, optionally with :PORT: tcp:10.0.0.1\n'
    assert.deepEqual([exit, stderr], ['1', reason])
  })
})
