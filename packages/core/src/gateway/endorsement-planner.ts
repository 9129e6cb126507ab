import type { Identity } from '@heddle/api'
import { acceptedSigner } from '@heddle/api/internal/channel/preverify'
import { BoundedMap } from '@heddle/api/utilities'
import type { ProposalCall } from '@heddle/client/internal/gateway/connection'
import { EndorseError } from '@heddle/client/internal/gateway/errors'
import { checkSubmittable } from '@heddle/client/internal/gateway/prepared-transaction'
import type { Policy } from '../channel/policy/policy.ts'
import { RuleMarker } from '../channel/policy/rule-marker.ts'
import type { DirectoryPeer, EndorserEndpoint } from '../node/directory.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import type { CandidateSelector } from './candidate-selector.ts'
import type { Choice, EndorsementCheck, EndorsementCollector } from './endorsement-collector.ts'
import {
  endorseFailedError,
  noMemberPeerError,
  noPartyError,
  transientProtectedError,
  transientWithheldError,
  unsatisfiableError,
} from './endorsement-failures.ts'
import { type Candidate, planEndorsers } from './endorsement-plan.ts'
import { canFailOver, type Endorsed, type Failed, isUndistributed, mayHavePrivateData } from './endorser-outcome.ts'
import { MAX_CACHED_PLANS } from './limits.ts'
import { type CollectionRequirement, GatewayPolicies, partiesOf } from './policies.ts'

/** The endorsements of one round. Their results have not been compared yet. */
export interface Collected {
  /** The simulation that determined the plan. */
  readonly first: Endorsed
  /** The endorsements that satisfy the policies. They need not include the first. */
  readonly endorsed: readonly Endorsed[]
  /** Returns endorsements that satisfy the policies and agree with the first, or undefined if there are not enough. */
  replaceDisagreeing(): Promise<readonly Endorsed[] | undefined>
}

interface CachedPlan {
  readonly candidates: readonly Candidate[]
  /** Undefined if the candidates cannot satisfy the policy. */
  readonly chosen: readonly Candidate[] | undefined
}

/**
 * Decides which peers endorse a proposal on one channel (Fabric: internal/pkg/gateway/endorse.go).
 *
 * One peer simulates first, in the client's organization if possible. The keys, collections and chaincodes that it touched determine the
 * policies, and the policies determine the other endorsers. Most transactions need just their chaincode's policy, so a proposal without
 * transient data is also sent to the peers of that policy right away.
 */
export class EndorsementPlanner {
  private readonly mspId: string
  private readonly selector: CandidateSelector
  private readonly endorsers: () => readonly EndorserEndpoint[]
  private readonly stopped: () => readonly DirectoryPeer[]
  private policies: GatewayPolicies | undefined
  private plans = new WeakMap<Policy, Map<string, CachedPlan>>()

  /**
   * @param mspId the client's organization
   * @param stopped returns the channel's peers that are stopped
   */
  constructor(
    mspId: string,
    selector: CandidateSelector,
    endorsers: () => readonly EndorserEndpoint[],
    stopped: () => readonly DirectoryPeer[],
  ) {
    this.mspId = mspId
    this.selector = selector
    this.endorsers = endorsers
    this.stopped = stopped
  }

