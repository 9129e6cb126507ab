import { CommitStatusRequest, PreparedTransaction, SignedCommitStatusRequest } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import { type ManualClock } from '@heddle/api/utilities'
import type { Consenter } from '@heddle/consensus-kit'
import {
  type ChaincodeStub,
  CommitStatusError,
  createNetwork,
  defineChaincode,
  definePlugin,
  EndorseError,
  EvaluateError,
  manualClock,
  type Network,
  SubmitError,
} from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

/** Resolves when a call has reached the component that hangs. */
let reached: PromiseWithResolvers<void>
/** The submission that the ordering service holds until the test releases it. */
let held: PromiseWithResolvers<void> | undefined
let clock: ManualClock
let network: Network

const stuck = defineChaincode({
  hang: () => {
    reached.resolve()
    return new Promise<never>(() => {})
  },
})

const due = (stub: ChaincodeStub) => ({ status: 200, message: `order by ${stub.getStringArgs()[0]}` })

/** Returns a solo plugin that can hold an envelope. */
const holdingSolo = async () => {
  const { default: solo } = await import('@heddle/consensus-solo')
  return definePlugin<'ordering'>({
    name: solo.name,
    provides: 'ordering',
    capabilities: solo.capabilities,
    async create(context) {
      const consenter: Consenter = await solo.create(context, {})
      const join: Consenter['join'] = (host) => {
        const service = consenter.join(host)
        const submit = service.submit.bind(service)
        service.submit = async (submission, signal) => {
          if (held !== undefined) {
            reached.resolve()
            await held.promise
          }
          return submit(submission, signal)
        }
        return service
      }
      return { ...consenter, join }
    },
  })
}

beforeEach(async () => {
  reached = Promise.withResolvers()
  held = undefined
  clock = manualClock(Date.UTC(2031, 0, 1))
  network = await createNetwork({
    organizations: ['Org1'],
    base: import.meta.url,
    clock,
    ordering: await holdingSolo(),
    chaincodes: { asset: { chaincode: asset }, stuck: { chaincode: stuck }, due: { chaincode: due } },
  })
})
// The network stops even if chaincode hangs.
afterEach(() => network.stop())

const asset1 = () => network.gateway('Org1').contract('asset')
const hanging = () => network.gateway('Org1').contract('stuck')
const failure = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => undefined,
    (error: unknown) => error,
  )

describe('a step that times out', () => {
  it('evaluate: EvaluateError EVALUATE_TIMEOUT', async () => {
    const outcome = failure(hanging().evaluate('hang'))
    await reached.promise
    clock.advance(5_000)
    const error = await outcome
    expect(error).toBeInstanceOf(EvaluateError)
    expect(error).toMatchObject({ code: 'EVALUATE_TIMEOUT', duty: 'retry' })
  })

  it('endorse: EndorseError ENDORSE_TIMEOUT', async () => {
    const outcome = failure(hanging().submit('hang'))
    await reached.promise
    clock.advance(15_000)
    const error = await outcome
    expect(error).toBeInstanceOf(EndorseError)
    expect(error).toMatchObject({ code: 'ENDORSE_TIMEOUT', duty: 'retry' })
  })

  it('submit: SubmitError OUTCOME_UNKNOWN; a resubmission commits only once', async () => {
    const transaction = await asset1().newProposal('add', 'n', '1').endorse()
    held = Promise.withResolvers()
    const outcome = failure(transaction.submit())
    await reached.promise
    clock.advance(15_000)
    const error = await outcome
    expect(error).toBeInstanceOf(SubmitError)
    expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', duty: 'ask-status' })
    const again = transaction.submit()
    held.resolve()
    expect(await (await again).getStatus()).toMatchObject({ successful: true })
    expect(text(await asset1().evaluate('get', 'n'))).toBe('1')
  })

  it('submit: the outcome stays unknown if the resubmission is too late', async () => {
    const transaction = await network
      .gateway('Org1')
      .contract('due')
      .newProposal(new Date(clock.now() + 1000).toISOString())
      .endorse()
    held = Promise.withResolvers()
    const outcome = failure(transaction.submit())
    await reached.promise
    clock.advance(15_000)
    expect(await outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    // The orderer no longer knows of the first attempt, as after a crash.
    held.reject(new OrderError('ORDER_OUTCOME_UNKNOWN', 'the leader has changed'))
    await new Promise(setImmediate)
    await expect(transaction.submit()).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      cause: { code: 'SUBMIT_REFUSED' },
      message: expect.stringContaining('had to be ordered by'),
    })
  })

  it('commit status: CommitStatusError COMMIT_STATUS_TIMEOUT; a second request gets the status', async () => {
    const transaction = await asset1().newProposal('put', 'a', '1').endorse()
    held = Promise.withResolvers()
    const submitting = transaction.submit()
    await reached.promise
    // Another client has only the serialized commit, and requests the status before the transaction is ordered.
    const known = network.gateway('Org1').newCommit(requestFor(transaction.getTransactionId()))
    const outcome = failure(known.getStatus())
    clock.advance(14_000)
    clock.advance(46_000)
    const error = await outcome
    expect(error).toBeInstanceOf(CommitStatusError)
    expect(error).toMatchObject({ code: 'COMMIT_STATUS_TIMEOUT', duty: 'ask-status' })
    held.resolve()
    await failure(submitting)
    expect(await known.getStatus()).toMatchObject({ successful: true })
  })

  it("uses the gateway's timeout for that step", async () => {
    const withShortTimeout = network.gateway('Org1', { timeouts: { evaluate: 10 } })
    const outcome = failure(withShortTimeout.contract('stuck').evaluate('hang'))
    await reached.promise
    clock.advance(10)
    expect(await outcome).toMatchObject({ code: 'EVALUATE_TIMEOUT' })
  })

  it('chaincode timeout: CHAINCODE_TIMEOUT from the peer', async () => {
    await network.channel('main').deploy('brief', { chaincode: stuck, timeout: 100 })
    const outcome = failure(network.gateway('Org1').contract('brief').submit('hang'))
    await reached.promise
    clock.advance(100)
    expect(await outcome).toMatchObject({ data: { details: [{ code: 'CHAINCODE_TIMEOUT' }] } })
  })
})

