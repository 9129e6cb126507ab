import { Block } from '@heddle/core'
import { BlockchainInfo, BlockMetadataIndex, Config, ConfigEnvelope, Metadata, OrdererBlockMetadata } from '@heddle/core/model'
import { CommandError } from '../errors.ts'
import type { NetworkClient } from './client.ts'

/** Returns the height of a channel at the peer and the hash of its last block. `stored` is the first block after any snapshot. */
export async function chainInfo(
  { readPeer, channel: own }: NetworkClient,
  channel = own,
): Promise<{ readonly height: number; readonly hash: string; readonly stored: number }> {
  const info = await readPeer(channel, 'qscc', 'GetChainInfo', channel)
  const { height, currentBlockHash, bootstrappingSnapshotInfo: snapshot } = BlockchainInfo.decode(info)
  return {
    height: Number(height),
    hash: Buffer.from(currentBlockHash).toString('hex'),
    stored: snapshot === undefined ? 0 : Number(snapshot.lastBlockInSnapshot) + 1,
  }
}

/** Yields the blocks from `from` up to but not including `end`. */
export async function* blocksOf(
  { gateway, channel, peer, askPeer }: NetworkClient,
  from: number,
  end: number,
): AsyncGenerator<Block, void, undefined> {
  if (from >= end) return
  const events = await gateway.getNetwork(channel).getBlockEvents({ startBlock: BigInt(from) })
  try {
    let next = from
    for await (const message of events) {
      yield Block.decode(message.serializeBinary())
      if (++next >= end) return
    }
  } catch (error) {
    const refusal = refusalOf(error, peer, channel)
    if (refusal?.data.status !== 404) throw refusal ?? error
    // The stream reports only a status, but qscc says where a pruned chain starts.
    const response = await askPeer('qscc', 'GetBlockByNumber', [channel, `${from}`])
    throw response?.status === 500 ? new CommandError('COMMAND_REFUSED', `${peer}: ${response.message}`, refusal.data) : refusal
  } finally {
    events.close()
  }
}

/** The client library has no error class for the status that ends a block stream. It reports only the number (common.Status). */
function refusalOf(error: unknown, peer: string, channel: string): CommandError | undefined {
  const status = Number(/^Unexpected status response: ([0-9]{3})$/.exec((error as Error).message)?.[1])
  if (Number.isNaN(status)) return undefined
  const data = { status, peer, channel }
  if (status >= 500)
    return new CommandError('COMMAND_UNREACHABLE', `${peer} cannot serve channel ${channel} now (${status})`, data, {
      cause: error,
    })
  const why = status === 403 ? 'this user may not read them' : 'it has none for this request'
  return new CommandError('COMMAND_REFUSED', `${peer} delivers no blocks of channel ${channel}: ${why} (${status})`, data, {
    cause: error,
  })
}

/** Returns the current configuration at the peer and the number of its config block, or of a snapshot that no block follows. */
export async function currentConfig(client: NetworkClient): Promise<{ readonly config: Config; readonly block: number }> {
  const { height, stored } = await chainInfo(client)
  const [last] = await collect(blocksOf(client, Math.max(height - 1, stored), height))
  const { value } = Metadata.decode(last?.metadataAt(BlockMetadataIndex.SIGNATURES) ?? new Uint8Array(0))
  const number = last === undefined ? height - 1 : Number(OrdererBlockMetadata.decode(value).lastConfig?.index ?? 0)
  if (number < stored) {
    const response = await client.askPeer('cscc', 'GetChannelConfig', client.channel)
    if (response?.status !== 200) throw new CommandError('COMMAND_REFUSED', `${client.peer}: ${response?.message}`)
    return { config: Config.decode(response.payload), block: number }
  }
  const [block] = number === last!.number ? [last] : await collect(blocksOf(client, number, number + 1))
  const { config } = ConfigEnvelope.decode(block!.envelope(0).data)
  if (config === undefined) throw new CommandError('COMMAND_REFUSED', `block ${number} holds no configuration`, { block: number })
  return { config, block: number }
}

async function collect<T>(all: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const each of all) found.push(each)
  return found
}