  /** @throws EndorseError */
  async collect(
    peer: PeerChannel,
    call: ProposalCall,
    collector: EndorsementCollector,
    endorsers: readonly EndorserEndpoint[],
  ): Promise<Collected> {
    const hasTransient = collector.proposal.hasTransient
    const allowed = hasTransient ? peer.privateData.trust.endorsers(endorsers) : endorsers
    const all = this.selector.of(peer.config.membership, allowed, hasTransient)
    if (call.organizations?.length) return collectFromNamed(peer, call, collector, all)
    const first = await (hasTransient
      ? this.simulateInOwn(call, collector, all)
      : this.simulateAnywhere(peer, call, collector, all))
    checkSubmittable(call, first.response, peer)
    const { policies, collections } = await this.policiesOf(peer).ofInterest(
      peer.ledger.state,
      call.chaincode,
      first.response.interest,
    )
    const able = membersOf(collections, withFirst(first.candidate, all))
    // Transient data probably holds the private values that the call writes, or compares with their hashes.
    const parties = partiesOf(first.response.interest)
    const touched = hasTransient
      ? await this.policiesOf(peer).touchedCollections(peer.ledger.state, first.response.payload, parties !== undefined)
      : []
    const ofParties = parties && {
      name: `that of ${parties.join(' and ')}`,
      isMember: ({ mspId }: Identity) => parties.includes(mspId),
    }
    const restrictions = ofParties ? [...touched, ofParties] : touched
    const eligible = membersOf(restrictions, able, this.mspId)
    // A transaction needs one endorsement even if its policies need none.
    const choose = (usable: readonly Candidate[]) => {
      const plan = this.plan(policies, usable)
      return plan?.length === 0 ? [first.candidate] : plan
    }
    const check = endorsementCheck(peer, policies)
    const gathered = await collector.gather(eligible, choose, check)
    if (gathered.endorsed !== undefined) return collected(collector, eligible, choose, first, gathered.endorsed, check)
    if (gathered.failures.length > 0) throw endorseFailedError(call, 'others', gathered.failures)
    const error = await this.unsatisfiable(
      peer,
      call,
      eligible,
      policies,
      hasTransient ? restrictions : [...collections, ...restrictions],
      first,
    )
    const outsiders = choose(able)?.filter((each) => !eligible.includes(each)) ?? []
    if (error.code !== 'ENDORSE_POLICY_UNSATISFIABLE' || outsiders.length === 0) throw error
    const strangers = outsiders.map(({ endpoint }) => endpoint.mspId).filter((mspId) => parties?.includes(mspId) === false)
    if (strangers.length > 0) throw noPartyError(call, strangers)
    throw transientProtectedError(
      call,
      touched.filter(({ isMember }) => !outsiders.every(({ identity }) => isMember(identity))).map(({ name }) => name),
      outsiders.map(({ endpoint }) => endpoint.mspId),
    )
  }

  /** Runs the first simulation of a proposal with transient data, which must not leave the client's organization before the plan is known. */
  private async simulateInOwn(call: ProposalCall, collector: EndorsementCollector, all: readonly Candidate[]): Promise<Endorsed> {
    const own = all.filter(({ endpoint }) => endpoint.mspId === this.mspId)
    if (own.length === 0) throw transientWithheldError(call, this.mspId)
    const gathered = await collector.gather(own, anyOne)
    if (gathered.endorsed === undefined) throw endorseFailedError(call, 'first', gathered.failures)
    return gathered.endorsed[0]!
  }

  /** Runs the first simulation in the first organization that can. Its refusal is final. */
  private async simulateAnywhere(
    peer: PeerChannel,
    call: ProposalCall,
    collector: EndorsementCollector,
    all: readonly Candidate[],
  ): Promise<Endorsed> {
    // Without a committed definition there is no policy, and the first peer reports the error.
    const policy = await this.policiesOf(peer).ofChaincode(peer.ledger.state, call.chaincode)
    const likely = policy && this.plan([policy], all)
    const preferred = all[0]?.endpoint.mspId === this.mspId ? all[0] : likely?.[0]
    const ordered = preferred === undefined ? all : withFirst(preferred, all)
    if (ordered[0] !== undefined) collector.start(ordered[0])
    // The salts of private records derive from the proposal's signature, so an outsider gets it only once the plan needs that peer.
    // On Fabric's peers, nothing else may protect a salt, and any chaincode can reach a collection through a call.
    const early = peer.interop.hasForeignNodes ? [] : (likely ?? [])
    const declared = await this.policiesOf(peer).declaredCollections(peer.ledger.state, call.chaincode)
    for (const candidate of membersOf(declared, early)) collector.start(candidate)
    const gathered = await collector.gather(ordered, (usable, failures) => {
      const refusing = failures.find(({ error }) => !canFailOver(error))?.candidate.endpoint.mspId
      const able = usable.filter((each) => mayHavePrivateData(each, failures))
      return anyOne(refusing === undefined ? able : able.filter(({ endpoint }) => endpoint.mspId === refusing))
    })
    if (gathered.endorsed !== undefined) return gathered.endorsed[0]!
    // The chaincode succeeded on a peer that could not distribute its private data. Others may refuse just because they lack that data.
    const undistributed = gathered.failures.find(({ error }) => isUndistributed(error))
    const isDecisive = ({ candidate }: Failed) => candidate.endpoint.mspId === undistributed?.candidate.endpoint.mspId
    const failures = undistributed === undefined ? gathered.failures : gathered.failures.filter(isDecisive)
    if (policy !== undefined && likely === undefined && failures.every(({ error }) => canFailOver(error)))
      throw await this.unsatisfiable(peer, call, all, [policy], [])
    throw failures.length === 0 ? noMemberPeerError(call, peer) : endorseFailedError(call, 'first', failures)
  }

