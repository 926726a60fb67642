// Runs `npm start` as a process, and checks the output of the examples.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { otherSystem } from '../../support/processes/other-system.js'
import { unless } from '../../support/requirements.js'
import { editedExample } from '../../support/tools/edited-example.js'

const EXAMPLES = new URL('../../../examples/', import.meta.url)
const FILES = { 'story.js': {}, 'story-node.js': {}, 'loopback.js': {} }

/** Ids of processes that run this script with this word among their arguments. */
function processes(script: string, word: string): number[] {
  const found: number[] = []
  for (const name of readProcesses()) {
    try {
      const args = readFileSync(`/proc/${name}/cmdline`, 'utf8').split('\0')
      if (args.includes(script) && args.includes(word)) found.push(Number(name))
    } catch {
      // The process has exited meanwhile.
    }
  }
  return found
}

function readProcesses(): string[] {
  return readdirSync('/proc').filter(name => /^\d+$/.test(name))
}

function portOf(story: Child): string {
  return /UDP port (\d+)/.exec(story.stdout)?.[1] ?? assert.fail('the story names its port')
}

describe('the three-node demo', { skip: unless('linux', 'loopback network') }, () => {
  it('prints at most one screen of plain text, and leaves no process or file behind', async t => {
    const project = editedExample(t, FILES)
    const story = new Child(process.execPath, [join(project, 'story.js')], { env: { ...process.env, TMPDIR: project } })
    try {
      const { code } = await story.ended
      assert.equal(code, 0, story.stdout + story.stderr)
      const [, first, second] = /node 1 .*token (\d+).*Node 1 is killed.*node 2 .*token (\d+)/s.exec(story.stdout) ?? []
      assert.ok(Number(second) > Number(first), story.stdout)
      assert.match(story.stdout, /No write was lost/)
      // Of 24 lines, npm prints four, and the prompt takes one.
      assert.match(story.stdout + story.stderr, /^(.{1,80}\n){1,19}$/)
      assert.doesNotMatch(readdirSync(project).join(), /corosync-story-/)
      assert.ok(!story.stdout.includes('\u001b'), 'no colours where nobody looks')
      assert.deepEqual(processes(join(project, 'story-node.js'), portOf(story)), [])
    } finally {
      await story.stop()
    }
  })

  it('stops its nodes when it is interrupted', async t => {
    // The story waits for a line that never comes, so it kills no node itself.
    const project = editedExample(t, { ...FILES, 'story-node.js': { 'holds the lock': 'waits' } })
    const story = new Child(process.execPath, [join(project, 'story.js')], { env: { ...process.env, TMPDIR: project } })
    try {
      await story.until(/is ready/)
      const port = portOf(story)
      assert.equal(processes(join(project, 'story-node.js'), port).length, 3)
      story.kill('SIGINT')
      assert.equal((await story.ended).code, 1)
      await eventually('the nodes to exit', () => processes(join(project, 'story-node.js'), port).length === 0)
    } finally {
      await story.stop()
    }
  })
})

describe('on a host whose only loopback address is 127.0.0.1', { skip: unless('namespaces', 'ip') }, () => {
  const SETUP = 'ip link set lo up; ip route del local 127.0.0.0/8 table local'
  const run = (script: string, env = process.env) =>
    spawnSync('unshare', ['--net', 'sh', '-ec', `${SETUP}; ${script}`, process.execPath], {
      cwd: fileURLToPath(EXAMPLES),
      encoding: 'utf8',
      env,
    })

  for (const demo of ['story.js', 'failover.js']) {
    it(`${demo} prints the commands that add more loopback addresses on macOS`, t => {
      const env = { ...process.env, NODE_OPTIONS: otherSystem(editedExample(t, {}), 'darwin') }
      const { status, stderr } = run(`"$0" ${demo}`, env)
      assert.deepEqual(stderr.match(/(?<=sudo ifconfig lo0 alias )\S+/g), ['127.0.0.2', '127.0.0.3'])
      assert.equal(status, 1)
    })
  }

  it('the demo runs once the setup commands that it prints have been executed', () => {
    const { status, stdout, stderr } = run(`"$0" story.js 2>&1 | sed -n 's/^ *sudo //p' | sh -e; "$0" story.js`)
    assert.equal(status, 0, stdout + stderr)
    assert.match(stdout, /No write was lost/)
  })
})
