import { defineChaincode } from '@heddle/sdk'

/** `put KEY VALUE` writes without reading, so nothing conflicts and a second VALID copy of a transaction would be visible. */
export default defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.putState(key, Buffer.from(value))
  },
})
