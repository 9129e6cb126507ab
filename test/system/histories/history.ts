// Runs one random history of a network through its public API and checks it against the model.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { seededRandom } from '@heddle/api/utilities'
import { type Transaction } from '@heddle/client'
import { HeddleError, inMemoryCheckpointer, validationCodeName } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { type Attempt, type ChainReport, checkChain, difference, differingKeys, type SeenBlock } from './check-chain.ts'
import { checkPrivateData } from './check-private-data.ts'
import { type ChannelModel, matches } from './model.ts'
import { Operators } from './operators.ts'
import { EventReader } from './reader.ts'
import { NOT_DEPLOYED_YET, type Step } from './script.ts'
import { CHANNELS, ORGANIZATIONS, type PeerKind, RULES, type StateServers, TestNetwork } from './test-network.ts'
import { CHAINCODES, COLORS, KEYS, TYPES, Workload } from './workload.ts'

export interface HistoryOptions {
  readonly seed: number
  /** The number of transactions and queries between two examinations. */
  readonly size: number
  readonly rounds: number
  /** Whether nodes fail two at a time, while chaincode is upgraded and peers are added. */
  readonly isHard?: boolean
  /** With servers, the network has a data folder and faults, and the other peers use LevelDB. */
  readonly servers?: StateServers
}

export interface HistoryReport {
  readonly seed: number
  readonly plan: string
  readonly complaints: readonly string[]
  readonly attempts: number
  readonly blocks: number
  readonly events: number
  readonly codes: Readonly<Record<string, number>>
  /** The counts of failed client calls, by error code. */
  readonly refused: Readonly<Record<string, number>>
  /** The counts of injected faults and operator actions. */
  readonly faults: Readonly<Record<string, number>>
}

const CLIENTS = 10
/** These only detect hangs, and are long because machines can be busy. */
const TIMEOUTS = { evaluate: 60_000, endorse: 60_000, submit: 60_000, commitStatus: 60_000 }

export async function runHistory(options: HistoryOptions): Promise<HistoryReport> {
  const history = new History(options)
  try {
    return await history.run()
  } finally {
    await history.end()
  }
}

class History {
  private readonly options: HistoryOptions
  private readonly workload: Workload
  private readonly world: TestNetwork
  private readonly folder: string | undefined
  private readonly hasFaults: boolean
  private readonly operators: Operators
  private readonly complaints: string[] = []
  private readonly refused: Record<string, number> = {}
  private failures = 0
  /** The validation code counts of both channels at the last examination. */
  private codes: Record<string, number> = {}
  private attempts: Attempt[] = []
  /** Transactions that are endorsed but not yet submitted. */
  private deferred: { readonly attempt: Attempt; readonly bytes: Uint8Array }[] = []
  private count = 0
  private readers: EventReader[] = []
  /** Whether the network is being stopped while clients are active. */
  private isStopping = false

  constructor(options: HistoryOptions) {
    this.options = options
    const random = seededRandom(`history ${options.seed}`)
    this.workload = new Workload(random, [...RULES.policies.keys()])
    const workload = this.workload
    const { servers } = options
    this.folder = workload.chance(0.5) || servers ? mkdtempSync(join(tmpdir(), 'heddle-history-')) : undefined
    this.hasFaults = workload.chance(0.7) || servers !== undefined
    const kind = (): PeerKind => ({
      stateDb: this.folder !== undefined && workload.chance(0.6) ? 'level' : 'memory',
      runtime: workload.chance(0.3) ? 'worker' : 'inline',
    })
    const names = [0, 1].flatMap((i) => ORGANIZATIONS.map((name) => `peer${i}.${name.toLowerCase()}`))
    const peers = Object.fromEntries(names.map((name) => [name, kind()]))
    const batch = () => ({ maxMessageCount: workload.pick([1, 3, 10, 500]) })
    const batches = { main: batch(), side: batch() }
    const slow = workload.chance(0.3) ? workload.pick([...names, 'orderer0.orderer']) : undefined
    this.world = new TestNetwork({ folder: this.folder, peers, batches, orderers: workload.chance(0.3) ? 3 : 1, slow, servers })
    this.operators = new Operators(this.world, workload, this.hasFaults, options.isHard === true)
  }

