// A seeded search for damage that gives a wrong answer or does not heal. Each round damages files of one or two nodes under load, asks the
// peers meanwhile, and waits until the network is sound. The only help that it gives is to put back a file that cannot be derived.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { verifyFolder } from '@heddle/sdk/admin'
import type { OrderingStatus } from '../../src/features/status/node-status.ts'
import { badSectorEnvironment, Dice, damage, filesOf, type Harm, type NodeFile, putBack } from './campaign-damage.ts'
import { Model, type Observation, type Question, type Write } from './campaign-model.ts'
import { NodeProcess, Refusal } from './campaign-process.ts'

const PEERS = ['peer0.org1', 'peer0.org2'] as const
const ORDERINGS = [
  { ordering: 'solo', orderers: 1 },
  { ordering: 'raft', orderers: 3 },
  { ordering: 'bft', orderers: 4 },
]
const MOMENTS = ['running', 'running with cold caches', 'stopped', 'killed', 'stopped in a pass', 'running in a pass'] as const
const KEYS = Array.from({ length: 6 }, (_, i) => i)
const OWNERS = ['Ann', 'Bob']
const FIRST_WRITES = 30
const WRITES_PER_ROUND = 10
/** How many transactions, and how many blocks, a peer is asked for at a time. */
const SAMPLES = 25
/** Every tenth seed has a block file that exceeds what a node with little memory can hold at once. */
const LARGE = { mebibytes: 80, memory: '1GiB' }
const PAUSE_MS = 50
/** A write may wait for a minute for a transaction that an orderer has lost. The search goes on, and the model allows for a late commit. */
const WRITE_TIMEOUT_MS = 3000
/** This only catches a network that never heals. */
const HEAL_TIMEOUT_MS = Number(process.env.HEDDLE_TEST_HEAL_MS ?? 180_000)
/** The stores with the only copies of a private value. */
const PRIVATE_STORES = /private|transient/
const CONSENSUS_STORES = /^(raft|bft|recovery)$/

/** A state that waiting may end. */
class NotYet extends Error {}

export class Campaign {
  /** How often each thing has happened. */
  readonly counts: Record<string, number> = {}
  private readonly transcript: string[] = []
  private readonly model = new Model()
  private readonly observations: Observation[] = []
  private readonly nodes: NodeProcess
  private readonly orderers: readonly string[]
  private readonly seed: number
  private readonly isLarge: boolean
  private readonly folder: string
  /** The damage of this round, and the part of it that an operator has yet to undo. */
  private harms: Harm[] = []
  private readonly awaited = new Set<Harm>()

  constructor(seed: number, folder: string) {
    this.seed = seed
    this.folder = folder
    this.isLarge = seed % 10 === 9
    const dice = new Dice(`${seed}`)
    const segmentBytes = this.isLarge ? LARGE.mebibytes << 20 : 32 << 10
    const options = {
      ...ORDERINGS[seed % ORDERINGS.length]!,
      blockStore: { use: 'files', options: { segmentBytes, compress: dice.below(2) === 0 } },
      // An interrupted pass goes on at full speed.
      limits: { scrubPercent: 100 },
    }
    this.orderers = Array.from({ length: options.orderers }, (_, i) => `orderer${i}.orderer`)
    this.record(JSON.stringify(options))
    const environment = badSectorEnvironment(folder)
    if (environment === undefined) this.note('bad sectors are garbage instead of EIO, which needs Linux and cc')
    const env = {
      NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE ?? join(folder, 'compiled'),
      ...(this.isLarge && { HEDDLE_MEMORY_LIMIT: LARGE.memory }),
      ...environment,
    }
    this.nodes = new NodeProcess([folder, JSON.stringify(options)], env, (event) => this.note(event))
  }

