import { createPrivateKey } from 'node:crypto'
import * as grpc from '@grpc/grpc-js'
import { connect, hash, type Network } from '@hyperledger/fabric-gateway'
import { signLow } from '../../../bench/gateway/transaction-bytes.ts'
import { CHANNEL, type Endpoint } from './network.ts'

/** Opens a connection with Fabric's client library, with the timeouts of Fabric's samples. */
export function connectFabricClient({ peer, address, tlsRoot, user }: Endpoint): Disposable & { readonly channel: Network } {
  const client = new grpc.Client(address, grpc.credentials.createSsl(Buffer.from(tlsRoot)), {
    'grpc.ssl_target_name_override': peer,
    // Otherwise clients of the same address share a connection.
    'grpc.use_local_subchannel_pool': 1,
  })
  const key = createPrivateKey(user.privateKey)
  const within = (milliseconds: number) => () => ({ deadline: Date.now() + milliseconds })
  const gateway = connect({
    client,
    identity: { mspId: user.mspId, credentials: Buffer.from(user.certificate) },
    // The library's own signer is written in JavaScript, and would use more CPU than a peer.
    signer: async (message) => signLow(message, key),
    hash: hash.none,
    evaluateOptions: within(5_000),
    endorseOptions: within(15_000),
    submitOptions: within(5_000),
    commitStatusOptions: within(60_000),
  })
  return { channel: gateway.getNetwork(CHANNEL), [Symbol.dispose]: () => client.close() }
}
