import { ChannelHeader, Envelope, Payload, SerializedIdentity, SignatureHeader } from '@heddle/api/model'
import { anonymous, type Tenant } from '@heddle/api/utilities'
import type { OrdererApi } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { CallLimiter } from '../grpc/call-limiter.ts'
import type { StreamCall, StreamMethod, StreamReceiver } from '../grpc/method.ts'
import { broadcastService } from './broadcast.ts'

function answering(ordered: Awaited<ReturnType<OrdererApi['broadcast']>>): StreamMethod {
  const orderer = { broadcast: async () => ordered } as unknown as OrdererApi
  return broadcastService(orderer)['/orderer.AtomicBroadcast/Broadcast'] as StreamMethod
}

function envelopeOf(mspid: string): Uint8Array {
  const creator = SerializedIdentity.encode({ mspid, idBytes: new Uint8Array(1) })
  const header = { channelHeader: ChannelHeader.encode({ channelId: 'c' }), signatureHeader: SignatureHeader.encode({ creator }) }
  return Envelope.encode({ payload: Payload.encode({ header }) })
}

it.each([
  [
    'does not evict a stream with ordered envelopes in favor of idle streams from the same address',
    { blockNumber: 1 },
    ['idle 1'],
  ],
  ['does not take a stream that sends copies for one of their signer', { blockNumber: 1, isCopy: true }, ['sender', 'idle 1']],
] as const)('%s', async (_, ordered, expected) => {
  const method = answering(ordered)
  const limiter = new CallLimiter(2)
  const evicted: string[] = []
  const open = (name: string): StreamReceiver => {
    const onEvicted = () => void evicted.push(name)
    const slot = limiter.receiving.hold({ origin: { mspId: 'proxy', id: name }, tenant: anonymous(name) }, 1, onEvicted)
    const markWaiting = (client: Tenant): void => {
      slot.release()
      limiter.waiting.hold(client, 1, onEvicted)
    }
    return method.open({
      send: () => true,
      inTurn: (_: number, start: () => void) => start(),
      markWaiting,
    } as unknown as StreamCall)
  }
  open('sender').message(envelopeOf('Org1MSP'))
  await new Promise(setImmediate)
  for (const name of ['idle 1', 'idle 2', 'idle 3']) open(name)
  expect(evicted).toEqual(expected)
})
