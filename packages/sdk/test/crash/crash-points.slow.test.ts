// @module-tag extended

import type { Transaction } from '@heddle/client'
import { HeddleError, TxValidationCode } from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { CHANNEL, type Fault, MachineNetwork, ORDERER, PEERS, type Trap } from './crash-network.fixture.ts'

const BLOCKS = 3
/** An upper bound on the disk operations of a start and three blocks. The tests assert that they reach the last operation. */
const MAX_OPERATIONS = 100

let machines: MachineNetwork
let made = 0
/** The IDs of all transactions acknowledged during the test. */
let acknowledged: Set<string>

beforeEach(async () => {
  machines = await MachineNetwork.make('steps')
  await machines.start()
  acknowledged = new Set()
})
afterEach(() => machines.end())

const contract = () => machines.network.gateway('Org1').contract('asset')

interface Attempt {
  readonly transaction: Transaction
  readonly error: unknown
}

interface Outcome {
  readonly trap: Trap
  readonly startError: unknown
  readonly failed: readonly Attempt[]
}

/** Endorses first, so that endorsement needs no node that may be down, and then submits one block at a time. */
async function submit(): Promise<Attempt[]> {
  const attempts: Attempt[] = []
  for (let i = 0; i < BLOCKS; i++) {
    let transaction: Transaction | undefined
    try {
      transaction = await contract().newProposal('put', `key ${made++}`, 'value').endorse()
      const commit = await transaction.submit()
      acknowledged.add(commit.getTransactionId())
      // If the peer that serves the status is the faulty one, its channel halts and the status never arrives.
      if (!PEERS.some((peer) => machines.halted(peer) !== undefined)) await commit.getStatus()
    } catch (error) {
      if (transaction !== undefined) attempts.push({ transaction, error })
      // Endorsement needs every organization, including the one whose peer is down.
      else expect(error).toBeInstanceOf(HeddleError)
    }
  }
  return attempts
}

/** Starts a node with a pending fault, submits three blocks, and returns the outcome. */
async function run(node: string, fault: Fault, at: number): Promise<Outcome> {
  const machine = machines.machines.get(node)!
  await machines.switchOff(node)
  const trap = machine.arm(fault, at)
  let startError: unknown
  let failed: Attempt[] = []
  try {
    await machines.node(node).start()
    failed = await submit()
    if (trap.hit === undefined) await machines.level()
  } catch (error) {
    startError = error
  }
  machine.disarm()
  return { trap, startError, failed }
}

/**
 * Asserts after a restart that acknowledged transactions are present and valid, the others can be resubmitted, and the
 * peers agree.
 */
async function expectRecovered(node: string, failed: readonly Attempt[]): Promise<void> {
  await machines.switchOff(node)
  await machines.node(node).start()
  for (const { transaction } of failed) {
    const status = await (await transaction.submit()).getStatus()
    expect(status.status).toBe('VALID')
    acknowledged.add(status.transactionId)
  }
  for (const attempt of await submit()) throw attempt.error
  await machines.level()
  const hashes = machines.network.peers.map((peer) => peer.commitHash(CHANNEL))
  expect(hashes[0]).toBe(hashes[1])
  for (const peer of PEERS) {
    const transactions = await machines.transactions(peer)
    for (const txId of acknowledged) expect(transactions.get(txId)).toBe(TxValidationCode.VALID)
    // An infrastructure error marks no transaction invalid.
    for (const code of transactions.values()) expect(code).toBe(TxValidationCode.VALID)
  }
}

/**
 * Injects the fault at each operation in turn, until a run hits none or `enough` were hit. Returns the operations that
 * were hit.
 */
async function everyOperation(
  node: string,
  fault: Fault,
  check: (outcome: Outcome) => void,
  enough = Number.POSITIVE_INFINITY,
): Promise<string[]> {
  const hits: string[] = []
  for (let at = 0; at < MAX_OPERATIONS; at++) {
    const outcome = await run(node, fault, at)
    if (outcome.trap.hit !== undefined) check(outcome)
    await expectRecovered(node, outcome.failed)
    if (outcome.trap.hit === undefined || hits.push(outcome.trap.hit) === enough) {
      expect(acknowledged.size).toBeGreaterThanOrEqual(BLOCKS * hits.length)
      return hits
    }
  }
  throw new Error(`more than ${MAX_OPERATIONS} operations`)
}

