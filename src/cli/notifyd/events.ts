// The events of corosync-notifyd, and the log line of each (spec: tools 7.2). D-Bus and SNMP carry the same facts in
// their own formats.

export interface NamedNode {
  readonly id: number
  readonly name: string
}

/** In member events, `node` is the node that joined or left. In all other events it is the local node. */
export type ClusterEvent =
  | { readonly type: 'member'; readonly node: NamedNode; readonly address: string; readonly state: string }
  | { readonly type: 'quorum'; readonly node: NamedNode; readonly state: 'quorate' | 'not quorate' }
  | {
      readonly type: 'program'
      readonly node: NamedNode
      readonly program: string
      readonly pid: number
      readonly state: 'connected' | 'disconnected'
    }
  | {
      readonly type: 'link'
      readonly node: NamedNode
      readonly peerId: number
      readonly link: number
      readonly state: 'operational' | 'disconnected'
    }

/** A destination for events: the log, D-Bus or SNMP. */
export interface WayOut {
  /** Sends events in order. Failures are logged, not thrown. */
  send(event: ClusterEvent): void
  /** Resolves when no events are pending. */
  close(): Promise<void>
}

export function eventLine(event: ClusterEvent): string {
  const node = `${event.node.name}[${event.node.id}]`
  switch (event.type) {
    case 'member':
      return `${node} ip:${event.address} ${event.state}`
    case 'quorum':
      return event.state === 'quorate' ? `${node} is now quorate` : `${node} has lost quorum`
    case 'program':
      return `${node} ${event.program} is now ${event.state} ${event.state === 'connected' ? 'to' : 'from'} corosync`
    case 'link':
      return `${node} link ${event.link} to node ${event.peerId} is now ${event.state}`
  }
}