  /** @throws an error that lists everything drawn */
  async run(rounds: number): Promise<void> {
    try {
      const dice = new Dice(`${this.seed} load`)
      if (this.isLarge) await this.nodes.call('addBallast', LARGE.mebibytes)
      for (let i = 0; i < FIRST_WRITES; i++) await this.write(dice)
      // This gives LevelDB tables.
      for (const node of [...PEERS, ...this.orderers]) await this.restart(node)
      await this.settle([])
      for (let round = 0; round < rounds; round++) await this.round(round)
      for (const node of [...PEERS, ...this.orderers]) assert.deepEqual(await this.scrub(node), [], `${node} finds damage`)
      await this.nodes.call('close')
      for (const node of PEERS) {
        const report = await verifyFolder(join(this.folder, 'nodes', node, 'ledgers/main'))
        assert.ok(report.verified, `the folder of ${node} does not verify: ${JSON.stringify(report)}`)
      }
    } catch (cause) {
      throw new Error(`${(cause as Error).message}\nHEDDLE_SEED=${this.seed}\n${this.transcript.join('\n')}`, { cause })
    } finally {
      await this.stop()
    }
  }

  stop(): Promise<void> {
    return this.nodes.end()
  }

  private async round(round: number): Promise<void> {
    const { nodes, model } = this
    // Timing decides how many draws the load takes, so each has dice of its own.
    const [dice, writes, questions] = ['damage', 'writes', 'questions'].map((use) => new Dice(`${this.seed} ${use} ${round}`))
    const all = [...PEERS, ...this.orderers]
    // A sole orderer would otherwise have the only copy of old blocks.
    const prunable = PEERS.slice(this.orderers.length === 1 ? 1 : 0)
    const [pruned, isPruned] = [dice!.pick(prunable), dice!.below(3) === 0]
    const weightOf = (node: string) => (node.startsWith('peer') ? this.orderers.length : 1)
    const victims = [...new Set([dice!.pick(all, weightOf), dice!.pick(all, weightOf)])]
    const [moment, killAfter] = [dice!.pick(MOMENTS), dice!.below(4) === 0 ? dice!.below(1000) : undefined]
    this.record(`round ${round} at height ${model.chain.length}: ${victims.join(' and ')}, ${moment}`)
    this.count(moment)
    if (isPruned) {
      model.pruned.set(pruned, await nodes.call('prune', pruned))
      this.count('prunings')
      this.record(`  ${pruned} is pruned to block ${model.pruned.get(pruned)}`)
    }

    for (let i = 0; i < WRITES_PER_ROUND / 2; i++) await this.write(writes!)
    for (const node of victims) {
      if (moment === 'stopped in a pass' && node.startsWith('peer')) await nodes.call('interruptScrub', node)
      else if (moment !== 'running' && moment !== 'running in a pass' && moment !== 'killed') await nodes.call('stop', node)
      if (moment === 'running with cold caches') await nodes.call('start', node)
    }
    const frozen = join(this.folder, 'frozen')
    const passing = moment === 'running in a pass' ? victims.find((node) => node.startsWith('peer')) : undefined
    const freezing = passing && this.tolerate(nodes.call('freezeInScrub', passing, frozen))
    if (freezing) await this.eventually(async () => existsSync(frozen) || Promise.reject(new NotYet(`${passing} does not start`)))
    const inFlight = this.tolerate(this.write(writes!))
    if (moment === 'killed') await inFlight.then(() => nodes.kill())
    this.harms = []
    for (const node of victims) for (let left = 1 + dice!.below(5); left > 0; left--) await this.harm(dice!, node, victims)
    await rm(frozen, { force: true })
    await freezing

    if (killAfter !== undefined) this.record(`  the process is killed ${killAfter} ms later`)
    const killing = killAfter === undefined ? undefined : sleep(killAfter).then(() => nodes.kill())
    for (const node of victims) await this.eventually(() => nodes.call('start', node))
    // The questions come first, because a scrub or a write may end the damage before a read meets it.
    await this.askAll(questions!)
    for (const node of victims) await this.tolerate(this.checkBackup(node))
    const writing = async () => {
      for (let i = 0; i < WRITES_PER_ROUND / 2; i++) await this.tolerate(this.write(writes!))
    }
    await Promise.all([inFlight, writing(), this.askAll(questions!), killing])
    await Promise.all(victims.map((node) => this.scrub(node)))
    // Some files are read only at a start, and their damage must not add to that of the next round.
    if ([...this.awaited].some(({ store }) => store === 'keys')) await this.reopen()
    else for (const node of victims) await this.restart(node)
    await this.askAll(questions!)
    for (const node of new Set([...this.awaited].map(({ node }) => node))) await this.scrub(node)
    for (const harm of this.awaited) if (harm.isConstant) this.putBack(harm, 'is not missed')
    this.awaited.clear()
    await this.settle(victims)
  }

