// An empty npm project outside the checkout, in which a test installs packages and runs programs as a user does.

import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Child } from '../processes/child.js'

export function newProject(project: string) {
  const write = (name: string, text: string): void => writeFileSync(join(project, name), text)
  async function run(command: string, ...args: string[]): Promise<string> {
    const child = new Child(command, args, { cwd: project })
    const { code } = await child.ended
    assert.equal(code, 0, `${command} ${args.join(' ')}\n${child.stdout}${child.stderr}`)
    return child.stdout
  }
  const install = (...args: string[]) => run('npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...args)
  mkdirSync(project)
  write('package.json', '{ "private": true }')
  return { write, run, install }
}

export function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map(name => join(folder, name))
    .filter(file => statSync(file).isFile())
}

export function bytesIn(folder: string): number {
  return filesIn(folder).reduce((sum, file) => sum + statSync(file).size, 0)
}
