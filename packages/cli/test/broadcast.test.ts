import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { EnvelopeView } from '@heddle/api/ledger'
import type { BroadcastEndpoint } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { CommandError } from '../src/errors.ts'
import { callBroadcast } from '../src/network/broadcast-call.ts'
import { quorumOf, toCommandError } from '../src/network/grpc-connection.ts'

const consenters = { names: new Set(['0', '1', '2', '3']), faults: 1, quorum: 3 }
const [REFUSED, DOWN] = ['COMMAND_REFUSED', 'COMMAND_UNREACHABLE'] as const

it.each<[('ordered' | typeof REFUSED | typeof DOWN)[], string]>([
  [[REFUSED, 'ordered', 'ordered', 'ordered'], 'ordered'],
  [['ordered', REFUSED, REFUSED, REFUSED], REFUSED],
  [['ordered', DOWN, DOWN, DOWN], 'COMMAND_OUTCOME_UNKNOWN'],
  [[REFUSED, DOWN, DOWN, DOWN], DOWN],
  [['ordered'], 'ordered'],
])('reports the answers %j of BFT consenters as %s', async (answers, expected) => {
  const orderers = answers.map(
    (answer, i): BroadcastEndpoint => ({
      node: `${i}`,
      mspId: 'OrdererMSP',
      alive: true,
      broadcast: () =>
        answer === 'ordered' ? Promise.resolve({ blockNumber: 0 }) : Promise.reject(new CommandError(answer, 'no')),
    }),
  )
  const outcome = await quorumOf(orderers, consenters)
    .broadcast(new EnvelopeView(new Uint8Array(0)))
    .then(
      () => 'ordered',
      (error: unknown) => (toCommandError(error) as CommandError).code,
    )
  expect(outcome).toBe(expected)
})

it('closes its connection to an orderer that never completes the handshake', async () => {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const abort = new AbortController()
  const call = callBroadcast({ node: 'orderer0', address, authority: Buffer.alloc(0) }, new Uint8Array(0), abort.signal)
  const [socket] = (await once(server, 'connection')) as [Socket]
  const closed = new Promise((resolve) =>
    socket
      .on('error', () => {})
      .on('close', resolve)
      .resume(),
  )
  abort.abort()
  await expect(call).rejects.toMatchObject({ code: DOWN })
  await closed
})
