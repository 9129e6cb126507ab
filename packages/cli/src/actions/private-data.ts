import type { MissingPrivateData } from '@heddle/sdk/types'
import { type ClientOptions, connectAsAdministrator, connectTo, withCommandErrors } from '../network/client.ts'
import { type Output, printable, table } from '../output.ts'

export interface PrivateDataOptions extends ClientOptions {
  readonly json?: true
}

/** Lists the private data that one peer lacks. */
export function missing(options: PrivateDataOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectTo(options)
    const { peer, channel } = client
    const report = await client.readPeer('', 'qscc', 'GetMissingPrivateData', channel)
    const gaps = JSON.parse(Buffer.from(report).toString()) as readonly MissingPrivateData[]
    if (options.json === true) return output.json({ peer, channel, missing: gaps })
    if (gaps.length === 0) return output.print(`${peer} lacks no private data on channel ${channel}\n`)
    const rows = gaps.map(({ chaincode, collection, transactions, blocks }) => [
      chaincode,
      collection,
      String(transactions),
      blocks.join(', '),
    ])
    output.print(table([['chaincode', 'collection', 'transactions', 'first blocks'], ...rows]))
  })
}

/** Makes one peer trust the definition of an MSP that has a fingerprint. */
export function accept(fingerprint: string, options: PrivateDataOptions, output: Output): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectAsAdministrator(options)
    const { peer, channel } = client
    const mspId = Buffer.from(await client.readPeer('', 'cscc', 'AcceptMspChange', [channel, fingerprint])).toString()
    if (options.json === true) return output.json({ peer, channel, mspId, fingerprint })
    output.print(`${peer} now trusts the current definition of ${printable(mspId)} with the private data of channel ${channel}\n`)
  })
}