  async run(): Promise<HistoryReport> {
    const { seed, rounds } = this.options
    const world = this.world
    await world.start()
    this.readers = CHAINCODES.map((name) => new EventReader(name, inMemoryCheckpointer(), () => 1 + this.workload.below(12)))
    let verdicts = new Map<string, ChainReport>()
    for (let round = 0; round < rounds && this.complaints.length === 0; round++) {
      await this.startReaders()
      await this.work()
      this.operators.hasOutage = false
      await world.settle()
      verdicts = await this.examine()
      if (round < rounds - 1 && this.complaints.length === 0) await this.between()
    }
    await Promise.all(this.readers.map((reader) => reader.stop()))
    if (this.complaints.length === 0) await this.joinLate()
    if (this.folder !== undefined && this.complaints.length === 0) await this.verify()
    const { folder, peers, batches, orderers, slow } = world.plan
    const isSlow = folder !== undefined && slow !== undefined
    return {
      seed,
      plan: `${folder === undefined ? 'in memory' : 'in a folder'}, ${orderers === 1 ? '' : 'Raft, '}${batches.main.maxMessageCount} or ${batches.side.maxMessageCount} per block, ${Object.values(
        peers,
      )
        .map(({ stateDb, runtime }) => `${stateDb}+${runtime}`)
        .join(' ')}${isSlow ? `, a slow disk at ${slow}` : ''}${this.hasFaults ? ', faults' : ''}`,
      complaints: this.complaints,
      attempts: this.count,
      blocks: [...verdicts.values()].reduce((sum, { states }) => sum + states.length, 0),
      events: this.readers.reduce((sum, { seen }) => sum + seen.length, 0),
      codes: this.codes,
      refused: this.refused,
      faults: this.operators.done,
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.readers.map((reader) => reader.stop()))
    await this.world.network?.stop().catch(() => {})
    if (this.folder !== undefined) rmSync(this.folder, { recursive: true, force: true })
  }

  private async startReaders(): Promise<void> {
    await Promise.all(this.readers.map((reader) => reader.stop()))
    for (const reader of this.readers) reader.start(this.world.network.gateway(this.workload.pick(ORGANIZATIONS)), 'main')
  }

  /** Runs the clients concurrently with operator actions and faults. */
  private async work(): Promise<void> {
    const last = this.count + this.options.size
    let isOver = false
    const clients = Array.from({ length: CLIENTS }, async () => {
      while (this.count < last) {
        this.count++
        const kind = this.workload.random.float()
        const failures = this.failures
        await (kind < 0.2 ? this.evaluate() : kind < 0.25 ? this.submitDeferred() : this.send())
        // Back off, or all calls would fail before a node that is down returns.
        if (this.failures > failures) await pause(this.workload.below(80))
      }
    })
    const actions = this.operators.work(
      () => isOver,
      (error) => this.recordFailure(error, []),
    )
    await Promise.all(clients)
    isOver = true
    await actions
  }

  private gateway() {
    const organization = this.workload.pick(ORGANIZATIONS)
    const channel = this.workload.chance(0.8) ? 'main' : 'side'
    const chaincode = this.workload.pick(CHAINCODES)
    const gateway = this.world.network.gateway(organization, { timeouts: TIMEOUTS })
    return { client: organization, channel, chaincode, contract: gateway.channel(channel).contract(chaincode) }
  }

  private async evaluate(): Promise<void> {
    const { client, channel, chaincode, contract } = this.gateway()
    const steps = this.workload.query()
    const from = this.world.heights(channel).min
    try {
      const seen = JSON.parse(Buffer.from(await contract.evaluate('run', JSON.stringify(steps))).toString()) as unknown[]
      const to = this.world.heights(channel).max + 1
      this.attempts.push({
        txId: '',
        client,
        channel,
        chaincode,
        steps,
        endorsers: [],
        seen,
        from,
        to,
        ordered: false,
        status: undefined,
      })
    } catch (error) {
      this.recordFailure(error, steps)
    }
  }

