// A send-only binding to the D-Bus system bus through libdbus: connect, emit signals, close. Only connecting blocks,
// for at most 25 s; data that the bus does not accept at once is sent in later turns. In: names, strings, numbers. Out:
// whether the bus is still connected.

import { bindFunctions, callbackBinding, NativeMemory } from './native.js'

const LIBRARY = 'libdbus-1.so.3'
const BUS_SYSTEM = 1
const DATA_REMAINS = 0
const TYPE_STRING = 's'.charCodeAt(0)
const TYPE_UINT32 = 'u'.charCodeAt(0)
/** The size of struct DBusError (name, message, flags, padding), and the offset of its message. */
const ERROR = { size: 32, message: 8 }
/** The buffer size for the opaque struct DBusMessageIter, which needs 72 bytes. */
const ITERATOR_BYTES = 128
const POINTER_BYTES = 8
/** How long `close` waits for pending messages to be flushed. */
const LAST_WORDS_MS = 500

interface Libdbus {
  dbus_error_init(error: Uint8Array): void
  dbus_error_free(error: Uint8Array): void
  dbus_bus_get_private(bus: number, error: Uint8Array): number
  dbus_connection_set_exit_on_disconnect(connection: number, exit: number): void
  dbus_connection_get_is_connected(connection: number): number
  /** Returns the number of bytes queued for sending to the bus. */
  dbus_connection_get_outgoing_size(connection: number): number
  dbus_connection_read_write(connection: number, timeoutMs: number): number
  dbus_connection_dispatch(connection: number): number
  dbus_connection_send(connection: number, message: number, serial: number): number
  dbus_connection_close(connection: number): void
  dbus_connection_unref(connection: number): void
  dbus_message_new_signal(path: string, face: string, member: string): number
  dbus_message_iter_init_append(message: number, iterator: Uint8Array): void
  dbus_message_iter_append_basic(iterator: Uint8Array, type: number, value: Uint8Array): number
  dbus_message_unref(message: number): void
}

let library: Libdbus | undefined

/** Loads libdbus. Throws if it is not installed. */
export function loadDbus(): Libdbus {
  library ??= bindFunctions<Libdbus>(LIBRARY, {
    dbus_error_init: ['void', ['void *']],
    dbus_error_free: ['void', ['void *']],
    dbus_bus_get_private: ['size_t', ['int', 'void *']],
    dbus_connection_set_exit_on_disconnect: ['void', ['size_t', 'uint']],
    dbus_connection_get_is_connected: ['uint', ['size_t']],
    dbus_connection_get_outgoing_size: ['long', ['size_t']],
    dbus_connection_read_write: ['uint', ['size_t', 'int']],
    dbus_connection_dispatch: ['int', ['size_t']],
    dbus_connection_send: ['uint', ['size_t', 'size_t', 'size_t']],
    dbus_connection_close: ['void', ['size_t']],
    dbus_connection_unref: ['void', ['size_t']],
    dbus_message_new_signal: ['size_t', ['str', 'str', 'str']],
    dbus_message_iter_init_append: ['void', ['size_t', 'void *']],
    dbus_message_iter_append_basic: ['uint', ['void *', 'int', 'void *']],
    dbus_message_unref: ['void', ['size_t']],
  })
  return library
}

export interface Signal {
  readonly path: string
  readonly interface: string
  readonly member: string
  /** Strings are sent as D-Bus strings, numbers as unsigned 32-bit integers. */
  readonly values: readonly (string | number)[]
}

export class SystemBus {
  readonly #dbus = loadDbus()
  readonly #connection: number

  /**
   * Connects to the system bus, at DBUS_SYSTEM_BUS_ADDRESS if that is set. On failure, throws with libdbus's error
   * message.
   */
  constructor() {
    const error = new NativeMemory(ERROR.size)
    this.#dbus.dbus_error_init(error.bytes)
    this.#connection = this.#dbus.dbus_bus_get_private(BUS_SYSTEM, error.bytes)
    if (this.#connection === 0) {
      const reason = callbackBinding().decode(error.view.getBigUint64(ERROR.message, true), 'char', -1)
      this.#dbus.dbus_error_free(error.bytes)
      throw new Error(reason)
    }
    // By default, libdbus exits the process when the bus disconnects.
    this.#dbus.dbus_connection_set_exit_on_disconnect(this.#connection, 0)
  }

  /** The number of bytes queued for the bus. */
  get waiting(): number {
    return this.#dbus.dbus_connection_get_outgoing_size(this.#connection)
  }

  /**
   * Sends as much queued data as the bus accepts, and replies to standard bus requests. Returns false once
   * disconnected.
   */
  turn(): boolean {
    // Repeat while the outgoing queue shrinks, because libdbus writes only a little data per call.
    for (let before = Number.POSITIVE_INFINITY; this.waiting < before; ) {
      before = this.waiting
      this.#dbus.dbus_connection_read_write(this.#connection, 0)
    }
    while (this.#dbus.dbus_connection_dispatch(this.#connection) === DATA_REMAINS);
    return this.#dbus.dbus_connection_get_is_connected(this.#connection) !== 0
  }

  /** Queues the signal; `turn` sends it. */
  send(signal: Signal): void {
    const message = this.#dbus.dbus_message_new_signal(signal.path, signal.interface, signal.member)
    const iterator = new NativeMemory(ITERATOR_BYTES).bytes
    this.#dbus.dbus_message_iter_init_append(message, iterator)
    for (const value of signal.values) {
      const type = typeof value === 'number' ? TYPE_UINT32 : TYPE_STRING
      this.#dbus.dbus_message_iter_append_basic(iterator, type, argument(value))
    }
    this.#dbus.dbus_connection_send(this.#connection, message, 0)
    this.#dbus.dbus_message_unref(message)
  }

  close(): void {
    const until = performance.now() + LAST_WORDS_MS
    while (this.waiting > 0 && performance.now() < until && this.turn()) {
      this.#dbus.dbus_connection_read_write(this.#connection, LAST_WORDS_MS / 10)
    }
    this.#dbus.dbus_connection_close(this.#connection)
    this.#dbus.dbus_connection_unref(this.#connection)
  }
}

/**
 * Builds the memory that libdbus expects for an argument: a number, or a pointer followed by the string it points to.
 * libdbus aborts the process on invalid UTF-8, so invalid characters are replaced.
 */
function argument(value: string | number): Uint8Array {
  const text = typeof value === 'number' ? new Uint8Array(0) : new TextEncoder().encode(value)
  const memory = new NativeMemory(POINTER_BYTES + text.length + 1)
  if (typeof value === 'number') memory.words[0] = value
  else memory.setPointer(0, memory.address + POINTER_BYTES)
  memory.bytes.set(text, POINTER_BYTES)
  return memory.bytes
}
