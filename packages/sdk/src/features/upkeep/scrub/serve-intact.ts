// Two damaged nodes may each have what the other needs, so a channel that cannot open still serves its intact blocks.

import { SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { checkReader } from '@heddle/core/internal/deliver/deliver-service'
import { memberOf } from '@heddle/core/internal/order/member-of'
import { type BlockRepairDeps, configAfter, rereadBlock } from './block-repair.ts'

/**
 * Serves ranges of blocks until the service `deliver` is withdrawn. The node never says where its chain ends, so no recovery takes it for a
 * witness. Resolves with the config of its newest intact block.
 *
 * @param isEndKnown if not, or if the last block or its config is damaged, a lost config may have removed a reader. Each block is then served
 * only to the readers of its own time.
 */
export async function serveIntact(deps: BlockRepairDeps, isEndKnown: boolean): Promise<ChannelConfig | undefined> {
  const { channel, blocks, transport, clock } = deps
  const read = (number: number) => rereadBlock(blocks, number)
  const configAt = async (number: number) => {
    const block = await read(number)
    return block && configAfter(block, read, deps).catch(() => undefined)
  }
  let last = blocks.height - 1
  while (last >= (blocks.first ?? 0) && (await read(last)) === undefined) last--
  const known = await configAt(last)
  const newest = isEndKnown && last === blocks.height - 1 ? known : undefined
  const unavailable = () => new OrderError('ORDER_UNAVAILABLE', `this node is repairing channel ${channel}`, { channel })

  transport.onStream('deliver', channel, async function* (reader, request) {
    const { start, stop, behavior, contentType } = SeekInfo.decode(request)
    const [from, to] = [Number(start?.specified?.number), Number(stop?.specified?.number)]
    if (!(from <= to && to < Number.MAX_SAFE_INTEGER) || behavior !== SeekBehavior.FAIL_IF_NOT_READY) throw unavailable()
    let allowed: number | undefined
    for (let number = from; number <= to; number++) {
      const block = contentType === SeekContentType.BLOCK && number >= (blocks.first ?? 0) ? await read(number) : undefined
      if (block === undefined) throw unavailable()
      if (lastConfigOf(block) !== allowed) {
        const config = newest ?? (await configAt(number))
        if (config === undefined) throw unavailable()
        checkReader(config, memberOf(config, reader.identity, 'reader', clock.now()))
        allowed = lastConfigOf(block)
      }
      yield block.encode()
    }
  })
  return known
}
