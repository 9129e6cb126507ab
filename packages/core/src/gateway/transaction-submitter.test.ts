import { Envelope } from '@heddle/api/model'
import type { Ordered } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { TransportError } from '@heddle/api/transport'
import { describe, expect, it } from 'vitest'
import type { BroadcastEndpoint } from './broadcast/broadcast-endpoint.ts'
import { TransactionSubmitter } from './transaction-submitter.ts'

const orderer = (node: string, broadcast: BroadcastEndpoint['broadcast']): BroadcastEndpoint => ({
  node,
  mspId: 'OrdererMSP',
  alive: true,
  broadcast,
})

it("lets a hung orderer block only one of a client's sequential transactions, not every third", async () => {
  const answers = async () => ({ blockNumber: 1 })
  const called: string[] = []
  const recording = (node: string, broadcast: BroadcastEndpoint['broadcast']) =>
    orderer(node, (envelope) => {
      called.push(node)
      return broadcast(envelope)
    })
  const orderers = [recording('hangs', () => new Promise(() => {})), recording('one', answers), recording('two', answers)]
  const submitter = new TransactionSubmitter(() => orderers)
  let answered = 0
  for (let i = 0; i < 12; i++) {
    const call = { channel: 'main', transactionId: `${i}`, payload: Envelope.encode({}), signature: new Uint8Array(0) }
    void submitter.submit(call, undefined, async () => false).then(() => answered++)
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(answered).toBe(11)
  // The others are still used round-robin.
  expect(called.filter((node) => node === 'one').length).toBeGreaterThan(3)
  expect(called.filter((node) => node === 'two').length).toBeGreaterThan(3)
})

describe('an unresponsive orderer', () => {
  const call = { channel: 'main', transactionId: 'a', payload: Envelope.encode({}), signature: new Uint8Array(0) }
  const refused = new OrderError('ORDER_IDENTITY_EXPIRED', 'not from you', {})
  const submit = (...orderers: BroadcastEndpoint[]) =>
    new TransactionSubmitter(() => orderers).submit(call, undefined, async () => false)
  /** Returns an orderer that becomes unresponsive immediately, and responds when `comesBack` settles. */
  const unresponsive = (name: string, comesBack: Promise<Ordered>) =>
    orderer(name, (_envelope, _signal, onUnresponsive) => {
      setImmediate(() => onUnresponsive?.())
      return comesBack
    })

  it('is not waited for while another one is available', async () => {
    const never = new Promise<Ordered>(() => {})
    expect(
      await submit(
        unresponsive('one', never),
        unresponsive('two', never),
        orderer('three', async () => ({ blockNumber: 7 })),
      ),
    ).toEqual({
      blockNumber: 7,
    })
  })

  it('is waited for if no other orderer accepts the transaction', async () => {
    const comesBack = new Promise<Ordered>((resolve) => setImmediate(() => setImmediate(() => resolve({ blockNumber: 7 }))))
    expect(await submit(unresponsive('one', comesBack))).toEqual({ blockNumber: 7 })
    const gone = new TransportError('TRANSPORT_UNREACHABLE', 'it is gone')
    expect(
      await submit(
        unresponsive('one', comesBack),
        orderer('two', () => Promise.reject(gone)),
      ),
    ).toEqual({ blockNumber: 7 })
  })

  it('determines the outcome if another orderer rejects a transaction that it may have accepted', async () => {
    const refuses = orderer('two', () => Promise.reject(refused))
    const ends = (code: 'TRANSPORT_CLOSED' | 'TRANSPORT_UNREACHABLE') =>
      new Promise<Ordered>((_, reject) => setImmediate(() => setImmediate(() => reject(new TransportError(code, 'gone')))))
    await expect(submit(unresponsive('one', ends('TRANSPORT_CLOSED')), refuses)).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
    })
    await expect(submit(unresponsive('one', ends('TRANSPORT_UNREACHABLE')), refuses)).rejects.toMatchObject({
      code: 'SUBMIT_REFUSED',
    })
  })
})

it('fails over if an orderer with an outdated channel config rejects the transaction', async () => {
  const call = { channel: 'main', transactionId: 'a', payload: Envelope.encode({}), signature: new Uint8Array(0) }
  const refusing = (configSequence: number) =>
    orderer('one', () => Promise.reject(new OrderError('ORDER_FORBIDDEN', 'who are you?', { configSequence })))
  const takes = orderer('two', async () => ({ blockNumber: 7 }))
  const submit = (...orderers: BroadcastEndpoint[]) =>
    new TransactionSubmitter(() => orderers).submit(call, undefined, async () => false, 4)
  expect(await submit(refusing(3), takes)).toEqual({ blockNumber: 7 })
  await expect(submit(refusing(4), takes)).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
  await expect(submit(refusing(3))).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' })
})

it("fails over if the client's certificate has expired by the clock of one orderer", async () => {
  const call = { channel: 'main', transactionId: 'a', payload: Envelope.encode({}), signature: new Uint8Array(0) }
  const ahead = orderer('one', () => Promise.reject(new OrderError('ORDER_IDENTITY_EXPIRED', 'expired', {})))
  const takes = orderer('two', async () => ({ blockNumber: 7 }))
  const submit = (...orderers: BroadcastEndpoint[]) =>
    new TransactionSubmitter(() => orderers).submit(call, undefined, async () => false)
  expect(await submit(ahead, takes)).toEqual({ blockNumber: 7 })
  await expect(submit(ahead, ahead)).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
})

describe('a recently unreachable orderer', () => {
  const call = { channel: 'main', transactionId: 'a', payload: Envelope.encode({}), signature: new Uint8Array(0) }
  const submit = (...orderers: BroadcastEndpoint[]) =>
    new TransactionSubmitter(() => orderers).submit(call, undefined, async () => false)

  it('is called if no other orderer accepts the transaction', async () => {
    const back = { ...orderer('one', async () => ({ blockNumber: 7 })), alive: false }
    expect(await submit(back)).toEqual({ blockNumber: 7 })
    const gone = new TransportError('TRANSPORT_UNREACHABLE', 'it is gone')
    expect(
      await submit(
        orderer('two', () => Promise.reject(gone)),
        back,
      ),
    ).toEqual({ blockNumber: 7 })
  })

  it('is not called while another one is available', async () => {
    const called: string[] = []
    const recording = (node: string, alive: boolean) => ({
      ...orderer(node, async () => ({ blockNumber: called.push(node) })),
      alive,
    })
    const orderers = [recording('one', false), recording('two', true)]
    const submitter = new TransactionSubmitter(() => orderers)
    for (let i = 0; i < 4; i++) await submitter.submit(call, undefined, async () => false)
    expect(new Set(called)).toEqual(new Set(['two']))
  })
})
