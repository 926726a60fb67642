// The advice that depends on who reads it. Users of the library and the daemon have calls and a corosync.conf; those of
// corosync-node have options and commands. A node chooses its wording at the start, and builds each message from it, so
// that the paths and names in a message stay as they were given. Text that suits all readers does not belong here.

/** Plain data, so that it can go to the engine's thread. `library` includes the daemon. */
export type Audience = 'library' | 'corosync-node'

/** The names that corosync-node has in place of an option, a call or a key. */
const NODE_NAMES = {
  'encryption.keyFile': 'the ring key of --secrets-dir',
  'encryption.nextKeyFile': '--next-key-file',
  joinCluster: '--join',
  maxLeaseMs: '--max-lease',
  nodeId: '--node-id',
  stateDir: '--state-dir',
  'system.status_cert_file': '--status-cert-file',
  'system.status_client_ca_file': 'the certificate authority',
  'system.status_key_file': '--status-key-file',
  'system.status_token_file': '--status-token-file',
  'totem.knet_mtu': 'the size of the packets',
  'totem.netmtu': 'the size of the packets',
} as const

export type SettingName = keyof typeof NODE_NAMES

/** Each text is a part of a sentence, unless its comment says otherwise. */
export interface Wording {
  /** False if the reader cannot set keys of corosync.conf, so that advice about them is left out. */
  readonly hasConfigKeys: boolean
  nameOf(name: SettingName): string
  /** Gives up the state of a node that its cluster no longer counts. */
  readonly setAside: string
  /** Gives up `folders` that the cluster still counts. `hosts` is for those of other nodes. */
  discard(folders: string, hosts?: string): string
  readonly addNode: string
  readonly addAsNewNode: string
  removeNode(nodeId: number): string
  setAddress(nodeId: number, address: string): string
  readonly forceRecovery: string
  /** Lets a first start continue without absent nodes, which `them` stands for. Continues a list of remedies. */
  omitNodes(them: string): string
  /** The process that holds the replicas of a node. */
  readonly replicaProcess: string
  /** The settings to compare between nodes that disagree. */
  readonly nodeLists: string
  readonly addresses: string
  readonly ringKeys: string
  /** Whole sentences, without the last full stop. */
  readonly overrideStoredList: string
  readonly otherClusterName: string
  readonly otherClusterDisk: string
}

export const LIBRARY_WORDING: Wording = {
  hasConfigKeys: true,
  nameOf: name => name,
  setAside: 'move that folder away',
  discard: folders => `move ${folders} away`,
  addNode: 'a member must call addNode',
  addAsNewNode: 'add it as a new node with joinCluster, without an id',
  removeNode: nodeId => `call removeNode(${nodeId}) on a member`,
  setAddress: (nodeId, address) => `call setNodeAddress(${nodeId}, '${address}') on a member`,
  forceRecovery: 'call forceRecovery',
  omitNodes: them => `, or take ${them} out of the nodelist`,
  replicaProcess: 'the coordination server (corosync-services serve) or the application',
  nodeLists: 'the nodelist',
  addresses: 'ringX_addr',
  ringKeys: 'the key files and totem.crypto_*',
  overrideStoredList: 'A higher totem.config_version would override it',
  otherClusterName:
    'Give a node the clusterName of its peers only if it is a real member, because it then gets their data. ' +
    'To rename a cluster, stop all its nodes first',
  otherClusterDisk: 'Check member and stateDir',
}

const NODE_COMMAND = 'corosync-services node'
const FORCE_ASIDE = "run 'corosync-node --set-aside --force'"
const NODE_LISTS = `--nodes and '${NODE_COMMAND} list'`

export const NODE_WORDING: Wording = {
  hasConfigKeys: false,
  nameOf: name => NODE_NAMES[name],
  setAside: "run 'corosync-node --set-aside'",
  discard: (_, hosts) => (hosts === undefined ? FORCE_ASIDE : `${FORCE_ASIDE} on ${hosts}`),
  addNode: `run '${NODE_COMMAND} add'`,
  addAsNewNode: `add it as a new node with '${NODE_COMMAND} add', which prints its settings`,
  removeNode: nodeId => `run '${NODE_COMMAND} remove ${nodeId}'`,
  setAddress: (nodeId, address) => `run '${NODE_COMMAND} set-address ${nodeId} ${address}'`,
  forceRecovery: "run 'corosync-services --force-recovery' on it",
  // A new host that drops the other nodes from its list would start a second cluster.
  omitNodes: them =>
    `. If this host is to join an existing cluster, run '${NODE_COMMAND} add' first, and use the settings that it ` +
    `prints. Only for a new cluster, take ${them} out of --nodes`,
  replicaProcess: 'corosync-node',
  nodeLists: NODE_LISTS,
  addresses: NODE_LISTS,
  ringKeys: 'ring.key in --secrets-dir',
  overrideStoredList: `'${NODE_COMMAND}' shows and changes it`,
  otherClusterName: 'Check --nodes and --ring-port',
  otherClusterDisk: `Check --join and --state-dir. If that cluster no longer needs this disk, ${FORCE_ASIDE}`,
}

export function wordingFor({ audience }: { readonly audience?: Audience | undefined }): Wording {
  return audience === 'corosync-node' ? NODE_WORDING : LIBRARY_WORDING
}
