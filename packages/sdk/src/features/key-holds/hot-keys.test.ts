import { hashedKey } from '@heddle/api/internal/model/namespace'
import { type ChaincodeStub, createNetwork, defineChaincode, manualClock, type NetworkOptions, systemClock } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'

/** No hold may lapse on a slow machine. */
const LONG_LEASE = { holdLease: 600_000 }
const plusOne = (value: Buffer): string => String(Number(String(value)) + 1)
let onSimulation = (): void => {}

async function add(stub: ChaincodeStub, key: string): Promise<string> {
  const next = plusOne(await stub.getState(key))
  await stub.putState(key, next)
  onSimulation()
  return next
}
const chaincode = defineChaincode({
  add,
  async append(stub, prefix) {
    let next = 1
    for await (const _ of stub.getStateByPartialCompositeKey(prefix, [])) next++
    await stub.putState(stub.createCompositeKey(prefix, [stub.getTxID()]), 'x')
    return next
  },
  async number(stub, key) {
    const next = await add(stub, key)
    await add(stub, key + next)
    return next
  },
  async hidden(stub, key) {
    const next = plusOne(await stub.getPrivateData('shared', key))
    await stub.putPrivateData('shared', key, next)
    return next
  },
  call: async (stub, key) => (await stub.invokeChaincode('other', ['add', key], '')).payload,
  async once(stub, key) {
    if ((await add(stub, key)) !== '1') throw new Error('taken')
  },
})
const collections = [{ name: 'shared', policy: "OR('Org1MSP.member', 'Org2MSP.member')" }]
const options = {
  organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
  chaincodes: { hot: { chaincode, collections }, other: { chaincode } },
  debug: false,
} satisfies NetworkOptions
const network = await createNetwork({ ...options, limits: LONG_LEASE, operations: { port: 0 } })
afterAll(() => network.stop())
const contract = network.gateway('Org1', { timeouts: { endorse: 60_000 } }).contract('hot')
const TEN = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]
const outcomes = async (calls: Promise<unknown>[]) =>
  (
    await Promise.all(
      calls.map((call) =>
        call.then(
          () => 'VALID',
          (error) => error.code,
        ),
      ),
    )
  ).sort()

it.each(['add', 'append', 'number', 'hidden', 'call'])('commits ten simultaneous calls of %s in turn', async (name) => {
  const results = await Promise.all(TEN.map(() => contract.submit(name, name)))
  expect(results.map((each) => Number(String(each))).sort((a, b) => a - b)).toEqual(TEN)
})

it('lists the hot keys, those of collections only by their hashes', () => {
  const keys = network.peer('peer0.org1').host.channels.get('main')!.hotKeys()
  expect(keys).toContainEqual({ chaincode: 'other', key: 'call', waits: expect.any(Number) })
  expect(keys.filter(({ collection }) => collection)).toMatchObject([{ key: hashedKey('hidden'), isHash: true }])
})

it('counts waits by chaincode', async () => {
  const metrics = await (await fetch(`${network.operationsUrl}/metrics`)).text()
  expect(metrics).toMatch(
    /^heddle_gateway_waits_total\{node="peer0.org1",channel="main",chaincode="hot",outcome="served"\} [1-9]/m,
  )
})

it('reports what the chaincode answers after the wait, and frees the key', async () => {
  expect(await outcomes([0, 1, 2].map(() => contract.submit('once', 'once')))).toEqual([
    'ENDORSE_REFUSED',
    'ENDORSE_REFUSED',
    'VALID',
  ])
})

it('endorses without the hold before the timeout of the client', async () => {
  const first = await contract.newProposal('add', 'late').endorse()
  // This clock never reports a timeout, so the test does not depend on the speed of the machine.
  const hurried = network.gateway('Org1', { timeouts: { endorse: 50 }, clock: manualClock(Date.now()) })
  await hurried.contract('hot').submit('add', 'late')
  expect((await (await first.submit()).getStatus()).status).toBe('MVCC_READ_CONFLICT')
})

