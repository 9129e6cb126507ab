import type { Block } from '@heddle/api/ledger'
import { BlockchainInfo, ChannelQueryResponse } from '@heddle/api/model'
import { EventsError } from '@heddle/client'
import type { ChannelNode } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { type Chain, deliverError } from './chain.ts'
import type { NetworkClient } from './client.ts'

/** Reads the chain of the connected peer. Disposing of it closes the connection. */
export function peerChain(client: NetworkClient): Chain {
  return {
    network: client.network,
    provider: client.provider,
    node: client.peer,
    get channel() {
      return client.channel
    },
    peer: client,
    async channels() {
      const { channels } = ChannelQueryResponse.decode(await client.readPeer('', 'cscc', 'GetChannels', []))
      return channels.map(({ channelId }) => channelId)
    },
    async info(channel = client.channel) {
      const info = await client.readPeer(channel, 'qscc', 'GetChainInfo', channel)
      const { height, currentBlockHash, bootstrappingSnapshotInfo: snapshot } = BlockchainInfo.decode(info)
      return {
        height: Number(height),
        hash: Buffer.from(currentBlockHash).toString('hex'),
        stored: snapshot === undefined ? 0 : Number(snapshot.lastBlockInSnapshot) + 1,
      }
    },
    blocks: (from, end, signal) => blocksOf(client, from, end, signal),
    [Symbol.dispose]: () => client[Symbol.dispose](),
  }
}

async function* blocksOf(
  client: NetworkClient,
  from: number,
  end: number,
  signal?: AbortSignal,
): AsyncGenerator<Block, void, undefined> {
  if (from >= end) return
  const { gateway, channel, peer, askPeer } = client
  let next = from
  const onReconnecting = (error: Error): void => {
    // A peer that is paused, as in a debugger, is waited for.
    if (!error.message.includes('no answer to a heartbeat')) throw error
  }
  try {
    for await (const block of gateway
      .channel(channel)
      .blockEvents({ startBlock: from, onReconnecting, ...(signal && { signal }) })) {
      yield block
      if (++next >= end) return
    }
  } catch (error) {
    const status = error instanceof EventsError ? error.data.status : undefined
    if (typeof status !== 'number') throw error
    if (status >= 500 && (await reportsDamage(client))) {
      const message = `${peer} cannot read block ${next} of channel ${channel}, and reports a damaged block`
      throw new CommandError('COMMAND_BLOCK_DAMAGED', message, { node: peer, channel, block: next }, { cause: error })
    }
    const refusal = deliverError(status, peer, channel, error)
    if (status !== 404) throw refusal
    // The stream reports only a status, but qscc says where a pruned chain starts.
    const response = await askPeer('qscc', 'GetBlockByNumber', [channel, `${from}`])
    throw response?.status === 500 ? new CommandError('COMMAND_REFUSED', `${peer}: ${response.message}`, refusal.data) : refusal
  }
}

/** A block stream ends with the same status for damage as for a temporary outage, so this asks for the peer's own state. */
async function reportsDamage({ readPeer, channel, peer }: NetworkClient): Promise<boolean> {
  const bytes = await readPeer(channel, 'qscc', 'GetChannelNodes', channel).catch(() => undefined)
  if (bytes === undefined) return false
  const nodes = JSON.parse(Buffer.from(bytes).toString()) as readonly ChannelNode[]
  return nodes.some(({ name, problem }) => name === peer && problem === 'damaged block')
}
