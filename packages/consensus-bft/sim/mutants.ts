import type { Focus, Mutant } from '@heddle/testkit/simulator'

const bft = 'packages/consensus-bft/src'
const kit = 'packages/consensus-kit/src/quorum'
const instance = `${bft}/instance.ts`
const justification = `${bft}/justification.ts`
const codec = `${bft}/codec.ts`
const replica = `${kit}/replica/replica.ts`
const host = 'packages/core/src/flow/order'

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
    find: 'Math.ceil((ids.length + this.faults + 1) / 2)',
    replace: '2 * this.faults + 1',
    focus: { nodes: 5 },
    seed: 0,
  },
  {
    // The host refuses the blocks of the previous mutant at once. This one collects enough seals, so only twins expose it.
    name: 'bft: quorum of 2f+1 at five consenters, except for seals',
    file: replica,
    find: 'const { sealed } = this.core',
    replace: `Object.assign(this.core.committee, { quorum: 2 * this.core.committee.faults + 1 })
      const sealed = this.core.sealed?.seals.length >= this.deps.host.config.quorum ? this.core.sealed : undefined`,
    focus: twins(5),
    seed: 4,
  },
  {
    name: 'bft: seal sent with the commit vote',
    file: instance,
    find: "output.votes.push({ message: { type: 'commit', height, round, value } })\n  }\n\n  private lacksBatchOf",
    replace:
      "output.votes.push({ message: { type: 'commit', height, round, value } }, { message: { type: 'seal', height, value, nonce: UNSIGNED, signature: UNSIGNED } })\n  }\n\n  private lacksBatchOf",
    focus: { nodes: 4, faults: ['honest', 'split'] },
    seed: 1,
  },
  {
    name: 'bft: decision on the seals of f consenters',
    file: `${kit}/agreement/height.ts`,
    find: '.length > this.committee.faults) this.decide',
    replace: '.length >= this.committee.faults) this.decide',
    focus: attack('votes for an invented value'),
    seed: 0,
  },
  {
    name: 'bft: lock not written',
    file: instance,
    find: "output.records.push({ type: 'lock', height, certificate })",
    replace: '',
    focus: crashes,
    seed: 0,
  },
  {
    name: 'bft: lock not synced before the commit vote',
    file: replica,
    find: 'Promise.all([signed, durable, this.lastVote])',
    replace: "Promise.all([signed, vote.message.type === 'commit' || durable, this.lastVote])",
    focus: crashes,
    seed: 18,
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
    file: instance,
    find: 'prepared: this.lock,',
    replace: 'prepared: undefined,',
    focus: twins(4),
    seed: 0,
  },
  {
    name: 'bft: new value accepted despite a reported lock',
    file: justification,
    find: 'return locks.length === 0 && value.proposer === leader',
    replace: 'return value.proposer === leader',
    focus: attack('proposal that ignores a lock'),
    seed: 18,
  },
  {
    name: 'bft: reports of a proposal not verified',
    file: codec,
    find: '...reports, ',
    replace: '',
    focus: attack('proposal with false reports'),
    seed: 0,
  },
  {
    name: 'bft: certificates not verified',
    file: codec,
    find: 'certificate?.prepares.map(',
    replace: 'certificate?.prepares.slice(0, 0).map(',
    focus: attack('forged certificate'),
    seed: 0,
  },
  {
    name: 'bft: repeated signers counted',
    file: `${kit}/agreement/committee.ts`,
    find: 'signers.size === signed.length && signers.size >= this.quorum',
    replace: 'signed.length >= this.quorum',
    focus: attack('certificate with a repeated signer'),
    seed: 0,
  },
  {
    name: 'bft: votes not bound to their height',
    file: codec,
    find: "statement('prepare', height,",
    replace: "statement('prepare', 0,",
    focus: attack('certificate of an earlier height'),
    seed: 2,
  },
  {
    name: 'bft: seals not verified',
    file: `${kit}/replica/message-signer.ts`,
    find: 'return this.host.verifyBlockSignature(',
    replace: 'return true || this.host.verifyBlockSignature(',
    focus: attack('seal of another encoding'),
    seed: 0,
  },
  {
    name: 'bft: proposals not validated',
    file: replica,
    find: 'this.core.validated(proposal, rejection === undefined)',
    replace: 'this.core.validated(proposal, true)',
    focus: attack('forged envelope'),
    seed: 0,
  },
  {
    name: 'bft: censorship ignored',
    file: replica,
    find: 'isCensored ? this.incumbent : undefined',
    replace: 'undefined',
    focus: attack('censoring leader'),
    seed: 0,
  },
  {
    name: 'bft: heartbeats count as progress',
    file: instance,
    find: 'Math.max(this.busyTicks, silentTicks) > timeout',
    replace: 'silentTicks > timeout',
    focus: { ...attack('frozen leader'), options: { censorshipTimeout: 1_000_000 } },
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
    file: 'packages/core/src/broadcast/quorum-broadcaster.ts',
    find: 'agreeing.length > this.target.consenters.faults',
    replace: 'agreeing.length > 0',
    focus: attack('false successes'),
    seed: 0,
  },
]