it('gives no turn to a canceled call', async () => {
  const first = await contract.newProposal('add', 'canceled').endorse()
  const abort = new AbortController()
  onSimulation = () => void setTimeout(() => abort.abort(), 50)
  await expect(contract.submit('add', 'canceled', { signal: abort.signal })).rejects.toMatchObject({ code: 'ENDORSE_TIMEOUT' })
  onSimulation = () => {}
  const later = outcomes([0, 1].map(() => contract.submit('add', 'canceled')))
  await first.submit()
  expect(await later).toEqual(['VALID', 'VALID'])
})

/** Resolves when the chaincode has run a number of times. */
function simulations(count: number): Promise<void> {
  return new Promise((resolve) => {
    onSimulation = () => (--count === 0 ? resolve() : undefined)
  })
}

it('ends the waits of a gateway that is closed', async () => {
  const first = await contract.newProposal('add', 'closed').endorse()
  const closing = network.gateway('Org1')
  const waiting = outcomes([closing.contract('hot').newProposal('add', 'closed').endorse()])
  await simulations(2)
  closing.close()
  expect(await waiting).toEqual(['GATEWAY_CLOSED'])
  await first.submit()
})

it('keeps the choice not to hold in the bytes of a proposal', async () => {
  const bytes = contract.newProposal('add', 'offline', { avoidConflicts: false }).getBytes()
  await network.gateway('Org1').newProposal(bytes).endorse()
  expect(await outcomes([0, 1].map(() => contract.submit('add', 'offline')))).toEqual(['VALID', 'VALID'])
})

it('frees the keys of a transaction that the orderer refuses', async () => {
  const forged = (await contract.newProposal('add', 'forged').endorse()).withSignature(Uint8Array.of(1))
  await expect(forged.submit()).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
  expect(await outcomes([0, 1].map(() => contract.submit('add', 'forged')))).toEqual(['VALID', 'VALID'])
})

it('lets a call provoke a conflict, and retries it after a random pause', async () => {
  const pauses: number[] = []
  const clock = {
    now: Date.now,
    monotonic: () => 0,
    setTimer(delay: number, task: () => void) {
      pauses.push(delay)
      return systemClock.setTimer(delay, task)
    },
  }
  const racing = network.gateway('Org1', { clock }).contract('hot')
  await Promise.all(TEN.map(() => racing.submit('add', 'retried', { avoidConflicts: false, retryConflicts: 20 })))
  expect(new Set(pauses.filter((delay) => delay >= 10 && delay <= 20)).size).toBeGreaterThan(1)
  expect(String(await contract.submit('add', 'retried'))).toBe('11')
})

it('lets a network provoke conflicts, which a manual clock does not keep from being retried', async () => {
  await using plain = await createNetwork({ ...options, clock: manualClock(), limits: { heldProposals: 0 } })
  const racing = plain.gateway('Org1').contract('hot')
  expect(await outcomes(TEN.map(() => racing.submit('add', 'k')))).toContain('TRANSACTION_CONFLICT')
  await Promise.all([0, 1, 2].map(() => racing.submit('add', 'k', { retryConflicts: 5 })))
})

it('ends a lease on a manual clock, and accepts the transaction afterward', async () => {
  await using stopped = await createNetwork({ ...options, clock: manualClock(), limits: { holdLease: 10 } })
  const endorse = () => stopped.gateway('Org1').contract('hot').newProposal('add', 'k').endorse()
  const offline = await endorse()
  await endorse()
  expect((await (await offline.submit()).getStatus()).status).toBe('VALID')
})

it('moves the waiters of a peer that stops to the next one', async () => {
  await contract.newProposal('add', 'moved').endorse()
  const waiting = outcomes(TEN.map(() => contract.submit('add', 'moved')))
  await simulations(2 * TEN.length)
  await network.peer('peer0.org1').stop()
  expect(await waiting).toEqual(TEN.map(() => 'VALID'))
})
