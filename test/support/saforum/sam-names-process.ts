// A program on the names of the C library, for tests. The argument is its policy. It ends by itself in its second
// instance, and with SAM_RECOVERY_POLICY_CMAP marks itself as failed in the first one.
import * as sam from '../../../src/saforum/sam/api.js'

const policy = Number(process.argv[2])
const say = (what: string, result: unknown) => process.stdout.write(`${what} ${JSON.stringify(result)}\n`)

say('start before initialize', await sam.sam_start())
say('initialize', await sam.sam_initialize(5000, policy))
say('initialize twice', await sam.sam_initialize(5000, policy))
await sam.sam_data_store('from the parent')
say('register', await sam.sam_register())
say('register twice', await sam.sam_register())
say('size', await sam.sam_data_getsize())
say('data', `${Buffer.from((await sam.sam_data_restore()).data!)}`)
say('send before start', await sam.sam_hc_send())
say('wrong callback', await sam.sam_hc_callback_register(0 as never))
say('no callback yet', await sam.sam_hc_callback_register(undefined))
say('callback', await sam.sam_hc_callback_register(() => 0))
say('warn signal', await sam.sam_warn_signal_set(10))
say('start', await sam.sam_start())
say('callback after start', await sam.sam_hc_callback_register(undefined))
say('send', await sam.sam_hc_send())
say('mark', await sam.sam_mark_failed())
if (policy & sam.SAM_RECOVERY_POLICY_CMAP) await new Promise(resolve => setTimeout(resolve, 10_000))
const text = `${Buffer.from((await sam.sam_data_restore()).data!)}`
if (text.endsWith('+')) {
  say('stop', await sam.sam_stop())
  say('finalize', await sam.sam_finalize())
  say('size after finalize', await sam.sam_data_getsize())
} else say('store', await sam.sam_data_store(`${text}+`))
process.exit(9)
