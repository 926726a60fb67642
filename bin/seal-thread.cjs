// The entry point of the encryption thread (totem.threads).
require('./start.cjs')(['runtime/crypto/seal-worker'], () => {})
