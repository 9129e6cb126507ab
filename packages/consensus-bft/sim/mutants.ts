import type { Focus, Mutant } from '@heddle/testkit/simulator'

const bft = 'packages/consensus-bft/src'
const kit = 'packages/consensus-kit/src/quorum'
const qbft = `${bft}/qbft.ts`
const signer = `${kit}/replica/message-signer.ts`
const replica = `${kit}/replica/replica.ts`
const host = 'packages/core/src/order'

/** Twins in partitions that change with each round. */
const twins = (nodes: number): Focus => ({ nodes, faults: ['twin', 'split'] })
/** Power fails right after a vote, while rounds keep changing. */
const crashes: Focus = { nodes: 4, faults: ['honest', 'split', 'power-failure-on-promise'] }
const attack = (behavior: string): Focus => ({ nodes: 4, faults: ['faulty', behavior] })

/** Each mutant removes one defense against faulty nodes from the BFT plugin, from its host or from core. */
export const mutants: readonly Mutant[] = [
  {
    name: 'bft: quorum of 2f+1 at five consenters',
    file: `${kit}/agreement/committee.ts`,
    find: 'Math.ceil((ids.length + this.maxFaults + 1) / 2)',
    replace: '2 * this.faults + 1',
    focus: { nodes: 5 },
    seed: 0,
  },
  {
    // The host refuses the blocks of the previous mutant at once. This one collects enough seals, so only twins expose it.
    name: 'bft: quorum of 2f+1 at five consenters, except for seals',
    file: `${kit}/agreement/span.ts`,
    find: 'this.store = new VoteStore(context,',
    replace: `this.store = new VoteStore(
      { ...context, committee: Object.assign(Object.create(context.committee), { quorum: 2 * context.committee.faults + 1 }) },`,
    also: {
      file: `${kit}/protocol/protocol-host.ts`,
      find: 'this.quorum = committee.quorum',
      replace: 'this.quorum = 2 * committee.faults + 1',
    },
    focus: twins(5),
    seed: 4,
  },
  {
    name: 'bft: seal sent with the commit vote',
    file: `${kit}/protocol/own-votes.ts`,
    find: '    this.sign(vote)\n',
    replace:
      "    this.sign(vote)\n    if (step === 'commit') this.context.output.votes.push({ message: { type: 'seal', height: vote.height, value, nonce: UNSIGNED, signature: UNSIGNED } })\n",
    focus: { nodes: 4, faults: ['honest', 'split'] },
    seed: 1,
  },
  {
    name: 'bft: decision on the seals of f consenters',
    file: `${kit}/agreement/seals.ts`,
    find: 'count > this.context.committee.maxFaults) this.decide',
    replace: 'count >= this.context.committee.maxFaults) this.decide',
    focus: attack('votes for an invented value'),
    seed: 0,
  },
  {
    name: 'bft: lock not written',
    file: qbft,
    find: 'host.save(this.lock)',
    replace: '',
    focus: crashes,
    seed: 0,
  },
  {
    name: 'bft: lock not synced before the commit vote',
    file: replica,
    find: 'Promise.all([signed, durable, this.lastVote])',
    replace: "Promise.all([signed, vote.message.step === 'commit' || durable, this.lastVote])",
    focus: crashes,
    seed: 24,
  },
  {
    name: 'bft: vote log not synced',
    file: `${kit}/replica/vote-log.ts`,
    find: 'await file.datasync()\n    } catch',
    replace: '} catch',
    focus: crashes,
    seed: 0,
  },
  {
    name: 'bft: lock left out of a round change',
    file: qbft,
    find: 'value: lock?.value, lockRound: lock?.round, ',
    replace: '',
    focus: twins(4),
    seed: 0,
  },
  {
    name: 'bft: new value accepted despite a reported lock',
    file: qbft,
    find: 'vote.round === round && allows(vote, value, lockRound)',
    replace: 'vote.round === round && (this.leaderOf(round) !== this.host.self || allows(vote, value, lockRound))',
    focus: attack('proposal that ignores a lock'),
    seed: 0,
  },
  {
    name: 'bft: quoted votes not verified',
    file: signer,
    find: ', ...message.proof]',
    replace: ']',
    focus: attack('proposal with false reports'),
    seed: 0,
  },
  {
    name: 'bft: repeated signers counted',
    file: `${kit}/protocol/vote-rules.ts`,
    find: 'distinct.size < proof.length ?',
    replace: 'false ?',
    focus: attack('proposal with a repeated report'),
    seed: 4,
  },
  {
    name: 'bft: votes not bound to their height',
    file: `${kit}/format/fields.ts`,
    find: '.varint(height), vote)',
    replace: '.varint(0), vote)',
    focus: attack('certificate of an earlier height'),
    seed: 0,
  },
  {
    name: 'bft: seals not verified',
    file: signer,
    find: 'return this.host.verifyBlockSignature(',
    replace: 'return true || this.host.verifyBlockSignature(',
    focus: attack('seal of another encoding'),
    seed: 0,
  },
  {
    name: 'bft: proposals not validated',
    file: replica,
    find: 'await host.verify(batch)',
    replace: 'await host.verify(batch).catch(() => {})',
    focus: attack('forged envelope'),
    seed: 0,
  },
  {
    name: 'bft: censorship ignored',
    file: `${kit}/envelopes/pool-monitor.ts`,
    find: 'return this.isCensoring',
    replace: 'return false',
    focus: attack('censoring leader'),
    seed: 3,
  },
  {
    name: 'bft: heartbeats count as progress',
    file: qbft,
    find: '      this.complain(round + 1)\n',
    replace: '',
    focus: { ...attack('frozen leader'), options: { censorshipTimeout: 1_000_000 } },
    seed: 3,
  },
  {
    name: 'bft: ids of a proposal not compared with its value',
    file: replica,
    find: 'found !== digest ? undefined :',
    replace: 'fetched instanceof OrderError ? undefined :',
    focus: attack('ids of another batch'),
    seed: 0,
  },
  {
    name: 'bft: a config block pardons a censor',
    file: `${kit}/ordering/quorum-ordering.ts`,
    find: 'this.watchIncumbent(this.replica)\n    this.replica.start()',
    replace: 'this.exchange.monitor.isCensor(-1)\n    this.replica.start()',
    focus: attack('config blocks back to back'),
    seed: 3,
  },
  {
    name: 'bft: pool not checked against the chain after a config block',
    file: `${kit}/envelopes/envelope-pool.ts`,
    find: 'entry.submission = await check(host, entry.envelope)',
    replace:
      'entry.submission = await (isConfigUpdate(entry.envelope) ? check(host, entry.envelope) : host.recheck(entry.submission))',
    // The envelope would otherwise expire, after it has cost some changes of leader.
    focus: { ...attack('transaction ID of a config'), options: { outcomeTimeout: 1_000_000 } },
    seed: 1,
  },
  {
    name: 'bft: leader builds its batch by a rule of its own',
    file: replica,
    find: 'this.core.propose(digest, batch)',
    replace: `const twice = { ...batch, envelopes: [...batch.envelopes, batch.envelopes[0]], ids: [...batch.ids, batch.ids[0]] }
    const { dataHash } = this.deps.host.draft(this.tip, batch.isConfig ? batch : twice, new Uint8Array(0)).header
    this.core.propose(asBuffer(dataHash).toString('hex'), batch.isConfig ? batch : twice)`,
    focus: { nodes: 4, faults: ['honest'] },
    seed: 0,
  },
  {
    name: 'bft: early messages not limited',
    file: `${kit}/ordering/inbox.ts`,
    find: 'this.heldCount < INBOX_MESSAGES &&',
    replace: '',
    focus: attack('flood from the future'),
    seed: 0,
  },
  {
    name: 'bft host: replays accepted in a proposal',
    file: `${host}/verify-batch.ts`,
    find: 'if (txId !== undefined) throw',
    replace: 'if (false) throw',
    focus: attack('replayed envelope'),
    seed: 0,
  },
  {
    name: 'bft host: size of a proposal not checked',
    file: `${host}/verify-batch.ts`,
    find: '  if (count > 1) assertFits(config, submissions)\n',
    replace: '',
    also: { file: `${kit}/envelopes/envelope-fetcher.ts`, find: 'bytes > this.maxBytes(ids.length)', replace: 'false' },
    focus: attack('oversized batch'),
    seed: 0,
  },
  {
    name: 'bft host: signature of a config envelope not checked',
    file: `${host}/config-processor.ts`,
    find: 'await filters.passConfig(current, envelope)',
    replace: '',
    focus: attack('config with a false signature'),
    seed: 0,
  },
  {
    name: 'bft host: fetched blocks not verified',
    file: `${host}/catch-up.ts`,
    find: 'block = await acceptBlock(',
    replace: 'if (false) block = await acceptBlock(',
    focus: attack('forged blocks'),
    seed: 0,
  },
  {
    name: 'bft gateway: one success believed',
    file: 'packages/core/src/gateway/broadcast/quorum-broadcaster.ts',
    find: 'agreeing.length > this.target.consenters.faults',
    replace: 'agreeing.length > 0',
    focus: attack('false successes'),
    seed: 0,
  },
]
