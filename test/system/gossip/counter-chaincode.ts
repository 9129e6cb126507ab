import { defineChaincode } from '@heddle/sdk'

/** Writes one key per transaction, so that transactions never conflict. */
export default defineChaincode({
  put: async (stub, key, value) => {
    await stub.putState(key!, Buffer.from(value!))
    return 'done'
  },
})
