import { defineChaincode } from '@heddle/sdk'

export default defineChaincode({
  put: (stub, key = '', text = '') => stub.putState(key, Buffer.from(text)),
  get: (stub, key = '') => stub.getState(key),
})
