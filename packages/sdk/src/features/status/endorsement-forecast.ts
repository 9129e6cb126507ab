import type { Identity } from '@heddle/api'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { chooseSigners } from '@heddle/core/internal/channel/policy/choose-signers'
import type { Policy } from '@heddle/core/internal/channel/policy/policy'
import type { InteropRules } from '@heddle/core/internal/extension-points/interop-rules'
import { planEndorsers } from '@heddle/core/internal/gateway/endorsement-plan'
import { MAX_FORECAST_CHAINCODES, MAX_FORECAST_COLLECTIONS, MAX_PLAN_ATTEMPTS } from '@heddle/core/internal/gateway/limits'
import { GatewayPolicies } from '@heddle/core/internal/gateway/policies'
import { metadataKey, NAMESPACES } from '@heddle/core/internal/lifecycle/state-layout'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { findRunning } from '@heddle/core/internal/node/peer-state'
import { type Collection, collectionOf, isCollectionMember } from '@heddle/core/internal/private-data/collections'
import { otherCopiesNeeded } from '@heddle/core/internal/private-data/distribution/two-copies'
import type { EndorsementForecast, ForecastPeer, GatewayObservation } from './channel-status.ts'
import { namesOf } from './channel-status.ts'

/** What the transactions of a chaincode need, or those that write to one of its collections. */
interface Requirement {
  readonly chaincode: string
  readonly version: string
  readonly sequence: number
  readonly policy: Policy
  readonly collection?: Collection
}

type ForecastChannel = Pick<PeerChannel, 'mspId' | 'config'> & {
  readonly interop: Pick<InteropRules, 'readOnlyReason'>
  readonly ledger: Pick<PeerChannel['ledger'], 'state'>
}

/** Finds out, without a proposal, whether a peer's gateway would get the endorsements for each chaincode. It plans as the gateway does. */
export class EndorsementForecaster {
  private policies: GatewayPolicies | undefined
  private reading: Promise<GatewayObservation> | undefined

  constructor(private readonly peer: ForecastChannel) {}

  /** Reads the chaincode definitions. Concurrent calls share one result, so reads do not pile up while the database is down. */
  observe(): Promise<GatewayObservation> {
    this.reading ??= this.read().finally(() => {
      this.reading = undefined
    })
    return this.reading
  }

  private async read(): Promise<GatewayObservation> {
    const { config, ledger } = this.peer
    const { readOnlyReason } = this.peer.interop
    if (this.policies?.isBoundTo(config) !== true) this.policies = new GatewayPolicies(config)
    const names = readOnlyReason === undefined ? await this.chaincodeNames() : []
    const requirements: Requirement[] = []
    let room = MAX_FORECAST_COLLECTIONS
    for (const chaincode of names.slice(0, MAX_FORECAST_CHAINCODES)) {
      const { definition, policies } = (await this.policies.defined(ledger.state, chaincode)) ?? {}
      if (definition === undefined || policies === undefined) continue
      const { version, sequence, collections } = definition
      requirements.push({ chaincode, version, sequence, policy: policies.chaincode })
      for (const each of collections.slice(0, Math.max(room, 0)))
        requirements.push({
          chaincode,
          version,
          sequence,
          policy: policies.collection(each.name)!,
          collection: collectionOf(chaincode, each),
        })
      room -= collections.length
    }
    // Each client that shares this observation asks for a forecast, and nearly all of them for the same one.
    const known = new Map<string, readonly EndorsementForecast[]>()
    const forecast: GatewayObservation['forecast'] = (peers) => {
      const key = peers.map(({ condition }) => condition).join()
      const budget = { evaluations: MAX_PLAN_ATTEMPTS }
      if (!known.has(key))
        known.set(
          key,
          requirements.map((each) => this.forecast(each, peers, budget)),
        )
      return known.get(key)!
    }
    return { readOnlyReason, isComplete: names.length <= MAX_FORECAST_CHAINCODES && room >= 0, forecast }
  }

  /** Stops once it has more than it checks. */
  private async chaincodeNames(): Promise<string[]> {
    const prefix = metadataKey(NAMESPACES, '')
    const scan = this.peer.ledger.state.range(LIFECYCLE_NAMESPACE, prefix, `${prefix}\u007f`)
    const names: string[] = []
    try {
      while (names.length <= MAX_FORECAST_CHAINCODES) {
        const entries = await scan.next(MAX_FORECAST_CHAINCODES + 1)
        if (entries.length === 0) break
        names.push(...entries.map(({ key }) => key.slice(prefix.length)))
      }
      return names
    } finally {
      await scan.close()
    }
  }

