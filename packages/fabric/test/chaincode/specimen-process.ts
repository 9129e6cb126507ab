// Runs the conformance suite's specimen chaincode with fabric-shim, either as a chaincode server or by registering with
// a peer.

import { createRequire } from 'node:module'
import Specimen from '../../../testkit/src/chaincode-runtime-conformance/specimen.ts'

const { ID: id = '', MODE: mode = 'server', ADDRESS: address = '127.0.0.1:0', TLS: tls } = process.env
process.env.CORE_CHAINCODE_LOGGING_LEVEL = 'critical'
if (mode === 'register') process.argv.push('--peer.address', address, '--chaincode-id-name', id)

const shim = createRequire(import.meta.url)('fabric-shim')
// fabric-shim swallows uncaught exceptions, whereas a Node.js process normally exits.
process.removeAllListeners('uncaughtException')

type Stub = Parameters<Specimen['invoke']>[0]

const specimen = new Specimen()

/** Converts a return value to a response, as other runtimes do, and an exception to a response with status 500. */
async function respond(run: () => unknown): Promise<unknown> {
  try {
    const answer = await run()
    if (typeof (answer as { status?: unknown })?.status === 'number') return answer
    if (answer === undefined || typeof answer === 'string') return shim.success(Buffer.from(answer ?? ''))
    return shim.success(Buffer.from(answer as Uint8Array))
  } catch (error) {
    let message = 'it threw a value without a message'
    try {
      message = String(error)
    } catch {}
    return shim.error(message)
  }
}

/** Extends the shim's stub with the methods that this version lacks. */
function widened(stub: Stub): Stub {
  return Object.assign(Object.create(stub), {
    getTxTimestamp: () => {
      const { seconds, nanos } = stub.getTxTimestamp()
      return { seconds: Number(String(seconds)), nanos }
    },
    // Store it on the original stub, which is the one that the shim reads.
    setEvent: (name: string, payload: Uint8Array) => stub.setEvent(name, payload),
    getMultipleStates: (keys: string[]) => Promise.all(keys.map((key) => stub.getState(key))),
  })
}

const chaincode = {
  Init: (stub: Stub) => respond(() => specimen.init(stub)),
  Invoke: (stub: Stub) => respond(() => specimen.invoke(widened(stub))),
}

if (mode === 'register') {
  shim.start(chaincode)
  console.log('ready')
} else {
  const options = { ccid: id, address, 'grpc.max_receive_message_length': -1, 'grpc.max_send_message_length': -1 }
  const { key, cert, clientCACerts } = JSON.parse(tls ?? '{}') as Record<string, string>
  const bytes = (text: string | undefined) => (text === undefined ? undefined : Buffer.from(text))
  const tlsProps =
    tls === undefined ? {} : { tlsProps: { key: bytes(key), cert: bytes(cert), clientCACerts: bytes(clientCACerts) } }
  const server = shim.server(chaincode, { ...options, ...tlsProps })
  const grpc = server._server
  const bind = grpc.bindAsync.bind(grpc)
  grpc.bindAsync = (place: string, credentials: unknown, done: (error: Error | null, port: number) => void) =>
    bind(place, credentials, (error: Error | null, port: number) => {
      done(error, port)
      console.log(`ready ${port}`)
    })
  await server.start()
}