  private async harm(dice: Dice, node: string, victims: readonly string[]): Promise<void> {
    const files = filesOf(this.folder, node)
    const blockFiles = files.filter(({ path }) => /^blocks-\d+$/.test(basename(path)))
    const hasNoThirdCopy =
      this.orderers.length === 1 && this.model.pruned.size > 0 && victims.length === 2 && !victims.includes(PEERS[1])
    const leavesGoodCopy = (file: NodeFile): boolean => {
      if (PRIVATE_STORES.test(file.store))
        return !this.harms.some((harm) => harm.node !== node && PRIVATE_STORES.test(harm.store))
      // An orderer without its votes or the end of its chain counts as restored, and two of them are a lost majority.
      if (this.orderers.includes(victims[0]!) && this.orderers.includes(node) && node !== victims[0])
        return !CONSENSUS_STORES.test(file.store) && file !== blockFiles.at(-1) && !basename(file.path).startsWith('.origin')
      if (!hasNoThirdCopy || !blockFiles.includes(file)) return true
      const age = blockFiles.length - 1 - blockFiles.indexOf(file)
      // After a deletion, an older file would be the last one.
      const isFirstHarm = !this.harms.some((harm) => harm.node === node && harm.store === 'blocks')
      return node === victims[0] ? age === 0 && isFirstHarm : age > blockFiles.length / 2
    }
    const isIntact = ({ path }: NodeFile) => !this.harms.some((harm) => harm.path === path)
    const harm = await damage(dice, files.filter(isIntact).filter(leavesGoodCopy))
    if (harm === undefined) return
    this.harms.push(harm)
    if (harm.askedForBy !== undefined) this.awaited.add(harm)
    this.record(`  ${harm.description}`)
    this.count(harm.kind)
    this.count(`in ${harm.store}`)
  }

  /** Waits until all nodes have one chain, and checks every answer so far. From then on, an error is no answer. */
  private async settle(victims: readonly string[]): Promise<void> {
    const { nodes, model } = this
    const dice = new Dice(`${this.seed} settle ${model.chain.length}`)
    await this.eventually(async () => {
      await this.write(dice)
      // A BFT consenter that has lost its votes needs further blocks.
      for (const node of this.orderers) {
        const status = (await this.channelOf(node)) as OrderingStatus | undefined
        if (status === undefined || status.recovery || status.notReadyReason || status.consensus?.hasLostState)
          throw new NotYet(`${node} does not vote`)
      }
    })
    await this.eventually(async () => {
      const [first, second] = await Promise.all(PEERS.map((peer) => nodes.call('blocks', peer, model.chain.length)))
      if (first!.length !== second!.length) throw new NotYet('the peers have different heights')
      assert.deepEqual(first, second, 'the peers have different blocks')
      model.chain.push(...first!)
    })
    for (const node of this.orderers)
      await this.eventually(async () => {
        if (((await this.channelOf(node))?.height ?? 0) < model.chain.length) throw new NotYet(`${node} is behind`)
      })
    // The first pass may list what was found since the one before.
    for (const node of victims)
      if ((await this.scrub(node)).length > 0) assert.deepEqual(await this.scrub(node), [], `${node} still finds damage`)
    for (const node of victims) await this.eventually(() => nodes.call('backUp', node))
    for (const peer of PEERS) {
      await this.eventually(async () => {
        // An organization's approvals have no other copy. Values of blocks that the other peer has pruned may have none either.
        const lastPruned = model.pruned.get(PEERS.find((other) => other !== peer)!) ?? -1
        const missing = (await nodes.call('missing', peer)).find(({ collection }) => collection === 'shared')
        if (missing?.blocks.some((block) => block > lastPruned)) throw new NotYet(`${peer} lacks ${JSON.stringify(missing)}`)
      })
      for (const question of this.questions(dice))
        if (question[0] !== 'block' || question[1] > (model.pruned.get(peer) ?? -1))
          this.observations.push(await this.eventually(() => nodes.call('ask', peer, question)))
    }
    // A write that the search has given up on may have committed since.
    model.chain.push(...(await nodes.call('blocks', PEERS[0], model.chain.length)))
    this.count('answers', this.observations.length)
    for (const observation of this.observations.splice(0)) model.check(observation)
  }

