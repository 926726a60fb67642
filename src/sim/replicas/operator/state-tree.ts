// Every state that a state machine of one history has had, as a tree. A state is its parent plus one event, so replicas
// that apply the same events share a node, a snapshot is a node's id, and lost writes are an abandoned branch.

export interface StateNode {
  readonly id: number
  readonly parent: StateNode | undefined
  readonly depth: number
  readonly event: string
  readonly children: StateNode[]
  /** True if the event is a write that was acknowledged to its client. */
  isAcknowledged: boolean
}

export class StateTree {
  readonly #nodes: StateNode[] = []
  readonly root = this.#add(undefined, 'the empty state')

  get size(): number {
    return this.#nodes.length
  }

  byId(id: number): StateNode | undefined {
    return this.#nodes[id]
  }

  after(parent: StateNode, event: string): StateNode {
    return parent.children.find(child => child.event === event) ?? this.#add(parent, event)
  }

  #add(parent: StateNode | undefined, event: string): StateNode {
    const depth = (parent?.depth ?? -1) + 1
    const node = { id: this.#nodes.length, parent, depth, event, children: [], isAcknowledged: false }
    this.#nodes.push(node)
    parent?.children.push(node)
    return node
  }
}

/** The events of `state` that `other` lacks, the latest first. */
export function eventsMissingIn(other: StateNode, state: StateNode): readonly StateNode[] {
  const missing: StateNode[] = []
  let [own, theirs] = [state, other]
  while (own !== theirs) {
    if (own.depth > theirs.depth) {
      missing.push(own)
      own = own.parent!
    } else theirs = theirs.parent!
  }
  return missing
}

/** The latest acknowledged write of `state` that `other` lacks. */
export function writeMissingIn(other: StateNode, state: StateNode): StateNode | undefined {
  return eventsMissingIn(other, state).find(({ isAcknowledged }) => isAcknowledged)
}
