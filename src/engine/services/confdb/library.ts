// Handles the requests of libconfdb (spec: confdb 4). In: requests. Out: responses and events. It is no service of the
// ring, so other nodes and the tools do not see it, and it costs nothing until its first request. Each client has its
// own cursors.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import type { LogSink } from '../../../base/log-types.js'
import {
  CONFDB_REQUEST_LENGTH,
  CONFDB_REQUESTS,
  CONFDB_TRACK_RECURSIVE,
  ConfdbCursor,
  type ConfdbFields,
  ConfdbReload,
  type ConfdbRequestName,
  confdbMessage,
  readConfdbFields,
} from '../../../base/wire/confdb-ipc.js'
import { SERVICE_HEADER_LENGTH } from '../../../base/wire/service.js'
import { readText, textBytes } from '../../../base/wire/text.js'
import { KEY_LENGTH_MAX } from '../../config/map.js'
import type { RepeatedItem } from '../../config/repeated-sections.js'
import { RELOAD_ERROR_KEY, RELOAD_TOTEM_KEY } from '../cfg/reload.js'
import type { CfgService } from '../cfg/service.js'
import type { CfgProgram } from '../cfg/types.js'
import type { LiveMap } from '../cmap/live-map.js'
import { ProgramLiveMap, type ProgramMap } from '../cmap/program-map.js'
import type { Client, LibraryInterface, LibraryRequest } from '../library.js'
import { ObjectDatabase } from './database.js'
import { ChangeTracking } from './tracking.js'
import { entryAfter, type TreeEntry, type TreeKey, type TreeObject } from './tree.js'
import { ConfdbError, refuse } from './values.js'

const NOT_WRITTEN = 'confdb_write does not change the configuration file: changes are lost when the daemon restarts'

export interface ConfdbOptions {
  readonly map: LiveMap
  readonly stats: ProgramMap
  readonly cfg: Pick<CfgService, 'reloadConfiguration' | 'disconnected'>
  readonly log: LogSink
}

type Response = Partial<ConfdbFields>

interface Session {
  readonly client: Client
  /** For each ConfdbCursor and object, the serial of the last entry returned. A cursor ends with its object. */
  readonly cursors: readonly WeakMap<TreeObject, number>[]
  readonly reloader: CfgProgram
}

export class ConfdbLibrary implements LibraryInterface {
  readonly name = 'confdb'
  readonly servesDuringSync = true
  readonly requests: readonly LibraryRequest[]
  readonly #options: ConfdbOptions
  readonly #sessions = new Map<Client, Session>()
  readonly #tracking = new ChangeTracking(key => this.#database.read(key).bytes)
  #opened: ObjectDatabase | undefined
  #repeatedItems: readonly RepeatedItem[] = []
  #isWriteLogged = false

  constructor(options: ConfdbOptions) {
    this.#options = options
    this.requests = CONFDB_REQUESTS.map(name => ({
      name,
      minLength: CONFDB_REQUEST_LENGTH,
      flowControl: name === 'reload',
      handle: (client, buf, off, len) =>
        this.#handle(client, name, buf.subarray(off + SERVICE_HEADER_LENGTH, off + len)),
    }))
  }

