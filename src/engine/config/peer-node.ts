// An entry of a node list. This file imports nothing, because the client's type declarations include it.

export interface PeerNode {
  readonly nodeId: number
  /** The address of link 0: a numeric IP address or a host name. */
  readonly address: string
  readonly name?: string
  /** If false, the node holds no replica of the coordination services. */
  readonly sharedState?: boolean
}