  /** A damaged node's backup may fail, but must not leave out a file of private values. */
  private async checkBackup(node: string): Promise<void> {
    const harms = this.harms.filter((harm) => harm.node === node)
    // Only the register tells a backup which files there should be.
    const names = harms.some(({ store }) => store === 'private-register') ? [] : harms.map(({ path }) => basename(path))
    const archive = await readFile(await this.nodes.call('backUp', node))
    const lacking = names.filter((name) => name.endsWith('.private') && !archive.includes(`private/${name}`))
    assert.deepEqual(lacking, [], `the backup of ${node} is not whole`)
  }

  /** Resolves when the write is acknowledged. */
  private async write(dice: Dice): Promise<void> {
    const [key, token, organization] = [dice.pick(KEYS), `${dice.below(2 ** 48)}`, dice.pick(['Org1', 'Org2'])]
    const record: Write = ['put', `record ${key}`, JSON.stringify({ owner: dice.pick(OWNERS), token })]
    const secret: Write = ['hide', `secret ${key}`, token]
    const write = dice.pick<Write>([record, record, secret, secret, ['add', `counter ${key % 2}`, ''], ['remove', record[1], '']])
    const id = await this.nodes.call('propose', organization, write)
    this.model.proposed.set(id, write)
    const answer = await within(this.harms.length === 0 ? HEAL_TIMEOUT_MS : WRITE_TIMEOUT_MS, this.nodes.call('commit', id))
    if (answer === undefined) throw new NotYet('a write is not acknowledged')
    const height = Number.parseInt(answer, 10) + 1
    this.observations.push({ peer: `the gateway of ${organization}`, question: ['transaction', id], answer, height })
    this.count('writes')
  }

  private questions(dice: Dice): Question[] {
    const { chain, proposed } = this.model
    const keys = [...KEYS.map((key) => `record ${key}`), 'counter 0', 'counter 1', 'record 2 is not this']
    const all: Question[] = [
      ...keys.flatMap((key): Question[] => [
        ['get', key],
        ['history', key],
      ]),
      ...[...KEYS, KEYS.length].map((key): Question => ['reveal', `secret ${key}`]),
      ...OWNERS.map((owner): Question => ['owned', owner]),
      ['range', 'a', 'z'],
      ['range', `record ${dice.pick(KEYS)}`, 'record 5'],
      ['transaction', '0'.repeat(64)],
      ['block', chain.length],
      ...Array.from({ length: SAMPLES }, (): Question => ['transaction', dice.pick([...proposed.keys()])]),
      ...Array.from({ length: SAMPLES }, (): Question => ['block', dice.below(chain.length)]),
    ]
    // The first read that meets damage may stop the peer, so each gets its chance to be the first.
    return all
      .map((question) => [dice.below(2 ** 32), question] as const)
      .sort(([a], [b]) => a - b)
      .map(([, question]) => question)
  }

  private async askAll(dice: Dice): Promise<void> {
    const questions = this.questions(dice)
    const askEach = async (peer: string): Promise<void> => {
      for (const question of questions) {
        const observation = await this.tolerate(within(HEAL_TIMEOUT_MS, this.nodes.call('ask', peer, question)))
        if (observation !== undefined) this.observations.push(observation)
        // Each further question would wait for another start that fails.
        else if (!(await this.tolerate(this.nodes.call('status', peer)))) return
      }
    }
    await Promise.all(PEERS.map(askEach))
  }

