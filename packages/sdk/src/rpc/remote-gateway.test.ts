import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import { ChaincodeProposalPayload, Proposal } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import { systemClock } from '@heddle/api/utilities'
import type { CommitOutcome, GatewayConnection } from '@heddle/client/internal/gateway/connection'
import { CommitStatusError, EventsError, SubmitError } from '@heddle/client/internal/gateway/errors'
import { describe, expect, it } from 'vitest'
import { serveGateway } from './gateway-over-transport.ts'
import { RemoteGateway } from './remote-gateway.ts'

const NAMES = ['peer0', 'peer1', 'peer2']
const identity = new Uint8Array(1)
const submission = { channel: 'main', transactionId: 'a', payload: identity, signature: identity }
const event = (blockNumber: number) => ({
  blockNumber,
  transactionId: `tx ${blockNumber}`,
  chaincodeName: 'asset',
  eventName: 'put',
  payload: identity,
})

/** Creates a client and up to three peers with the given gateway stubs. */
async function world(...gateways: readonly Partial<GatewayConnection>[]) {
  const hub = new InProcessHub()
  const client = hub.connect({ name: 'client', identity })
  await client.start()
  const peers: Transport[] = []
  for (const [i, gateway] of gateways.entries()) {
    const peer = hub.connect({ name: NAMES[i]!, identity })
    await peer.start()
    serveGateway(peer, 'main', gateway as GatewayConnection)
    peers.push(peer)
  }
  const unresponsive = new Set<string>()
  const request = client.request.bind(client)
  client.request = (route, message, signal, onUnresponsive) => {
    if (unresponsive.has(route.to)) setImmediate(() => onUnresponsive?.())
    return request(route, message, signal)
  }
  const gateway = new RemoteGateway({
    mspId: 'Org1MSP',
    transport: async () => client,
    channels: () => ['main'],
    peers: () => NAMES.slice(0, gateways.length).map((node, i) => ({ node, mspId: `Org${i + 1}MSP` })),
    clock: systemClock,
  })
  return { gateway, peers, fallMute: (name: string) => void unresponsive.add(name) }
}

describe('a transaction that a peer received before it went down', () => {
  it.each(['SUBMIT_REFUSED', 'SUBMIT_UNAVAILABLE'] as const)(
    'has an unknown outcome even if the next peer returns %s',
    async (code) => {
      const { gateway, peers } = await world(
        {
          submit: () => {
            void peers[0]!.stop()
            return new Promise(() => {})
          },
        },
        { submit: () => Promise.reject(new SubmitError(code, 'not here', {})) },
      )
      await expect(gateway.submit(submission, undefined)).rejects.toMatchObject({
        code: 'OUTCOME_UNKNOWN',
        data: { details: [{ node: 'peer0' }, { node: 'peer1', code }] },
      })
    },
  )

  it('is ordered if the next peer accepts it', async () => {
    const { gateway, peers } = await world(
      {
        submit: () => {
          void peers[0]!.stop()
          return new Promise(() => {})
        },
      },
      { submit: async () => {} },
    )
    await gateway.submit(submission, undefined)
  })
})

it('reports the reason when no peer is reachable', async () => {
  const { gateway, peers } = await world({})
  await peers[0]!.stop()
  await expect(gateway.submit(submission, undefined)).rejects.toMatchObject({
    code: 'SUBMIT_UNAVAILABLE',
    message: expect.stringMatching(/^no peer of main accepted transaction a: .*peer0/),
  })
})

it('rejects a commit status without a valid code or block number', async () => {
  for (const outcome of [{}, { code: 0 }, { code: 'VALID', blockNumber: 7 }, { code: 0, blockNumber: -1 }]) {
    const { gateway } = await world({ commitStatus: async () => outcome as CommitOutcome })
    const asked = gateway.commitStatus({ channel: 'main', transactionId: 'a', identity }, undefined)
    await expect(asked).rejects.toMatchObject({ code: 'NODE_BAD_CALL' })
  }
})