  private async send(): Promise<void> {
    const { client, channel, chaincode, contract } = this.gateway()
    const workload = this.workload
    const steps = workload.transaction(channel === 'main' ? ['side'] : [])
    const endorsingOrganizations = ORGANIZATIONS.map((name) => `${name}MSP`).filter(() => workload.chance(0.5))
    const chosen = workload.chance(0.2) && endorsingOrganizations.length > 0 ? { endorsingOrganizations } : {}
    // Validation needs conflicts to be tested.
    const avoidConflicts = workload.chance(0.3)
    const from = this.world.heights(channel).min
    try {
      const transaction = await contract.newProposal('run', JSON.stringify(steps), { ...chosen, avoidConflicts }).endorse()
      const to = this.world.heights(channel).max + 1
      const seen = JSON.parse(Buffer.from(transaction.getResult()).toString()) as unknown[]
      const endorsers = transaction.getEndorsers()
      const txId = transaction.getTransactionId()
      const attempt: Attempt = {
        txId,
        client,
        channel,
        chaincode,
        steps,
        endorsers,
        seen,
        from,
        to,
        ordered: false,
        status: undefined,
      }
      this.attempts.push(attempt)
      if (workload.chance(0.1)) this.deferred.push({ attempt, bytes: transaction.getBytes() })
      else await this.submit(attempt, transaction)
    } catch (error) {
      this.recordFailure(error, steps)
    }
  }

  /** Submits a transaction that was endorsed earlier. */
  private async submitDeferred(): Promise<void> {
    const [found] = this.deferred.splice(this.workload.below(this.deferred.length), 1)
    if (found === undefined) return
    const { attempt, bytes } = found
    try {
      await this.submit(attempt, this.world.network.gateway(attempt.client, { timeouts: TIMEOUTS }).newTransaction(bytes))
    } catch (error) {
      this.recordFailure(error, attempt.steps)
    }
  }