describe('a signer', () => {
  /** Returns the organization's client with a custom signer, as for a hardware key. */
  const withDevice = (sign: (message: Uint8Array) => Promise<Uint8Array>, signer: { sign: typeof sign } = { sign }) => {
    const { mspId, identity } = network.organization('Org1').identity('client')
    return network.gateway({ mspId, identity, signer })
  }
  const hangs = () => {
    reached.resolve()
    return new Promise<never>(() => {})
  }

  it("that hangs is bounded by the step's timeout", async () => {
    const contract = withDevice(hangs).contract('asset')
    const outcomes = [failure(contract.evaluate('get', 'a')), failure(contract.submit('put', 'a', '1'))]
    await reached.promise
    clock.advance(15_000)
    expect(await Promise.all(outcomes)).toMatchObject([{ code: 'EVALUATE_TIMEOUT' }, { code: 'ENDORSE_TIMEOUT' }])
  })

  it('that signs a transaction too late causes an error saying that nothing was sent, and nothing is', async () => {
    const device = Promise.withResolvers<Uint8Array>()
    const bytes = (await asset1().newProposal('put', 'a', '1').endorse()).getBytes()
    const transaction = withDevice(() => {
      reached.resolve()
      return device.promise
    }).newTransaction(bytes)
    const outcome = failure(transaction.submit())
    await reached.promise
    clock.advance(15_000)
    expect(await outcome).toMatchObject({
      code: 'SUBMIT_UNAVAILABLE',
      duty: 'retry',
      message: expect.stringContaining('not sent'),
    })
    const { height } = network.channel('main')
    const { signer } = network.organization('Org1').identity('client')
    device.resolve(await signer!.sign(PreparedTransaction.decode(bytes).envelope!.payload))
    await asset1().submit('put', 'b', '1')
    expect(network.channel('main').height).toBe(height + 1)
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
  })

  it('that fails or returns no bytes is named, and its error is the cause', async () => {
    const broken = new Error('no such slot')
    const submit = (sign: () => unknown) =>
      failure(
        withDevice(sign as never)
          .contract('asset')
          .submit('put', 'a', '1'),
      )
    const code = 'GATEWAY_SIGNER_FAILED'
    expect(await submit(() => Promise.reject(broken))).toMatchObject({ code, duty: 'retry', cause: broken })
    expect(
      await submit(() => {
        throw broken
      }),
    ).toMatchObject({ code, cause: broken })
    expect(await submit(() => undefined)).toMatchObject({ code, message: expect.stringContaining('it returned undefined') })
  })

  it('is not called for an aborted call, so it cannot cause an unhandled rejection', async () => {
    let asked = 0
    const contract = withDevice(() => {
      asked++
      return Promise.reject(new Error('no such slot'))
    }).contract('asset')
    const signal = AbortSignal.abort()
    expect(await failure(contract.evaluate('get', 'a', { signal }))).toMatchObject({ code: 'EVALUATE_TIMEOUT' })
    expect(await failure(contract.submit('put', 'a', '1', { signal }))).toMatchObject({ code: 'ENDORSE_TIMEOUT' })
    expect(asked).toBe(0)
  })
})

