import { hash, randomBytes, X509Certificate } from 'node:crypto'
import { type Signer } from '@heddle/api/identity'
import { Block } from '@heddle/api/ledger'
import { BlockMessage, DeliverResponse, HeaderType, SeekInfo } from '@heddle/api/model'
import { type NetworkConfig } from '@heddle/sdk'
import { signedEnvelope } from '@heddle/sdk/host'
import { type OpenIdentity } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { MAX_BLOCK_BYTES, NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import { callOrderer, type OrdererService } from './broadcast-call.ts'
import { type Chain, deliverError } from './chain.ts'
import { channelOf } from './selection.ts'

const SUCCESS = 200
const NOT_FOUND = 404

/**
 * Reads the chain of an orderer, which is all that an organization without peers has.
 *
 * @param identity is closed with the chain
 * @param wanted the channel; by default the network's first
 */
export function ordererChain(
  network: NetworkConfig,
  identity: OpenIdentity,
  orderer: OrdererService,
  reader: Signer,
  wanted?: string,
): Chain {
  const { node, user } = orderer
  const tlsCertHash = user?.cert && hash('sha256', new X509Certificate(user.cert).raw, 'buffer')

  async function* seek(channel: string, range: Parameters<typeof SeekInfo.encode>[0], signal: AbortSignal) {
    const seed = { timestamp: Date.now(), nonce: randomBytes(24), tlsCertHash }
    const envelope = await signedEnvelope(HeaderType.DELIVER_SEEK_INFO, channel, SeekInfo.encode(range), reader, seed)
    let failure: unknown = new Error('it closed the stream')
    try {
      for await (const bytes of callOrderer(orderer, 'Deliver', envelope, { signal, maxBytes: MAX_BLOCK_BYTES })) {
        const { block, status = 0 } = DeliverResponse.decode(bytes)
        if (block !== undefined) yield Block.decode(BlockMessage.encode(block))
        else if (status === SUCCESS) return
        else throw deliverError(status, node, channel)
      }
    } catch (error) {
      if (error instanceof CommandError) throw error
      failure = error
    }
    const message = `cannot read channel ${channel} from ${node}: ${(failure as Error).message}`
    throw new CommandError('COMMAND_UNREACHABLE', message, { node }, { cause: failure })
  }

  const chain: Chain = {
    network,
    provider: identity.provider,
    node,
    get channel() {
      return channelOf(network, wanted)
    },
    peer: undefined,
    async channels() {
      const served = network.channels.map(({ name }) =>
        chain.info(name).then(
          () => name,
          (error: unknown) => (error instanceof CommandError && error.data.status === NOT_FOUND ? [] : Promise.reject(error)),
        ),
      )
      return (await Promise.all(served)).flat()
    },
    async info(channel = chain.channel) {
      const newest = { newest: {} }
      for await (const block of seek(channel, { start: newest, stop: newest }, AbortSignal.timeout(NODE_REQUEST_TIMEOUT_MS)))
        return { height: block.number + 1, hash: Buffer.from(block.hash()).toString('hex'), stored: 0 }
      throw deliverError(NOT_FOUND, node, channel)
    },
    async *blocks(from, end, signal = new AbortController().signal) {
      if (from >= end) return
      try {
        yield* seek(chain.channel, { start: { specified: { number: from } }, stop: { specified: { number: end - 1 } } }, signal)
      } catch (error) {
        if (!signal.aborted) throw error
      }
    },
    [Symbol.dispose]: () => identity[Symbol.dispose](),
  }
  return chain
}
