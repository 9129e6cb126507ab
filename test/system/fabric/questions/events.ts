import { ChaincodeEventsRequest, ChaincodeEventsResponse, type Input, SignedChaincodeEventsRequest } from '@heddle/api/model'
import { eventually } from '../../support/eventually.ts'
import { CHANNEL } from '../layout.ts'
import type { MixedNetwork } from '../mixed-network.ts'
import type { Contents } from '../recorded-network.ts'
import { type StockClient, same } from '../stock-client.ts'
import { type Answers, failed } from './answers.ts'

/** Opens a stream for every start and transaction ID, and then commits further events. Each answer lists the events before the last. */
export async function askEvents(network: MixedNetwork, { height, transactions }: Contents): Promise<Answers> {
  const client = network.client(network.peers[0]!)
  const numbers = [0, transactions.first!.block, height - 1, height, height + 1]
  const starts = {
    'no start': undefined,
    'an empty start': {},
    oldest: { oldest: {} },
    newest: { newest: {} },
    'the next commit': { nextCommit: {} },
    ...Object.fromEntries(numbers.map((number) => [`block ${number}`, { specified: { number } }])),
  }
  const { first, silent, middle, invalid, last, newest } = transactions
  const ids = { none: { id: '' }, unknown: { id: 'f'.repeat(64) }, first, silent, middle, invalid, last, newest }
  const streams = new Map<string, string[]>()
  for (const [start, startPosition] of Object.entries(starts))
    for (const [after, transaction] of Object.entries(ids))
      streams.set(`from ${start}, after ${after}`, await listen(client, { startPosition, afterTransactionId: transaction!.id }))
  for (const name of ['other', '']) {
    streams.set(`of channel '${name}'`, await listen(client, { channelId: name }))
    streams.set(`of chaincode '${name}'`, await listen(client, { chaincodeId: name }))
  }
  // A stream does not say when it has started, or that it has nothing to send. This one is the last to start, and has the most to read.
  const control = await listen(client, { startPosition: { specified: { number: 0 } } })
  const received = (key: string) =>
    eventually(`the event ${key} arrives`, async () => control.some((each) => each.startsWith(key)))
  await received('newest')
  for (const key of ['next', 'later', 'end']) {
    await eventually('the orderer is ready', () => client.records.submitTransaction('put', key, key))
    await received(key)
  }
  return Object.fromEntries(
    [...streams].map(([name, seen]) => [name, seen.filter((each) => !each.startsWith('end')).join(' ') || 'nothing']),
  )
}

/** Returns a list that grows until the peer stops. */
async function listen(client: StockClient, fields: Input<ChaincodeEventsRequest>): Promise<string[]> {
  const request = ChaincodeEventsRequest.encode({
    channelId: CHANNEL,
    chaincodeId: 'records',
    identity: client.identity,
    ...fields,
  })
  const signed = Buffer.from(SignedChaincodeEventsRequest.encode({ request, signature: await client.sign(request) }))
  const seen: string[] = []
  client.grpc
    .makeServerStreamRequest('/gateway.Gateway/ChaincodeEvents', same, same, signed)
    .on('error', (error) => seen.push(failed(error)))
    .on('data', (bytes: Buffer) => {
      const { events, blockNumber } = ChaincodeEventsResponse.decode(bytes)
      for (const { payload } of events) seen.push(`${Buffer.from(payload)}@${blockNumber}`)
    })
  return seen
}