describe('an abort signal', () => {
  it('during evaluate', async () => {
    const abort = new AbortController()
    const outcome = failure(hanging().evaluate('hang', { signal: abort.signal }))
    await reached.promise
    abort.abort(new Error('enough'))
    expect(await outcome).toMatchObject({ code: 'EVALUATE_TIMEOUT', cause: { message: 'enough' } })
  })

  it('during endorse', async () => {
    const abort = new AbortController()
    const outcome = failure(hanging().submit('hang', { signal: abort.signal }))
    await reached.promise
    abort.abort(new Error('enough'))
    expect(await outcome).toMatchObject({ code: 'ENDORSE_TIMEOUT', cause: { message: 'enough' } })
  })

  it('during submit, when the orderer has the transaction: OUTCOME_UNKNOWN', async () => {
    const abort = new AbortController()
    const transaction = await asset1().newProposal('put', 'a', '1', { signal: abort.signal }).endorse()
    held = Promise.withResolvers()
    const outcome = failure(transaction.submit())
    await reached.promise
    abort.abort(new Error('enough'))
    expect(await outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    held.resolve()
  })

  it('before submit: the error says that nothing was sent', async () => {
    const abort = new AbortController()
    const transaction = await asset1().newProposal('put', 'a', '1', { signal: abort.signal }).endorse()
    abort.abort()
    const height = network.channel('main').height
    expect(await failure(transaction.submit())).toMatchObject({ code: 'SUBMIT_UNAVAILABLE', duty: 'retry' })
    await asset1().submit('put', 'b', '1')
    expect(network.channel('main').height).toBe(height + 1)
  })

  it('before a step that would fail: there is no unhandled rejection', async () => {
    const signal = AbortSignal.abort(new Error('enough'))
    expect(await failure(asset1().evaluate('fail', { signal }))).toMatchObject({
      code: 'EVALUATE_TIMEOUT',
      message: expect.stringContaining('got no response before it was aborted'),
    })
    expect(await failure(asset1().submit('fail', { signal }))).toMatchObject({ code: 'ENDORSE_TIMEOUT' })
  })

  it('during commit status', async () => {
    const abort = new AbortController()
    const transaction = await asset1().newProposal('put', 'a', '1', { signal: abort.signal }).endorse()
    await network.peer('peer0.org1').stop()
    const commit = await transaction.submit()
    await network.peer('peer0.org1').start()
    abort.abort(new Error('enough'))
    expect(await failure(commit.getStatus())).toMatchObject({
      code: 'COMMIT_STATUS_TIMEOUT',
      cause: { message: 'enough' },
    })
  })
})

describe('unavailable nodes', () => {
  it('give evaluate, endorse and commit status each their own error when no peer runs', async () => {
    const transaction = await asset1().newProposal('put', 'a', '1').endorse()
    await network.peer('peer0.org1').stop()
    expect(await failure(asset1().evaluate('get', 'a'))).toMatchObject({ code: 'EVALUATE_UNAVAILABLE' })
    expect(await failure(asset1().newProposal('put', 'a', '1').endorse())).toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
    const commit = await transaction.submit()
    expect(await failure(commit.getStatus())).toMatchObject({ code: 'COMMIT_STATUS_UNAVAILABLE', duty: 'ask-status' })
    await network.peer('peer0.org1').start()
    expect(await commit.getStatus()).toMatchObject({ successful: true })
  })

  it('fail a pending commit status with COMMIT_STATUS_UNAVAILABLE, without losing the transaction', async () => {
    const transaction = await asset1().newProposal('put', 'a', '1').endorse()
    const known = network.gateway('Org1').newCommit(requestFor(transaction.getTransactionId()))
    const outcome = failure(known.getStatus())
    await network.peer('peer0.org1').stop()
    expect(await outcome).toMatchObject({ code: 'COMMIT_STATUS_UNAVAILABLE' })
    await network.peer('peer0.org1').start()
    await transaction.submit()
    expect(await known.getStatus()).toMatchObject({ successful: true })
  })

  it('stop even if chaincode hangs, and the client gets an error', async () => {
    const outcome = failure(hanging().submit('hang'))
    await reached.promise
    await network.peer('peer0.org1').stop()
    expect(await outcome).toMatchObject({ code: 'ENDORSE_UNAVAILABLE', data: { details: [{ code: 'ENDORSER_STOPPED' }] } })
  })
})

function requestFor(transactionId: string): Uint8Array {
  const request = CommitStatusRequest.encode({
    transactionId,
    channelId: 'main',
    identity: network.organization('Org1').identity('client').identity,
  })
  return SignedCommitStatusRequest.encode({ request })
}

it('an open gateway gets no more blocks, events or statuses after its certificate expires', async () => {
  const gateway = network.gateway('Org1')
  await gateway.contract('asset').submit('put', 'a', '1')
  const commit = await (await gateway.contract('asset').newProposal('put', 'a', '2').endorse()).submit()
  await commit.getStatus()
  const blocks = gateway.channel('main').blockEvents({ startBlock: 0 })[Symbol.asyncIterator]()
  expect((await blocks.next()).value).toMatchObject({ number: 0 })
  clock.advance(366 * 24 * 3600 * 1000)
  expect(await failure(blocks.next())).toMatchObject({ code: 'EVENTS_REFUSED' })
  expect(await failure(gateway.channel('main').blockEvents()[Symbol.asyncIterator]().next())).toMatchObject({
    code: 'EVENTS_REFUSED',
  })
  expect(await failure(commit.getStatus())).toMatchObject({ code: 'COMMIT_STATUS_REFUSED' })
  expect(await failure(gateway.contract('asset').evaluate('get', 'a'))).toMatchObject({ code: 'EVALUATE_REFUSED' })
})