  /** @param first the simulation, if there was one */
  private async unsatisfiable(
    peer: PeerChannel,
    call: ProposalCall,
    live: readonly Candidate[],
    policies: readonly Policy[],
    collections: readonly CollectionRequirement[],
    first?: Endorsed,
  ): Promise<EndorseError> {
    const { membership } = peer.config
    // A peer may have come back since the candidates were chosen.
    const others = this.endorsers().filter(({ node }) => !live.some(({ endpoint }) => endpoint.node === node))
    const unavailable = [...others, ...this.stopped()].flatMap((endpoint) => {
      const identity = acceptedSigner(membership, endpoint.identity)
      return identity === undefined ? [] : [{ endpoint, identity }]
    })
    const missed = membersOf(collections, unavailable)
    const identities = [...live, ...missed].map(({ identity }) => identity)
    const wouldHelp = policies.every((policy) => policy.evaluate(identities))
    const signers = live.map(({ identity }) => identity)
    const written = first && (await this.policiesOf(peer).firstUnmet(peer.ledger.state, first.response.payload, signers))
    const policy = written?.policy ?? policies.find((each) => !each.evaluate(signers))
    return unsatisfiableError(
      call,
      live,
      { subject: written ?? call, rule: policy && new RuleMarker(signers, membership).ofShape(policy.shape) },
      wouldHelp ? missed.map(({ endpoint }) => endpoint) : [],
      collections.map(({ name }) => name),
    )
  }

  /** Returns the plan for some policies. Plans for a single policy, the common case, are cached. */
  private plan(policies: readonly Policy[], candidates: readonly Candidate[]): readonly Candidate[] | undefined {
    const [policy] = policies
    if (policy === undefined || policies.length > 1) return planEndorsers(policies, candidates)
    let plans = this.plans.get(policy)
    if (plans === undefined) {
      plans = new BoundedMap(MAX_CACHED_PLANS)
      this.plans.set(policy, plans)
    }
    const key = this.selector.isCached(candidates) ? '' : candidates.map(({ endpoint }) => endpoint.node).join()
    const known = plans.get(key)
    // A restarted peer has the same name but a new endpoint.
    if (known !== undefined && isSame(known.candidates, candidates)) return known.chosen
    const chosen = planEndorsers(policies, candidates)
    plans.set(key, { candidates, chosen })
    return chosen
  }

  private policiesOf({ config }: PeerChannel): GatewayPolicies {
    if (this.policies?.isBoundTo(config) !== true) {
      this.policies = new GatewayPolicies(config)
      this.plans = new WeakMap()
    }
    return this.policies
  }
}

