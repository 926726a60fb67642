// The real operating system as a `Host`. Only entry points import it; all other code takes the host as a parameter.
// Importing it loads no native code. The identity is read at once, because a later read may find no free descriptor.

import { spawnSync } from 'node:child_process'
import { createHmac, randomInt, randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { connect, createServer, Socket } from 'node:net'
import { getPriority, setPriority, tmpdir } from 'node:os'
import { createInterface } from 'node:readline'
import { inheritedNodeFlags } from '../../../base/sys/jit.js'
import { exitWithParent, runOrBeKilled } from '../../../base/sys/kill-timer.js'
import { deleteAddress, readInterfaces, replaceAddress } from '../../../base/sys/netlink.js'
import { packageFile } from '../../../base/sys/package-files.js'
import { sendEthernet } from '../../../base/sys/packet-socket.js'
import { openPipe } from '../../../base/sys/pipe.js'
import { isServed } from '../../../base/sys/socket-directory.js'
import { startProcess } from '../../../base/sys/start-process.js'
import {
  becomeSubreaper,
  copyFileLockLimit,
  hasZombieChild,
  reapOrphan,
  swapFileLockLimit,
} from '../../../base/sys/subreaper.js'
import { armWatchdog, openWatchdogFile } from '../../../base/sys/watchdog-device.js'
import { sendNotice } from '../../../runtime/executive/notice-sender.js'
import { queryResolver } from '../../../runtime/executive/resolver-process.js'
import { SYSTEM_CLOCK } from '../processes/host-clock.js'
import type { Host } from './host.js'

export const SYSTEM_HOST: Host = {
  ...SYSTEM_CLOCK,
  files: fs,
  native: {
    openPipe() {
      const { readFd, writeFd } = openPipe()
      return { reader: new Socket({ fd: readFd, readable: true, writable: false }).unref(), readFd, writeFd }
    },
    becomeSubreaper,
    hasZombieChild,
    reapOrphan,
    swapFileLockLimit,
    copyFileLockLimit,
    exitWithParent,
    runOrBeKilled,
    readInterfaces,
    replaceAddress,
    deleteAddress,
    sendEthernet,
    openWatchdogFile,
    armWatchdog,
  },

  platform: process.platform,
  bootId: readId('/proc/sys/kernel/random/boot_id'),
  identity: { machine: machineDigest(), network: orEmpty(() => fs.readlinkSync('/proc/self/ns/net')) },
  hasProcessTable: fs.existsSync('/proc/self/stat'),
  tmpdir,
  packageFile,
  randomUUID,
  randomInt,

  pid: process.pid,
  get ppid() {
    return process.ppid
  },
  get execPath() {
    return process.execPath
  },
  argv: process.argv,
  get env() {
    return process.env
  },
  uid: () => process.geteuid?.() ?? 0,
  inheritedNodeFlags,
  setExitCode(code) {
    process.exitCode = code
  },
  exit: () => process.exit(),

  get stdin() {
    return process.stdin
  },
  readLines: input => createInterface({ input }),
  openOutput: fd => fs.createWriteStream('', { fd }).on('error', () => {}),
  print: line => console.log(line),
  printError: line => console.error(line),

  spawn: startProcess,
  spawnSync,
  kill: (target, signal) => process.kill(target, signal),
  onSignal: (signal, handler) => process.on(signal, handler),
  getPriority,
  setPriority,

  createServer,
  connect: path => connect(path),
  isServed,
  sendNotice,
  lookUp: async text => (await queryResolver({ kind: 'addresses', text })).found,
}

/** Clones of a disk share the machine id, but not the firmware's UUID. machine-id(5) forbids publishing the id. */
function machineDigest(): string {
  const ids = ['/etc/machine-id', '/sys/class/dmi/id/product_uuid'].map(readId).join('')
  return ids && createHmac('sha256', ids).update('corosync-amf').digest('base64url')
}

function readId(file: string): string {
  return orEmpty(() => fs.readFileSync(file, 'latin1').trim())
}

function orEmpty(read: () => string): string {
  try {
    return read()
  } catch {
    return ''
  }
}
