import { ManualClock } from '@heddle/api/internal/environment/clock'
import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import { ProposalResponse } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import { systemClock } from '@heddle/api/utilities'
import { type ParsedProposal, parseProposal } from '@heddle/core'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { PeerNode } from '@heddle/core/internal/node/peer/peer-node'
import { encodePeerState } from '@heddle/core/internal/node/peer-state'
import { expect, it } from 'vitest'
import { signedProposal } from '../../../core/test/support/endorse/endorsement.fixture.ts'
import { RemoteEndorser, serveEndorser } from './endorser-over-transport.ts'
import { MAX_PEER_STATE_BYTES, PEER_STATE_TIMEOUT_MS } from './limits.ts'

const directory = { config: () => undefined, onChange: () => () => {} }

it('cancels the wait for a height when the caller aborts', async () => {
  const hub = new InProcessHub()
  const [peer, client] = ['peer', 'client'].map((name) => hub.connect({ name, identity: new Uint8Array(1) })) as [
    ReturnType<InProcessHub['connect']>,
    ReturnType<InProcessHub['connect']>,
  ]
  await Promise.all([peer.start(), client.start()])
  const asked = Promise.withResolvers<AbortSignal | undefined>()
  const reach = (_height: number, signal?: AbortSignal): Promise<void> => {
    asked.resolve(signal)
    return new Promise(() => {})
  }
  serveEndorser(peer, 'main', { endorserEndpoint: () => ({ reach }) } as unknown as PeerNode)

  const left = new AbortController()
  const request = Buffer.from([2, 0, 0x1f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff])
  const answer = client.request({ to: 'peer', service: 'endorse', channel: 'main' }, request, left.signal)
  const waiting = await asked.promise
  expect(waiting?.aborted).toBe(false)
  left.abort()
  await expect(answer).rejects.toMatchObject({ code: 'TRANSPORT_ABORTED' })
  expect(waiting?.aborted).toBe(true)
})

it('retries a proposal whose connection closed, and does not mark the peer as down', async () => {
  const hub = new InProcessHub()
  const identity = new Uint8Array(1)
  const [peer, gateway] = [hub.connect({ name: 'peer', identity }), hub.connect({ name: 'gateway', identity })]
  await Promise.all([peer.start(), gateway.start()])
  let asked = 0
  peer.onRequest('endorse', 'main', async () => {
    if (asked++ === 0) {
      hub.cut('peer', 'gateway')
      hub.heal()
    }
    return Buffer.concat([Buffer.alloc(8), ProposalResponse.encode({ version: 1 })])
  })
  const deps = { node: 'peer', mspId: 'Org1MSP', identity, channel: 'main', via: () => gateway, clock: systemClock, directory }
  const endorser = new RemoteEndorser(deps)
  const proposal = { bytes: identity, proposalBytes: identity, hasTransient: false } as unknown as ParsedProposal
  expect((await endorser.endorse(proposal, false, 0)).version).toBe(1)
  expect(asked).toBe(2)
  expect(endorser.alive).toBe(true)
  hub.cut('peer', 'gateway')
  await expect(endorser.endorse(proposal, false, 0)).rejects.toMatchObject({ code: 'TRANSPORT_UNREACHABLE' })
  expect(endorser.alive).toBe(false)
})

it('reports a peer whose backend is down as unresponsive, and still takes its late response', async () => {
  const hub = new InProcessHub()
  const identity = new Uint8Array(1)
  const [peer, gateway] = [hub.connect({ name: 'peer', identity }), hub.connect({ name: 'gateway', identity })]
  await Promise.all([peer.start(), gateway.start()])
  const proposal = parseProposal(signedProposal())
  const channel = proposal.channelId
  const back = Promise.withResolvers<void>()
  const endorse = (_proposal: ParsedProposal, evaluate: boolean) => back.promise.then(() => ({ version: evaluate ? 2 : 1 }))
  serveEndorser(peer, channel, {
    name: 'peer',
    endorserEndpoint: () => ({ isUnresponsive: true, endorse }),
  } as unknown as PeerNode)
  const deps = { node: 'peer', mspId: 'Org1MSP', identity, channel, via: () => gateway, clock: new ManualClock(), directory }
  const endorser = new RemoteEndorser(deps)
  const warned = Promise.withResolvers<void>()
  const response = endorser.endorse(proposal, true, 0, warned.resolve)
  await warned.promise
  expect(endorser.isUnresponsive).toBe(true)
  back.resolve()
  expect((await response).version).toBe(2)
})

it('reports no state for a peer that withholds it, does not wait for it again, and ignores one that is too large', async () => {
  const hub = new InProcessHub()
  const identity = new Uint8Array(1)
  const [peer, gateway] = [hub.connect({ name: 'peer', identity }), hub.connect({ name: 'gateway', identity })]
  await Promise.all([peer.start(), gateway.start()])
  const stateOf = (bytes: number) =>
    Buffer.concat([
      Buffer.alloc(8),
      encodePeerState({ height: 7, chaincodes: [], membershipInfo: identity, stateInfo: Buffer.alloc(bytes), tlsAuthority: '' }),
    ])
  const withheld = Promise.withResolvers<Uint8Array>()
  let response = withheld.promise
  peer.onRequest('endorse', 'main', () => response)
  const clock = new ManualClock(0)
  const endorser = new RemoteEndorser({
    node: 'peer',
    mspId: 'Org1MSP',
    identity,
    channel: 'main',
    via: () => gateway,
    clock,
    directory,
  })

  const first = endorser.state()
  clock.advance(PEER_STATE_TIMEOUT_MS)
  expect([await first, await endorser.state()]).toEqual([undefined, undefined])
  withheld.resolve(stateOf(1))
  await expect.poll(() => endorser.state()).toMatchObject({ height: 7 })
  response = Promise.resolve(stateOf(MAX_PEER_STATE_BYTES))
  expect(await endorser.state()).toBeUndefined()
})

it("sends transient data only under the definition that the peer's MSP had when the gateway chose the peer", async () => {
  let definition = Uint8Array.of(1)
  const listeners = new Set<(channel: string) => void>()
  const signals: (AbortSignal | undefined)[] = []
  // The connection never opens, as when an impostor stalls it.
  const request: Transport['request'] = (_route, _message, signal) => {
    signals.push(signal)
    return new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason)))
  }
  const endorser = new RemoteEndorser({
    node: 'peer',
    mspId: 'Org1MSP',
    identity: new Uint8Array(1),
    channel: 'main',
    via: () => ({ request }) as Transport,
    clock: systemClock,
    directory: {
      config: () => ({ mspDefinitions: new Map([['Org1MSP', definition]]) }) as unknown as ChannelConfig,
      onChange(listener) {
        listeners.add(listener)
        return () => listeners.delete(listener)
      },
    },
  })
  const proposal = { bytes: new Uint8Array(1), proposalBytes: new Uint8Array(1), hasTransient: true } as unknown as ParsedProposal
  const stalled = endorser.endorse(proposal, false, 0)
  for (const listener of listeners) listener('main')
  expect(signals[0]?.aborted).toBe(false)

  definition = Uint8Array.of(2)
  for (const listener of listeners) listener('main')
  await expect(stalled).rejects.toMatchObject({ code: 'NODE_STOPPED' })
  await expect(endorser.endorse(proposal, true, 0)).rejects.toMatchObject({ code: 'NODE_STOPPED' })
  expect([signals.length, listeners.size]).toEqual([1, 0])
})