/** Collects one endorsement from each organization that the client named. The client is responsible for satisfying the policies. */
async function collectFromNamed(
  { config, mspId: own }: PeerChannel,
  call: ProposalCall,
  collector: EndorsementCollector,
  all: readonly Candidate[],
): Promise<Collected> {
  const { transactionId, channel } = call
  const organizations = [...new Set(call.organizations)]
  const { mspIds } = config.membership
  const missing = organizations.filter((mspId) => !all.some(({ endpoint }) => endpoint.mspId === mspId))
  const unknown = missing.find((mspId) => !mspIds.includes(mspId))
  if (unknown !== undefined) {
    const message = `${unknown} is not an MSP of channel ${channel}; its MSPs are ${mspIds.join(', ')}`
    throw new EndorseError('ENDORSE_UNKNOWN_ORGANIZATION', message, { transactionId, mspId: unknown, missing })
  }
  if (missing.length > 0) {
    const message = `no peer of ${missing.join(', ')} is available on ${channel}`
    throw new EndorseError('ENDORSE_UNAVAILABLE', message, { transactionId, mspId: missing[0], missing })
  }
  const choose = (usable: readonly Candidate[]) => {
    const chosen = organizations.flatMap((mspId) => usable.find(({ endpoint }) => endpoint.mspId === mspId) ?? [])
    return chosen.length === organizations.length ? chosen : undefined
  }
  const gathered = await collector.gather(all, choose)
  if (gathered.endorsed === undefined) {
    const isOwn = ({ candidate }: Failed): number => Number(candidate.endpoint.mspId === own)
    throw endorseFailedError(
      call,
      'others',
      gathered.failures.toSorted((a, b) => isOwn(b) - isOwn(a)),
    )
  }
  return collected(collector, all, choose, gathered.endorsed[0]!, gathered.endorsed)
}

function collected(
  collector: EndorsementCollector,
  candidates: readonly Candidate[],
  choose: Choice,
  first: Endorsed,
  endorsed: readonly Endorsed[],
  check?: EndorsementCheck,
): Collected {
  const replaceDisagreeing = async (): Promise<readonly Endorsed[] | undefined> => {
    const disagrees = (candidate: Candidate): boolean => collector.disagrees(candidate, first)
    const agreeing: Choice = (usable, failures) => {
      const without = (isOut: (candidate: Candidate) => boolean) =>
        choose(
          usable.filter((each) => !isOut(each)),
          failures,
        )
      // An organization may have dozens of peers that disagree, so other organizations are tried first.
      const mspIds = new Set(usable.filter(disagrees).map(({ endpoint }) => endpoint.mspId))
      return without(({ endpoint }) => mspIds.has(endpoint.mspId)) ?? without(disagrees)
    }
    for (;;) {
      const next = await collector.gather(candidates, agreeing, check)
      if (next.endorsed?.some(({ candidate }) => disagrees(candidate)) !== true) return next.endorsed
    }
  }
  return { first, endorsed, replaceDisagreeing }
}

/** A peer may sign with another certificate than the one that its organization lists, as it does after a renewal. */
function endorsementCheck({ config, host }: PeerChannel, policies: readonly Policy[]): EndorsementCheck {
  return async (one, all) => {
    const { payload, endorsement } = one.response
    const { endorser, signature } = endorsement!
    const signer = acceptedSigner(config.membership, endorser)
    if (signer === undefined) return false
    const signers = all.map((each) => (each === one ? signer : each.candidate.identity))
    if (signer.id !== one.candidate.identity.id && !policies.every((policy) => policy.evaluate(signers))) return false
    return host.verifyInTransaction({ identity: endorser, data: Buffer.concat([payload, endorser]), signature })
  }
}

function anyOne(usable: readonly Candidate[]): readonly Candidate[] | undefined {
  return usable.length === 0 ? undefined : usable.slice(0, 1)
}

/** Moves a candidate to the front. The list itself is returned if nothing moves, because plans are cached for it. */
function withFirst(first: Candidate, all: readonly Candidate[]): readonly Candidate[] {
  return all[0]?.endpoint === first.endpoint ? all : [first, ...all.filter(({ endpoint }) => endpoint !== first.endpoint)]
}

/** @param exempt an organization whose peers are returned even if they are no members */
function membersOf<T extends Pick<Candidate, 'identity'>>(
  collections: readonly CollectionRequirement[],
  peers: readonly T[],
  exempt?: string,
): readonly T[] {
  if (collections.length === 0) return peers
  return peers.filter(({ identity }) => identity.mspId === exempt || collections.every((each) => each.isMember(identity)))
}

function isSame(a: readonly Candidate[], b: readonly Candidate[]): boolean {
  return a === b || (a.length === b.length && a.every(({ endpoint }, i) => endpoint === b[i]!.endpoint))
}