  /** Waits for a complete pass, and returns its findings. */
  private scrub(node: string): Promise<readonly string[]> {
    return this.eventually(async () => {
      const { running, starting } = await this.nodes.call('status', node)
      if (starting !== undefined) throw new NotYet(`${node} is ${starting}`)
      // A node that has restarted itself stays down if its start asks for a file.
      if (!running && this.harms.some((harm) => harm.node === node && harm.askedForBy !== undefined))
        await this.nodes.call('start', node)
      const { scrub, halted } = (await this.channelOf(node)) ?? {}
      if (halted !== undefined) throw new Refusal(halted.code ?? 'halted', `${node}: ${halted.message}`)
      // A request would discard the second state of an interrupted pass.
      if (scrub?.progress !== undefined) throw new NotYet(`the pass of ${node} does not end`)
      const { lastFound } = await this.nodes.call('scrub', node)
      for (const finding of [...(scrub?.lastFound ?? []), ...lastFound]) this.judge(node, finding)
      return lastFound
    })
  }

  private judge(node: string, finding: string): void {
    const line = `  ${node} finds: ${finding}`
    if (this.transcript.includes(line)) return
    this.record(line)
    this.count('findings')
    this.obey(finding)
    const isInnocent = this.harms.every((harm) => harm.node !== node || ['scrub', 'snapshots', 'base'].includes(harm.store))
    assert.ok(
      !isInnocent || !/^the (state|history|index) is damaged/.test(finding),
      `${node} accuses an intact store: ${finding}`,
    )
  }

  private async channelOf(node: string) {
    return (await this.nodes.call('status', node)).channels[0]
  }

  private async restart(node: string): Promise<void> {
    // A damaged store may fail to close.
    await this.tolerate(this.nodes.call('stop', node))
    await this.eventually(() => this.nodes.call('start', node))
  }

  private async reopen(): Promise<void> {
    await this.tolerate(this.nodes.call('close'))
    await this.nodes.kill()
    await this.eventually(() => this.nodes.call('status', PEERS[0]))
  }

  /** Acts as an operator who reads a message, and puts back the files that it names. */
  private obey(message: string): void {
    for (const harm of this.awaited)
      if (harm.askedForBy!.some((text) => message.includes(text))) this.putBack(harm, `is asked for: ${message}`)
  }

  private putBack(harm: Harm, reason: string): void {
    this.awaited.delete(harm)
    this.record(`  ${basename(harm.path)} of ${harm.node} ${reason}`)
    this.count('put back')
    putBack(harm)
  }

  /** Resolves with undefined if a call is refused. */
  private async tolerate<T>(call: Promise<T>): Promise<T | undefined> {
    try {
      return await call
    } catch (error) {
      this.refused(error)
      return undefined
    }
  }

  private refused(error: unknown): void {
    if (!(error instanceof Refusal || error instanceof NotYet)) throw error
    // Only a wrong read can have led to that.
    assert.ok(!error.message.includes('SCRUB_VERDICT_CHANGED'), error.message)
    this.obey(error.message)
  }

  private async eventually<T>(attempt: () => Promise<T>): Promise<T> {
    for (const since = performance.now(); ; await sleep(PAUSE_MS))
      try {
        return await within(HEAL_TIMEOUT_MS, attempt())
      } catch (error) {
        this.refused(error)
        if (performance.now() - since < HEAL_TIMEOUT_MS) continue
        for (const node of [...PEERS, ...this.orderers])
          this.record(JSON.stringify(await within(WRITE_TIMEOUT_MS, this.nodes.call('status', node)).catch(String)))
        throw new Error(`the network does not heal: ${(error as Error).message}`)
      }
  }

  private record(line: string): void {
    this.transcript.push(line)
    if (process.env.HEDDLE_TEST_LOG !== undefined) process.stdout.write(`${Math.round(performance.now())} ${line}\n`)
  }

  private note(event: string): void {
    this.record(`  ${event}`)
    this.count(event)
  }

  private count(what: string, by = 1): void {
    this.counts[what] = (this.counts[what] ?? 0) + by
  }
}

function within<T>(ms: number, call: Promise<T>): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  const timer = setTimeout(() => reject(new NotYet(`no answer within ${ms} ms`)), ms)
  void call.then(resolve, reject)
  return promise.finally(() => clearTimeout(timer))
}
