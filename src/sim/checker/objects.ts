// The sequential specification of a register and a queue, for the linearizability checker. It is written independently
// of the replicas' state machines, so that it can expose their bugs. Must not depend on replicas or histories.

import { type KeyValueCommand, QUEUE_LENGTH, type QueueCommand, type ReadCommand } from '../workload/machines.js'
import type { ObjectOutcome, ObjectStep } from './linearizable.js'

export type ObjectCommand = KeyValueCommand | QueueCommand | ReadCommand

/** Returns the name of the object that a command acts on. Commands on different objects do not affect each other. */
export function objectOf(command: ObjectCommand): string {
  return 'key' in command ? command.key : 'the queue'
}

/**
 * Returns the command's effect on its object. A register's state is its value, or empty. A queue's state is its items,
 * each followed by a newline.
 */
export function stepOf(command: ObjectCommand): ObjectStep {
  switch (command.op) {
    case 'put':
      return () => ({ state: command.value, output: 'put' })
    case 'compareAndSet':
      return state => compareAndSet(state, command.expected ?? '', command.value)
    case 'delete':
      return state => ({ state: '', output: state === '' ? 'absent' : 'deleted' })
    case 'push':
      return state => push(state, command.item)
    case 'pop':
      return pop
    case 'get':
    case 'list':
      return state => ({ state, output: state })
  }
}

function compareAndSet(state: string, expected: string, value: string): ObjectOutcome {
  if (state !== expected) return { state, output: `found ${state === '' ? null : state}` }
  return { state: value, output: 'set' }
}

function push(state: string, item: string): ObjectOutcome {
  const length = state.split('\n').length - 1
  return length < QUEUE_LENGTH ? { state: `${state}${item}\n`, output: `${length + 1}` } : { state, output: 'full' }
}

function pop(state: string): ObjectOutcome {
  if (state === '') return { state, output: 'empty' }
  const end = state.indexOf('\n')
  return { state: state.slice(end + 1), output: state.slice(0, end) }
}