  /** Called at the start and in each reload. Unchanged sections keep their handles. */
  setRepeatedItems(items: readonly RepeatedItem[] = []): void {
    if (JSON.stringify(items) === JSON.stringify(this.#repeatedItems)) return
    this.#repeatedItems = items
    this.#opened?.setRepeatedItems(items)
  }

  connected(client: Client): void {
    const reloader: CfgProgram = {
      reloaded: result => {
        const reason = result === CsError.INVALID_PARAM ? this.#options.map.getString(RELOAD_ERROR_KEY) : undefined
        respond(client, 'reload', CsError.OK, { number: result, value: textBytes(reason ?? '') })
      },
      testShutdown() {},
      shutdownDecided() {},
      ringsReenabled() {},
      logFilesReopened() {},
    }
    this.#sessions.set(client, { client, cursors: Object.values(ConfdbCursor).map(() => new WeakMap()), reloader })
  }

  disconnected(client: Client): void {
    const session = this.#sessions.get(client)
    if (session === undefined) return
    this.#sessions.delete(client)
    this.#options.cfg.disconnected(session.reloader)
    this.#stopTracking(client)
  }

  get #database(): ObjectDatabase {
    this.#opened ??= this.#open()
    return this.#opened
  }

  #open(): ObjectDatabase {
    const { map, stats, log } = this.#options
    const database = new ObjectDatabase(new ProgramLiveMap(map, log), stats, this.#tracking)
    database.setRepeatedItems(this.#repeatedItems)
    map.track(RELOAD_TOTEM_KEY, ({ after }) => {
      const outcome = map.has(RELOAD_ERROR_KEY) ? ConfdbReload.failed : ConfdbReload.end
      this.#tracking.reloading(database.tree.root, after?.value === 1 ? ConfdbReload.start : outcome)
    })
    return database
  }

  #handle(client: Client, name: ConfdbRequestName, body: Uint8Array): void {
    const session = this.#sessions.get(client)
    if (session === undefined) throw new Error('request from a client that is not connected')
    try {
      const fields = readConfdbFields(body) ?? refuse(CsError.INVALID_PARAM)
      if (name === 'reload') this.#options.cfg.reloadConfiguration(session.reloader)
      else respond(client, name, CsError.OK, this.#run(session, name, fields))
    } catch (error) {
      if (!(error instanceof ConfdbError)) throw error
      respond(client, name, error.code)
    }
  }

  #run(session: Session, request: Exclude<ConfdbRequestName, 'reload'>, fields: ConfdbFields): Response {
    const database = this.#database
    const { number, value, extra } = fields
    const object = database.tree.object(fields.object) ?? refuse(CsError.ACCESS)
    if (fields.name.length > KEY_LENGTH_MAX) refuse(CsError.NAME_TOO_LONG)
    const name = readText(fields.name, 0, fields.name.length)
    // As in 1.4, the length of a key's name may include its terminator.
    const keyName = name.split('\0', 1)[0]!
    switch (request) {
      case 'objectCreate':
        return describeObject(database.createObject(object, name))
      case 'objectDestroy':
        database.destroyObject(object)
        return {}
      case 'objectGet':
        return describeObject(object)
      case 'cursorStart':
        cursorsOf(session, number).set(object, 0)
        return {}
      case 'cursorDestroy':
        return cursorsOf(session, number).delete(object) ? {} : refuse(CsError.LIBRARY)
      case 'objectFind':
        return describeObject(advance(cursorsOf(session, ConfdbCursor.find), object, object.children, name))
      case 'objectNext':
        return describeObject(advance(cursorsOf(session, ConfdbCursor.objects), object, object.children))
      case 'keyNext':
        return this.#describeKey(advance(cursorsOf(session, ConfdbCursor.keys), object, object.keys))
      case 'keyAdd':
        database.createKey(object, keyName, { type: number, bytes: value }, 'duplicate')
        return {}
      case 'keySet':
        database.createKey(object, keyName, { type: number, bytes: value }, 'overwrite')
        return {}
      case 'keyGet':
        return this.#describeKey(database.key(object, keyName))
      case 'keyReplace':
        database.replaceKey(database.key(object, keyName, number === 0 ? undefined : extra), value)
        return {}
      case 'keyDelete':
        database.deleteKey(database.key(object, keyName, number === 0 ? undefined : extra))
        return {}
      case 'keyAdjust':
        return { number: database.adjustKey(database.key(object, keyName), number | 0) }
      case 'trackStart':
        this.#tracking.start(session.client, object, number === CONFDB_TRACK_RECURSIVE)
        database.trackValues(true)
        return {}
      case 'trackStop':
        this.#stopTracking(session.client)
        return {}
      case 'write':
        if (!this.#isWriteLogged) this.#options.log('warning', 'CMAP', NOT_WRITTEN)
        this.#isWriteLogged = true
        return { number: CsError.OK, value: textBytes(NOT_WRITTEN) }
    }
  }

  #stopTracking(client: Client): void {
    this.#tracking.stop(client)
    this.#opened?.trackValues(this.#tracking.isActive)
  }

  #describeKey(key: TreeKey): Response {
    const { type, bytes } = this.#database.read(key)
    return { name: textBytes(key.name), number: type, value: bytes }
  }
}

function describeObject({ handle, parent, name }: TreeObject): Response {
  return { object: handle, parent: parent?.handle ?? 0n, name: textBytes(name) }
}

function cursorsOf(session: Session, kind: number): WeakMap<TreeObject, number> {
  return session.cursors[kind] ?? refuse(CsError.INVALID_PARAM)
}

/** Moves an object's cursor to the next entry with this name. The empty name matches all. */
function advance<T extends TreeEntry>(
  cursors: WeakMap<TreeObject, number>,
  object: TreeObject,
  entries: Iterable<T>,
  name = '',
): T {
  const last = cursors.get(object) ?? refuse(CsError.CONTEXT_NOT_FOUND)
  const entry = entryAfter(entries, last, name === '' ? undefined : name) ?? refuse(CsError.ACCESS)
  cursors.set(object, entry.serial)
  return entry
}

function respond(client: Client, request: ConfdbRequestName, error: CsErrorCode, fields?: Response): void {
  const message = confdbMessage(CONFDB_REQUESTS.indexOf(request), error, fields)
  client.respond(message, 0, message.length)
}