  private async submit(attempt: Attempt, transaction: Transaction): Promise<void> {
    const workload = this.workload
    if (workload.chance(0.3)) await pause(workload.below(30))
    const submit = async (): Promise<void> => {
      const commit = await transaction.submit()
      attempt.ordered = true
      const { blockNumber: block, code } = await commit.getStatus()
      if (attempt.status !== undefined && (attempt.status.block !== block || attempt.status.code !== code))
        this.complaints.push(`${attempt.txId} was ${JSON.stringify(attempt.status)}, then code ${code} in block ${block}`)
      attempt.status = { block, code }
    }
    const outcomes = await Promise.allSettled([submit(), workload.chance(0.06) ? submit() : undefined])
    const failed = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failed !== undefined) this.recordFailure(failed.reason, attempt.steps)
    // Sometimes resend the same bytes: rarely after a known outcome, often after an unknown one.
    if (workload.chance(failed === undefined ? 0.04 : 0.7)) await submit()
  }

  private recordFailure(error: unknown, steps: readonly Step[]): void {
    const code = error instanceof HeddleError ? error.code : 'UNTYPED'
    this.failures++
    this.refused[code] = (this.refused[code] ?? 0) + 1
    // An outage must never be blamed on the input.
    const isUnready = this.world.isChanging && NOT_DEPLOYED_YET.test((error as Error).message)
    const mayFail = isUnready || (this.isStopping && code === 'GATEWAY_CLOSED')
    const hasExpectedDuty = error instanceof HeddleError && (!error.duty.startsWith('fix-') || mayFail)
    if (!this.operators.hasOutage || !hasExpectedDuty)
      this.complaints.push(`a client call failed: ${(error as Error)?.stack ?? error}\n    ${JSON.stringify(steps)}`)
  }

  /** Between two rounds, restarts the whole network or reverts it to a snapshot. */
  private async between(): Promise<void> {
    const world = this.world
    const workload = this.workload
    const { network } = world
    if (this.folder !== undefined) {
      this.operators.note('restart')
      await Promise.all(this.readers.map((reader) => reader.stop()))
      if (this.hasFaults && workload.chance(0.5)) await this.cutPower()
      else await network.stop()
      const copies = join(this.folder, 'copies')
      for (const { name } of network.peers) {
        const kind = workload.below(3)
        if (kind === 0) world.replaceStates(name, undefined)
        if (kind === 1) world.replaceStates(name, copies)
        world.copyStates(name, copies)
      }
      await world.start()
      await world.settle()
      // Transactions that were sent up to the shutdown have events too.
      await this.startReaders()
      await this.examine()
      return
    }
    if (workload.chance(0.5)) return
    this.operators.note('revert')
    const snapshot = network.snapshot()
    const attempts = this.attempts
    const kept = [...this.deferred]
    const before = await this.hashes()
    this.attempts = [...attempts]
    await this.work()
    this.operators.hasOutage = false
    await world.settle()
    await Promise.all(this.readers.map((reader) => reader.stop()))
    await network.revert(snapshot)
    world.forget()
    await world.settle()
    const after = await this.hashes()
    if (after !== before) this.complaints.push(`after the revert the peers have ${after}, before ${before}`)
    this.attempts = attempts
    for (const { attempt } of kept) Object.assign(attempt, { ordered: false, status: undefined })
    // Later transactions may have been endorsed on a state that was reverted.
    this.deferred = kept
    this.readers = CHAINCODES.map((name) => new EventReader(name, inMemoryCheckpointer(), () => 1 + workload.below(12)))
    await this.startReaders()
    await this.examine()
  }

  /** Cuts the power of every machine, each during a different operation. */
  private async cutPower(): Promise<void> {
    const { network, machines } = this.world
    this.operators.note('power cut')
    this.operators.hasOutage = true
    const clients = Array.from({ length: 4 * CLIENTS }, () => this.send())
    await pause(this.workload.below(60))
    for (const machine of machines.values()) machine.failAfter(this.workload.below(40))
    await pause(this.workload.below(100))
    for (const machine of machines.values()) machine.failAfter(0)
    this.isStopping = true
    await network.stop().catch(() => {})
    await Promise.all(clients)
    this.isStopping = false
    this.operators.hasOutage = false
  }

  private async hashes(): Promise<string> {
    const { peers } = this.world.network
    const hashes = peers.flatMap((peer) => CHANNELS.map(async (name) => [peer.commitHash(name), await peer.contentHash(name)]))
    return JSON.stringify(await Promise.all(hashes))
  }

  /** Repeats the examination if the chain has grown, because a transaction with an unknown outcome may still be ordered. */
  private async examine(): Promise<Map<string, ChainReport>> {
    const height = (): string => JSON.stringify(CHANNELS.map((channel) => this.world.heights(channel)))
    for (;;) {
      const [before, complaints] = [height(), this.complaints.length]
      const verdicts = await this.examineOnce()
      await this.world.settle()
      if (before === height()) return verdicts
      this.complaints.length = complaints
    }
  }

  private async examineOnce(): Promise<Map<string, ChainReport>> {
    const verdicts = new Map<string, ChainReport>()
    this.codes = {}
    // Check the side channel first, because transactions on the main channel read it.
    for (const channel of ['side', 'main']) {
      const chain = await this.chain(channel)
      const attempts = this.attempts.filter((attempt) => attempt.channel === channel)
      const verdict = checkChain(chain, attempts, RULES, (name) => verdicts.get(name)?.states ?? [])
      verdicts.set(channel, verdict)
      for (const [code, count] of verdict.codes) {
        const name = validationCodeName(code)
        this.codes[name] = (this.codes[name] ?? 0) + count
      }
      this.complaints.push(...verdict.complaints.map((complaint) => `${channel}: ${complaint}`))
      if (this.complaints.length > 0) return verdicts
      await this.compareStates(channel, verdict.model)
      this.complaints.push(...(await checkPrivateData(this.world.network, channel, verdict.model)))
    }
    for (const reader of this.readers) await this.compareEvents(reader, verdicts.get('main')!)
    return verdicts
  }

  /** Returns a channel's chain, after checking that it is equal on all peers. */
  private async chain(channel: string): Promise<SeenBlock[]> {
    const chains = await Promise.all(
      this.world.network.peers.map(async (peer) => {
        const blocks: { readonly block: SeenBlock; readonly hashes: string }[] = []
        for await (const block of peer.blocks(channel)) {
          const transactions = block.data.map((_, i) => ({ txId: block.envelope(i).txId, code: block.metadata[2]?.[i] ?? -1 }))
          const hashes = [block.hash(), block.metadata[4] ?? []].map((hash) => Buffer.from(hash).toString('hex')).join()
          blocks.push({ block: { number: block.number, transactions }, hashes })
        }
        return { name: peer.name, blocks }
      }),
    )
    const [first, ...others] = chains
    for (const { name, blocks } of others) {
      const at = first!.blocks.findIndex((each, i) => JSON.stringify(each) !== JSON.stringify(blocks[i]))
      if (at >= 0 || blocks.length !== first!.blocks.length)
        this.complaints.push(
          `${channel}: ${first!.name} has ${first!.blocks.length} blocks, ${name} ${blocks.length}; they differ at ${at}\n    ${JSON.stringify(first!.blocks[at])}\n    ${JSON.stringify(blocks[at])}`,
        )
    }
    return first!.blocks.map(({ block }) => block)
  }

  private async compareStates(channel: string, model: ChannelModel): Promise<void> {
    const expected = model.contentHash()
    const steps: Step[] = [
      ['range', '', '', 100_000],
      ['many', KEYS],
      ...TYPES.map((type): Step => ['composites', type, []]),
      ...KEYS.flatMap((key): Step[] => [
        ['history', key],
        ['policy', key],
      ]),
      ...COLORS.map((color): Step => ['find', color]),
      ['pages', '', '', 17],
      ['find pages', 'red', 6],
    ]
    for (const peer of this.world.network.peers) {
      for (const chaincode of CHAINCODES) {
        // Evaluation uses a peer of the gateway's own organization.
        const contract = this.world.network
          .gateway(peer.organization, { timeouts: TIMEOUTS })
          .channel(channel)
          .contract(chaincode)
        const seen = JSON.parse(Buffer.from(await contract.evaluate('run', JSON.stringify(steps))).toString()) as unknown[]
        const { seen: right } = model.run(chaincode, steps, 'exact', () => [])
        if (matches(right, seen)) continue
        const entries = [right[0], seen[0]] as (readonly [string, string])[][]
        const keys = JSON.stringify(differingKeys(entries[0]!, entries[1]!))
        this.complaints.push(
          `${channel}: ${chaincode} on ${peer.name} differs from the model in ${keys}: ${difference(right, seen)}`,
        )
      }
      const hash = await peer.contentHash(channel)
      if (hash !== expected)
        this.complaints.push(`${channel}: the content hash of ${peer.name} is ${hash}, but the model's is ${expected}`)
    }
  }

  private async compareEvents(reader: EventReader, verdict: ChainReport): Promise<void> {
    const expected = verdict.events.get(reader.chaincode) ?? []
    for (let waited = 0; waited < 3000 && reader.seen.length < expected.length; waited++) await pause(10)
    if (JSON.stringify(reader.seen) === JSON.stringify(expected)) return
    const at = reader.seen.findIndex((each, i) => JSON.stringify(each) !== JSON.stringify(expected[i]))
    this.complaints.push(
      `a reader of ${reader.chaincode} saw ${reader.seen.length} events, there are ${expected.length}; at ${at} it saw ${JSON.stringify(reader.seen[at])}, not ${JSON.stringify(expected[at])}`,
    )
  }

  /** Checks that an organization that joins last derives the same state from the chain. */
  private async joinLate(): Promise<void> {
    const { network } = this.world
    const channel = network.channel('main')
    await channel.addOrganization('Late')
    await channel.synchronize()
    const hashes = await Promise.all(
      network.peers.map(async (peer) => `${peer.commitHash('main')} ${await peer.contentHash('main')}`),
    )
    if (new Set(hashes).size !== 1) this.complaints.push(`a peer that joined late has a different state: ${hashes.join(', ')}`)
  }

  /** Revalidates the ledgers in the folder. */
  private async verify(): Promise<void> {
    const { network } = this.world
    const paths = CHANNELS.map((channel) => network.peers[0]!.ledgerPath(channel)!)
    await network.stop()
    for (const path of paths) {
      const report = await verifyFolder(path)
      if (!report.verified) this.complaints.push(`${path} does not verify: ${JSON.stringify(report.firstDifference)}`)
    }
  }
}
