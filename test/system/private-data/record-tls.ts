// Preloaded into a node's process: appends everything that it receives over TLS, decrypted, to the file $RECEIVED_FILE.
import { appendFileSync, openSync } from 'node:fs'
import process from 'node:process'
import { TLSSocket } from 'node:tls'

const file = openSync(process.env.RECEIVED_FILE!, 'a')
const { push } = TLSSocket.prototype
TLSSocket.prototype.push = function (chunk: Uint8Array | null, encoding) {
  if (chunk !== null) appendFileSync(file, chunk)
  return push.call(this, chunk, encoding)
}
