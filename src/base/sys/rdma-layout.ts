// The structures and constants of librdmacm.so.1 and libibverbs.so.1 on 64-bit Linux (spec: iba 9). Names are those of
// the C headers, against which a test checks every number.

/** Byte offsets by member. `size` is given for the structures that the caller allocates. */
export const RDMA_LAYOUT = {
  rdma_event_channel: { fd: 0 },
  rdma_cm_id: { verbs: 0, qp: 24, 'route.addr.addr.ibaddr.sgid': 288, port_num: 348 },
  rdma_cm_event: { id: 0, event: 16, status: 20, 'param.ud.ah_attr': 40, 'param.ud.qp_num': 72, 'param.ud.qkey': 76 },
  rdma_conn_param: { size: 24, qp_num: 16 },
  ibv_context: { 'ops.poll_cq': 96, 'ops.req_notify_cq': 104, 'ops.post_send': 208, 'ops.post_recv': 216 },
  ibv_comp_channel: { fd: 8 },
  ibv_port_attr: { active_mtu: 8 },
  ibv_qp: { qp_num: 52 },
  ibv_mr: { lkey: 36 },
  ibv_qp_init_attr: { size: 64, send_cq: 8, recv_cq: 16, cap: 32, qp_type: 52 },
  ibv_qp_cap: { max_send_wr: 0, max_recv_wr: 4, max_send_sge: 8, max_recv_sge: 12 },
  ibv_sge: { size: 16, addr: 0, length: 8, lkey: 12 },
  ibv_recv_wr: { wr_id: 0, sg_list: 16, num_sge: 24 },
  ibv_send_wr: {
    size: 128,
    wr_id: 0,
    sg_list: 16,
    num_sge: 24,
    opcode: 28,
    send_flags: 32,
    'wr.ud.ah': 40,
    'wr.ud.remote_qpn': 48,
    'wr.ud.remote_qkey': 52,
  },
  ibv_wc: { size: 48, wr_id: 0, status: 8, byte_len: 20, src_qp: 32 },
  ibv_grh: { size: 40, sgid: 8 },
} as const

export const RDMA_CONSTANTS = {
  RDMA_PS_UDP: 0x111,
  IBV_QPT_UD: 4,
  IBV_WR_SEND: 2,
  IBV_SEND_SIGNALED: 2,
  IBV_ACCESS_LOCAL_WRITE: 1,
} as const

/** The names of the connection manager's events without `RDMA_CM_EVENT_`, by number. */
// biome-ignore format: a table
export const CM_EVENTS = [
  'ADDR_RESOLVED', 'ADDR_ERROR', 'ROUTE_RESOLVED', 'ROUTE_ERROR', 'CONNECT_REQUEST', 'CONNECT_RESPONSE', 'CONNECT_ERROR',
  'UNREACHABLE', 'REJECTED', 'ESTABLISHED', 'DISCONNECTED', 'DEVICE_REMOVAL', 'MULTICAST_JOIN', 'MULTICAST_ERROR',
  'ADDR_CHANGE',
] as const

export interface CmEvent {
  readonly source: 'group' | 'lookup' | 'other'
  readonly kind: (typeof CM_EVENTS)[number]
  readonly status: number
}
