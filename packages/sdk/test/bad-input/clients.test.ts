import { CommitStatusRequest, PreparedTransaction, SignedCommitStatusRequest } from '@heddle/api/model'
import { type Gateway, HeddleError, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { componentsOf } from '../support/network-components.ts'
import { type Actor, client, expectHealthy, failure, member, startNetwork, untrusted } from './bad-input.fixture.ts'

let network: Network
let gateway: Gateway
let mallory: Actor
beforeAll(async () => {
  network = await startNetwork()
  mallory = await member(network)
  gateway = network.gateway('Org1')
})
afterAll(() => network.stop())

const statusRequest = (transactionId: string, channelId = 'main') =>
  SignedCommitStatusRequest.encode({ request: CommitStatusRequest.encode({ transactionId, channelId }) })

/** Casts a value that a plain JavaScript caller might pass. */
const anything = (value: unknown) => value as never
async function codeOf(work: () => unknown): Promise<string | undefined> {
  const error = await failure((async () => work())())
  expect(error).toBeInstanceOf(HeddleError)
  return error.code
}

describe('rejects invalid call arguments', () => {
  const contract = () => gateway.contract('asset')
  const calls: Record<string, () => unknown> = {
    'a number': () => contract().submit('put', anything(1)),
    'a list': () => contract().submit('put', anything(['a'])),
    'null as the last argument': () => contract().submit('put', anything(null)),
    // A Date has no own properties, so it could be mistaken for empty options and the argument would be lost.
    'a date as the last argument': () => contract().submit('put', 'a', anything(new Date(0))),
    'an ArrayBuffer as the last argument': () => contract().submit('put', 'a', anything(new ArrayBuffer(1))),
    'an unknown option': () => contract().submit('put', anything({ tranisent: {} })),
    'no function name': () => contract().submit(anything(undefined)),
    'transient data that is neither text nor bytes': () => contract().submit('put', { transient: anything({ a: 1 }) }),
    'transient data that is not an object': () => contract().submit('put', { transient: anything('secret') }),
    'arguments that are not an array': () => contract().submit('put', { arguments: anything('abc') }),
    'arguments that include a number': () => contract().submit('put', { arguments: anything([1]) }),
    'organizations that are not an array': () => contract().submit('put', { endorsingOrganizations: anything('Org1MSP') }),
    'an empty list of organizations': () => contract().submit('put', { endorsingOrganizations: [] }),
    'an organization that is a number': () => contract().submit('put', { endorsingOrganizations: anything([1]) }),
    'NaN retries': () => contract().submit('put', { retryConflicts: Number.NaN }),
    'infinite retries': () => contract().submit('put', { retryConflicts: Number.POSITIVE_INFINITY }),
    'negative retries': () => contract().submit('put', { retryConflicts: -1 }),
    'an invalid signal': () => contract().submit('put', { signal: anything({}) }),
    'a chaincode without a name': () => gateway.contract(anything(undefined)),
    'an unknown gateway option': () => network.gateway('Org1', anything({ timeout: { endorse: 1 } })),
  }
  for (const [name, call] of Object.entries(calls)) it(name, async () => expect(await codeOf(call)).toBe('GATEWAY_BAD_ARGUMENT'))

  it('an organization that is not on the channel, such as a name in place of an MSP ID', async () => {
    for (const endorser of ['Org1', 'NopeMSP']) {
      const call = contract().submit('put', 'a', '1', { endorsingOrganizations: [endorser] })
      const refusal = { code: 'ENDORSE_UNKNOWN_ORGANIZATION', duty: 'fix-input', message: expect.stringContaining('Org1MSP') }
      await expect(call).rejects.toMatchObject(refusal)
    }
  })

  it('an invalid timeout', async () => {
    for (const endorse of [Number.NaN, -1, Number.POSITIVE_INFINITY, anything('5')])
      expect(await codeOf(() => network.gateway('Org1', { timeouts: { endorse } }))).toBe('GATEWAY_BAD_ARGUMENT')
  })

  it('an identity without bytes', async () => {
    expect(await codeOf(() => network.gateway(anything({})))).toBe('GATEWAY_BAD_ARGUMENT')
    expect(await codeOf(() => network.gateway(anything(undefined)))).toBe('GATEWAY_BAD_ARGUMENT')
  })

  it('an unknown channel or organization', async () => {
    expect(await codeOf(() => gateway.channel('mian'))).toBe('GATEWAY_UNKNOWN_CHANNEL')
    expect(await codeOf(() => network.gateway('Org3'))).toBe('NETWORK_UNKNOWN_NAME')
    expect(await codeOf(() => network.gateway('__proto__'))).toBe('NETWORK_UNKNOWN_NAME')
  })
})

describe('event streams', () => {
  async function first(stream: AsyncIterable<unknown>): Promise<unknown> {
    for await (const each of stream) return each
    return undefined
  }

  it('reject an invalid start block', async () => {
    for (const startBlock of [-1, 1.5, Number.NaN, Number.POSITIVE_INFINITY, anything('0')]) {
      expect(await codeOf(() => first(gateway.channel('main').blockEvents({ startBlock })))).toBe('GATEWAY_BAD_ARGUMENT')
      expect(await codeOf(() => first(gateway.channel('main').chaincodeEvents('asset', { startBlock })))).toBe(
        'GATEWAY_BAD_ARGUMENT',
      )
    }
  })

  it('reject a missing chaincode name, an unknown option or an invalid checkpoint', async () => {
    const events = (options?: unknown, name: unknown = 'asset') =>
      first(gateway.channel('main').chaincodeEvents(anything(name), anything(options)))
    expect(await codeOf(() => events({}, 1))).toBe('GATEWAY_BAD_ARGUMENT')
    expect(await codeOf(() => events({ startBlok: 0 }))).toBe('GATEWAY_BAD_ARGUMENT')
    expect(await codeOf(() => events({ checkpoint: './checkpoint.json' }))).toBe('GATEWAY_BAD_ARGUMENT')
  })
})

describe('steps restored from bytes', () => {
  it('reject invalid bytes and a missing signature', async () => {
    const bytes = gateway.contract('asset').newProposal('put', 'a', '1').getBytes()
    for (const nothing of [undefined, null, 'text', [1]]) {
      for (const restore of ['newProposal', 'newTransaction', 'newCommit'] as const)
        expect(await codeOf(async () => gateway[restore](anything(nothing)))).toBe('GATEWAY_BAD_ARGUMENT')
    }
    // Otherwise the gateway's own signer would sign instead.
    for (const signature of [undefined, new Uint8Array(0), 'text']) {
      for (const restore of ['newSignedProposal', 'newSignedTransaction'] as const)
        expect(await codeOf(async () => gateway[restore](bytes, anything(signature)))).toBe('GATEWAY_BAD_ARGUMENT')
      expect(await codeOf(async () => gateway.newProposal(bytes).withSignature(anything(signature)))).toBe('GATEWAY_BAD_ARGUMENT')
    }
  })
})

describe('an enrollment', () => {
  const enroll = (name: unknown, options?: unknown) => network.organization('Org1').enroll(anything(name), anything(options))

  it('requires a name that is valid as a folder name', async () => {
    for (const name of [undefined, '', '.', '../mallory', 'a/b', 'a\\b', 'a\0', 'a'.repeat(300)])
      expect(await codeOf(() => enroll(name))).toBe('NETWORK_BAD_ARGUMENT')
  })

  it('rejects a name that differs from an existing one only in case', async () => {
    await enroll('carol')
    // An enrolled name keeps the role in its certificate.
    expect(await codeOf(() => enroll('carol', { role: 'admin' }))).toBe('NETWORK_BAD_ARGUMENT')
    expect(await codeOf(() => network.organization('Org1').addPeer('carol'))).toBe('NETWORK_BAD_ARGUMENT')
    expect(network.peers.map(({ name }) => name)).not.toContain('carol')
    expect(await codeOf(() => enroll('Carol'))).toBe('NETWORK_BAD_ARGUMENT')
  })

  it('has the requested attributes, even if the name is already enrolled', async () => {
    const attributes = { desk: 'letters', limit: '100' }
    const erin = await enroll('erin', { attributes })
    for (const same of [undefined, {}, { attributes }, { attributes: { limit: '100', desk: 'letters' } }, { affiliation: '' }])
      expect(await enroll('erin', same)).toMatchObject({ certificate: (erin as { certificate: string }).certificate })
    const others = [{}, { desk: 'letters' }, { ...attributes, limit: '1000' }, { ...attributes, more: '1' }]
    for (const other of [
      ...others.map((each) => ({ attributes: each })),
      { affiliation: 'org1.trade' },
      { atributes: attributes },
    ])
      expect(await codeOf(() => enroll('erin', other))).toBe('NETWORK_BAD_ARGUMENT')
  })

  it('requires a known role and string attributes, and rejects unknown options', async () => {
    for (const options of [{ role: 'king' }, { rol: 'admin' }, { attributes: { level: 1 } }, { affiliation: 1 }])
      expect(await codeOf(() => enroll('dave', options))).toBe('NETWORK_BAD_ARGUMENT')
    expect(await codeOf(() => network.organization('Org1').identity('dave'))).toBe('NETWORK_UNKNOWN_NAME')
  })
})

describe('the commit status', () => {
  it('is returned to every one of many concurrent requests', async () => {
    const submitted = await gateway.contract('asset').submitAsync('put', 'a', '1')
    const status = await submitted.getStatus()
    const again = () => gateway.newCommit(statusRequest(status.transactionId)).getStatus()
    expect(await Promise.all(Array.from({ length: 100 }, again))).toEqual(Array(100).fill(status))
  })

  it('is available after another client submitted garbage under the same transaction ID', async () => {
    const { transactionId, ...expected } = await (await gateway.contract('asset').submitAsync('put', 'a', '2')).getStatus()
    const hostile = network.gateway(client(mallory))
    const { connection } = (hostile as unknown as { context: { connection: import('@heddle/sdk/types').GatewayConnection } })
      .context
    const call = { channel: 'main', transactionId, payload: Uint8Array.of(1), signature: Uint8Array.of(1) }
    await expect(connection.submit(call, undefined)).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
    expect(await gateway.newCommit(statusRequest(transactionId)).getStatus()).toMatchObject(expected)
    // Request the status while the garbage is in flight.
    const submitting = failure(connection.submit(call, undefined))
    expect(await gateway.newCommit(statusRequest(transactionId)).getStatus()).toMatchObject(expected)
    await submitting
  })

  it('is rejected for an overlong transaction ID or an unknown channel', async () => {
    expect(await codeOf(() => gateway.newCommit(statusRequest('x'.repeat(1_000_000))).getStatus())).toBe('GATEWAY_BAD_ARGUMENT')
    expect(await codeOf(() => gateway.newCommit(statusRequest('aa', 'other')).getStatus())).toBe('GATEWAY_UNKNOWN_CHANNEL')
  })

  it('of a transaction that was never sent times out and leaks nothing', async () => {
    const hasty = network.gateway('Org1', { timeouts: { commitStatus: 1 } })
    const asking = Array.from({ length: 2_000 }, (_, i) => failure(hasty.newCommit(statusRequest(`nothing ${i}`)).getStatus()))
    for (const error of await Promise.all(asking)) expect(error).toMatchObject({ code: 'COMMIT_STATUS_TIMEOUT' })
    const once = Array.from({ length: 2_000 }, () => failure(hasty.newCommit(statusRequest('nothing')).getStatus()))
    await Promise.all(once)
    expect(waiting()).toBe(0)
  })

  it('of a rejected transaction leaks nothing', async () => {
    const evil = network.gateway(client(untrusted()))
    for (let i = 0; i < 100; i++) {
      const bytes = PreparedTransaction.encode({ transactionId: '', envelope: { payload: Uint8Array.of(0x12, 1, i) } })
      await failure((async () => evil.newTransaction(bytes).submit())())
    }
    expect(waiting()).toBe(0)
    await expectHealthy(network)
    expect(waiting()).toBe(0)
  })

  /** Returns how many transactions the peers track for status requests. */
  function waiting(): number {
    return componentsOf(network)
      .nodes.channelPeers('main')
      .reduce((sum, { committer }) => sum + committer.notifier.size, 0)
  }
})

it('rejects calls to a stopped network with an error that is not retryable', async () => {
  const other = await startNetwork()
  const late = other.gateway('Org1')
  const contract = late.contract('asset')
  const proposal = contract.newProposal('put', 'a', '1')
  await other.stop()
  const calls = [
    () => contract.submit('put', 'a', '1'),
    () => contract.evaluate('get', 'a'),
    () => late.contract('asset').submit('put', 'a', '1'),
    () => proposal.endorse(),
  ]
  for (const call of calls) expect(await codeOf(call)).toBe('GATEWAY_CLOSED')
})