/** Returns a check that the node failed to start, or its channel halted, with a typed error. */
function stopped(node: string): (outcome: Outcome) => void {
  return ({ trap, startError, failed }) => {
    if (startError !== undefined) {
      expect(startError, trap.hit).toBeInstanceOf(HeddleError)
      return
    }
    // The data is durable before its mark is written, and the next sync writes the mark again.
    // A private file that cannot be read counts as damaged, and is repaired.
    if (/\.durable$| (open|read) .*\.private$/.test(trap.hit!) && machines.halted(node) === undefined) {
      expect(failed, trap.hit).toEqual([])
      return
    }
    // The disk works again at once, so the node may have resumed.
    if (trap.fault === 'DISK_FULL') expect(machines.node(node).status().isDiskFull ?? trap.isRestarted, trap.hit).toBe(true)
    else if (!trap.isRestarted && machines.node(node).running)
      expect(machines.halted(node)?.code, trap.hit).toBe(node === ORDERER ? 'LEDGER_WRITE_FAILED' : 'PEER_CHANNEL_HALTED')
    for (const { error } of failed) expect(error, trap.hit).toBeInstanceOf(HeddleError)
  }
}

const count = (hits: readonly string[], operation: string): number => hits.filter((hit) => hit.includes(` ${operation} `)).length

for (const node of [ORDERER, PEERS[0]!]) {
  describe(`${node} loses power at each disk operation from startup to its third block`, () => {
    it('before the operation: nothing acknowledged is lost, and the peers agree', async () => {
      const hits = await everyOperation(node, 'crash', () => {})
      expect(count(hits, 'append')).toBeGreaterThanOrEqual(BLOCKS)
      expect(count(hits, 'datasync')).toBeGreaterThanOrEqual(BLOCKS)
    })

    it('right after a sync: nothing acknowledged is lost, and the peers agree', async () => {
      expect(count(await everyOperation(node, 'crash after', () => {}), 'datasync')).toBeGreaterThanOrEqual(BLOCKS)
    })
  })

  describe(`the disk of ${node} fails at each operation`, () => {
    for (const fault of ['DISK_FAILED', 'DISK_FULL'] as const) {
      it(`${fault}: startup fails or the channel halts with a typed error, and nothing is marked invalid`, async () => {
        const hits = await everyOperation(node, fault, stopped(node))
        expect(count(hits, 'append')).toBeGreaterThanOrEqual(BLOCKS)
      })
    }

    it('a failed read: startup fails with a typed error, and succeeds once the disk recovers', async () => {
      // The number of reads grows with the chain, because a node with in-memory state reads all of it.
      expect(await everyOperation(node, 'READ_FAILED', stopped(node), 8)).not.toHaveLength(0)
    })
  })
}

describe('power fails while the network is idle', () => {
  for (const ignoreSync of [false, true]) {
    it(ignoreSync ? 'loses blocks if the disk ignores sync, so these tests can detect loss' : 'keeps the chain', async () => {
      await machines.end()
      machines = await MachineNetwork.make('idle', { ignoreSync })
      await machines.start()
      expect(await submit()).toHaveLength(0)
      await machines.level()
      const height = machines.network.peer(PEERS[0]!).height(CHANNEL)
      await machines.switchOff(ORDERER)
      machines.machines.get(ORDERER)!.disk.crash()
      const started = machines.node(ORDERER).start()
      // A store that finds fewer blocks than it acknowledged may also fail to open.
      const left = await started.then(
        () => machines.node(ORDERER).height(CHANNEL),
        (error: HeddleError) => error.code,
      )
      if (ignoreSync) expect(left).not.toBe(height)
      else expect(left).toBe(height)
    })
  }
})