  /** @param budget for the search among subsets of the peers. Once it is spent, only all of them together are tried. */
  private forecast(
    { chaincode, version, sequence, policy, collection }: Requirement,
    peers: readonly ForecastPeer[],
    budget: { evaluations: number },
  ): EndorsementForecast {
    const { mspId: own, config } = this.peer
    const identitiesOf = (some: readonly ForecastPeer[]) => some.map(({ identity }) => identity)
    const metered = { evaluate: (identities: readonly Identity[]) => budget.evaluations-- > 0 && policy.evaluate(identities) }
    const suffice = (some: readonly ForecastPeer[]): boolean =>
      policy.evaluate(identitiesOf(some)) || (budget.evaluations > 0 && planEndorsers([metered], some) !== undefined)
    const codeOf = ({ chaincodes }: ForecastPeer) => findRunning(chaincodes ?? [], { name: chaincode, version, sequence })
    const hasCode = (peer: ForecastPeer): boolean => peer.chaincodes === undefined || codeOf(peer) !== undefined
    const isUp = ({ condition }: ForecastPeer): boolean => condition !== 'unavailable'

    const members = peers.filter(({ identity }) => collection && isCollectionMember(collection, identity, config.membership))
    const others = ({ name }: ForecastPeer) => members.filter((member) => member.name !== name)
    // A member calls an endorser back for the values, unless it has them from the gateway's organization, which endorses first.
    const unreached = (peer: ForecastPeer): ForecastPeer[] =>
      others(peer).filter(
        (member) =>
          !isUp(member) ||
          peer.unreachable?.includes(member.name) ||
          (peer.mspId === own && member.unreachable?.includes(peer.name)),
      )
    const reached = (peer: ForecastPeer): number => others(peer).length - unreached(peer).length
    const lacksRequired = (peer: ForecastPeer): boolean => reached(peer) < (collection?.requiredPeerCount ?? 0)
    const lacksCopies = (peer: ForecastPeer): boolean =>
      collection !== undefined &&
      peer.requireTwoPrivateCopies === true &&
      reached(peer) < otherCopiesNeeded(collection, peer.mspId, others(peer).length)
    const canDistribute = (peer: ForecastPeer): boolean => !lacksRequired(peer) && !lacksCopies(peer)
    const canEndorse = (peer: ForecastPeer): boolean =>
      isUp(peer) && peer.condition !== 'refuses' && hasCode(peer) && !codeOf(peer)?.isDown && canDistribute(peer)

    // Private values come as transient data, which goes only to members, and first to the gateway's organization. Where the members
    // could never suffice, clients must be using another way.
    const isTransient = members.some(({ mspId }) => mspId === own) && suffice(members)
    const eligible = isTransient ? members : peers
    const usable = eligible.filter(canEndorse)
    // The first organization that answers has the last word, even if it refuses.
    const ownFirst = eligible.toSorted((a, b) => Number(b.mspId === own) - Number(a.mspId === own))
    const first = isTransient ? own : ownFirst.find((peer) => peer.condition === 'refuses' || canEndorse(peer))?.mspId
    const hasFirst = usable.some(({ mspId }) => mspId === first)
    const result = { chaincode, collection: collection?.name, lackCode: [], codeDown: [] }
    if (hasFirst && suffice(usable)) {
      const stale = usable.filter(({ condition }) => condition === 'stale')
      const isNeeded = stale.length > 0 && !suffice(usable.filter((peer) => !stale.includes(peer)))
      return { ...result, canEndorse: true, peers: isNeeded ? namesOf(stale) : [] }
    }

    const unusable = ownFirst.filter((peer) => !canEndorse(peer))
    const chosen = chooseSigners(metered, identitiesOf([...usable, ...unusable]))
    const isMissed = ({ identity, mspId }: ForecastPeer): boolean =>
      (chosen?.includes(identity) ?? budget.evaluations <= 0) || (!hasFirst && mspId === first)
    const missed = unusable.filter(isMissed)
    const isShortOfStores = missed.some((peer) => isUp(peer) && lacksRequired(peer))
    const shortOfCopies = missed.filter((peer) => isUp(peer) && lacksCopies(peer))
    return {
      ...result,
      canEndorse: false,
      peers: namesOf(missed),
      lackCode: namesOf(missed.filter((peer) => isUp(peer) && !hasCode(peer))),
      codeDown: namesOf(missed.filter((peer) => isUp(peer) && codeOf(peer)?.isDown)),
      requiredPeerCount: isShortOfStores ? collection?.requiredPeerCount : undefined,
      missingCopies: shortOfCopies.length === 0 ? undefined : [...new Set(namesOf(shortOfCopies.flatMap(unreached)))],
    }
  }
}
