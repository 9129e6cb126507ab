import type { MissingPrivateData } from '@heddle/core'
import { CommandError } from '../errors.ts'
import { type ClientOptions, connectTo, withCommandErrors } from '../network/client.ts'
import { type Output, table } from '../output.ts'

export interface MissingOptions extends ClientOptions {
  readonly json?: true
}

/** Lists the private data that one peer lacks. */
export function missing(options: MissingOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectTo(options)
    const { peer, channel } = client
    const response = await client.askPeer('qscc', 'GetMissingPrivateData', channel)
    if (response?.status !== 200) throw new CommandError('COMMAND_REFUSED', `${peer}: ${response?.message}`, { peer })
    const gaps = JSON.parse(Buffer.from(response.payload).toString()) as readonly MissingPrivateData[]
    if (options.json === true) return output.json({ peer, channel, missing: gaps })
    if (gaps.length === 0) return output.print(`${peer} lacks no private data on channel ${channel}`)
    const rows = gaps.map(({ chaincode, collection, transactions, blocks }) => [
      chaincode,
      collection,
      String(transactions),
      blocks.join(', '),
    ])
    output.print(table([['chaincode', 'collection', 'transactions', 'first blocks'], ...rows]))
  })
}