describe('a stopping peer that reports itself unavailable', () => {
  const unavailable = () => new CommitStatusError('COMMIT_STATUS_UNAVAILABLE', 'no peer can tell', { transactionId: 'a' })

  it('causes a commit status request to fail over', async () => {
    const { gateway } = await world(
      { commitStatus: () => Promise.reject(unavailable()) },
      { commitStatus: async () => ({ code: 0, blockNumber: 7 }) },
    )
    const asked = { channel: 'main', transactionId: 'a', identity }
    expect(await gateway.commitStatus(asked, undefined)).toEqual({ code: 0, blockNumber: 7 })
  })

  it('has its error passed to the client if all peers are unavailable', async () => {
    const { gateway } = await world({ commitStatus: () => Promise.reject(unavailable()) })
    await expect(gateway.commitStatus({ channel: 'main', transactionId: 'a', identity }, undefined)).rejects.toMatchObject({
      code: 'COMMIT_STATUS_UNAVAILABLE',
      message: 'no peer can tell',
    })
  })

  it('causes an event stream to resume after the last event, even if other requests found the first peer down', async () => {
    const asked: unknown[] = []
    const { gateway, peers } = await world(
      {
        async *chaincodeEvents() {
          yield event(3)
          throw new EventsError('EVENTS_UNAVAILABLE', 'no peer is running', { nextBlock: 4 })
        },
      },
      {
        async *chaincodeEvents({ startBlock, afterTransactionId }) {
          asked.push([startBlock, afterTransactionId])
          await peers[0]!.stop()
          await gateway.submit(submission, undefined)
          yield* []
          throw new EventsError('EVENTS_UNAVAILABLE', 'no peer is running', { nextBlock: 4 })
        },
        submit: async () => {},
      },
      {
        async *chaincodeEvents({ startBlock, afterTransactionId }) {
          asked.push([startBlock, afterTransactionId])
          yield event(5)
        },
      },
    )
    const events: number[] = []
    const call = { channel: 'main', chaincode: 'asset', identity, startBlock: 0 }
    for await (const { blockNumber } of gateway.chaincodeEvents(call, new AbortController().signal)) events.push(blockNumber)
    expect(events).toEqual([3, 5])
    expect(asked).toEqual([
      [3, 'tx 3'],
      [3, 'tx 3'],
    ])
  })
})

describe('an unresponsive peer', () => {
  const never = () => new Promise<never>(() => {})
  const proposal = {
    ...submission,
    chaincode: 'asset',
    proposalBytes: Proposal.encode({ header: identity }),
    organizations: undefined,
  }
  const response = { status: 200, message: '', payload: identity }

  it('is not waited for: the next peer is called, and is preferred afterward', async () => {
    const asked: string[] = []
    const { gateway, fallMute: makeUnresponsive } = await world(
      { evaluate: () => never(), submit: never, commitStatus: never },
      {
        evaluate: async () => response,
        submit: async () => void asked.push('submit'),
        commitStatus: async () => ({ code: 0, blockNumber: 7 }),
      },
    )
    makeUnresponsive('peer0')
    expect((await gateway.evaluate(proposal, undefined)).status).toBe(200)
    await gateway.submit(submission, undefined)
    expect(asked).toEqual(['submit'])
    expect(await gateway.commitStatus({ channel: 'main', transactionId: 'a', identity }, undefined)).toMatchObject({ code: 0 })
  })

  it('may have accepted a transaction that the next peer rejects', async () => {
    const {
      gateway,
      peers,
      fallMute: makeUnresponsive,
    } = await world(
      { submit: never },
      {
        submit: () => {
          setImmediate(() => void peers[0]!.stop())
          return Promise.reject(new SubmitError('SUBMIT_REFUSED', 'not here', {}))
        },
      },
    )
    makeUnresponsive('peer0')
    await expect(gateway.submit(submission, undefined)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  })
})

it.each(['evaluate', 'endorse'] as const)(
  '%s sends transient data to other organizations only if they are named',
  async (step) => {
    const asked: number[] = []
    const response = { status: 200, message: '', payload: identity }
    const answering = (organization: number) => ({
      [step]: async () => {
        asked.push(organization)
        return { ...response, response, endorsers: [] }
      },
    })
    const { gateway, peers } = await world(answering(1), answering(2), answering(3))
    await peers[0]!.stop()
    const propose = (transientMap: Map<string, Uint8Array>, organizations?: string[]) => {
      const proposalBytes = Proposal.encode({ payload: ChaincodeProposalPayload.encode({ input: identity, transientMap }) })
      return gateway[step]({ ...submission, chaincode: 'asset', proposalBytes, organizations }, undefined)
    }
    const secret = new Map([['price', identity]])
    await expect(propose(secret)).rejects.toMatchObject({ code: `${step.toUpperCase()}_UNAVAILABLE` })
    const outcomes = await Promise.allSettled([propose(secret, ['Org3MSP']).finally(() => propose(new Map()))])
    // These peers return bytes of their own choice, which the client must not sign.
    expect(outcomes).toMatchObject([
      step === 'endorse' ? { reason: { code: 'ENDORSE_WRONG_TRANSACTION' } } : { value: { status: 200 } },
    ])
    expect(asked).toEqual([3, 2])
  },
)

it.each(['evaluate', 'endorse'] as const)(
  '%s sends no transient data for a client whose organization has no peer',
  async (step) => {
    const gateway = new RemoteGateway({
      mspId: 'Org9MSP',
      transport: () => Promise.reject(new Error('no peer may be contacted')),
      channels: () => ['main'],
      peers: () => [{ node: 'peer0', mspId: 'Org1MSP' }],
      clock: systemClock,
    })
    const transientMap = new Map([['price', identity]])
    const proposalBytes = Proposal.encode({ payload: ChaincodeProposalPayload.encode({ input: identity, transientMap }) })
    const call = { ...submission, chaincode: 'asset', proposalBytes, organizations: undefined }
    await expect(gateway[step](call, undefined)).rejects.toMatchObject({
      code: `${step.toUpperCase()}_UNAVAILABLE`,
      message: expect.stringContaining('transient data'),
    })
  },
)
