import type { Identity, IdentityProvider } from '@heddle/api'
import { isVerdict } from '@heddle/api/internal/model/errors'
import type { ActionView } from '@heddle/api/ledger'
import type { Height } from '@heddle/api/state-db'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { type Policy, RejectPolicy } from '@heddle/core/internal/channel/policy/policy'
import { RuleMarker } from '@heddle/core/internal/channel/policy/rule-marker'
import { verifiedIdentities } from '@heddle/core/internal/channel/policy/signed-data'
import { transactionVerifier } from '@heddle/core/internal/channel/policy/transaction-signatures'
import { readDefinition } from '@heddle/core/internal/lifecycle/definitions'
import { type ChaincodePolicies, EndorsementPolicies, isLifecycle } from '@heddle/core/internal/validate/chaincode-policies'
import { keyPolicy } from '@heddle/core/internal/validate/endorsement'
import { clipped, identityView } from './field-views.ts'
import { changesOf, type LedgerPast } from './ledger-past.ts'
import { MAX_LIST_ITEMS } from './limits.ts'
import type { PolicyFailure } from './views.ts'
import { WorkBudget } from './work-budget.ts'

const UNKNOWN_COLLECTION = new RejectPolicy('the collection does not exist')

/**
 * Finds a policy that a transaction's endorsements do not satisfy. It applies the rules of `isEndorsed` to the config, definitions and
 * key-level policies as they were before the transaction's block.
 *
 * @returns undefined if those policies are all satisfied, or the budget does not cover the endorsements
 */
export async function findPolicyFailure(
  past: LedgerPast,
  provider: IdentityProvider,
  action: ActionView,
  blockNumber: number,
  budget: WorkBudget,
): Promise<PolicyFailure | undefined> {
  const config = await past.configBefore(blockNumber)
  const { endorsers, rejected } = await checkEndorsements(action, config, provider, budget)
  if (budget.isExhausted) return undefined
  for await (const { policy, ...subject } of governingPolicies(past, config, action, { blockNumber, txNumber: 0 }, budget)) {
    if (policy.evaluate(endorsers)) continue
    return { ...subject, rule: new RuleMarker(endorsers, config.membership).ofShape(policy.shape), rejected }
  }
  return undefined
}

async function checkEndorsements(action: ActionView, config: ChannelConfig, provider: IdentityProvider, budget: WorkBudget) {
  const { membership } = config
  const verifier = transactionVerifier(provider, config)
  const endorsers: Identity[] = []
  const rejected: PolicyFailure['rejected'][number][] = []
  for (const { endorser, signature } of action.endorsements.slice(0, MAX_LIST_ITEMS)) {
    if (!(await budget.spend(action.proposalResponsePayload.length))) break
    const reject = (reason: string) => rejected.push({ ...identityView(endorser), reason: clipped(reason) })
    try {
      const { id } = membership.identity(endorser)
      const data = Buffer.concat([action.proposalResponsePayload, endorser])
      const [identity] = await verifiedIdentities(membership, verifier, [{ identity: endorser, data, signature }])
      if (identity === undefined) reject('the signature does not match the results')
      else if (endorsers.some((each) => each.id === id)) reject('the same identity has endorsed already')
      else endorsers.push(identity)
    } catch (error) {
      if (!isVerdict(error)) throw error
      reject(error.message)
    }
  }
  return { endorsers, rejected }
}

async function* governingPolicies(
  past: LedgerPast,
  config: ChannelConfig,
  action: ActionView,
  at: Height,
  budget: WorkBudget,
): AsyncGenerator<Pick<PolicyFailure, 'chaincode' | 'collection' | 'key'> & { readonly policy: Policy }> {
  const compiler = new EndorsementPolicies(config)
  // Half a definition is of no use, and only the channel's members together can make one costly.
  const getMany = async (namespace: string, keys: readonly string[]) =>
    (await past.valuesBefore(namespace, keys, at, new WorkBudget(Number.POSITIVE_INFINITY))).map((value) => value ?? undefined)
  const policiesOf = async (chaincode: string): Promise<ChaincodePolicies | undefined> => {
    if (isLifecycle(chaincode)) return compiler.ofLifecycle()
    const definition = await readDefinition({ getMany }, chaincode)
    return definition && compiler.ofChaincode(definition)
  }
  const invoked = action.chaincodeAction.chaincodeId?.name ?? ''
  const changes = changesOf(action.rwset()).take(MAX_LIST_ITEMS).toArray()
  const metadata = await past.metadataBefore(changes, at, budget)
  for (const chaincode of new Set([invoked, ...changes.map((change) => change.chaincode)])) {
    const policies = await policiesOf(chaincode)
    if (policies === undefined) continue
    if (!changes.some((change) => change.chaincode === chaincode)) yield { chaincode, policy: policies.chaincode }
    for (const [index, { collection, key, ...change }] of changes.entries()) {
      if (change.chaincode !== chaincode || index >= metadata.length) continue
      await budget.spend(metadata[index]?.length ?? 0)
      const ofKey = metadata[index] && keyPolicy(metadata[index])
      const general = collection === undefined ? policies.chaincode : (policies.collection(collection) ?? UNKNOWN_COLLECTION)
      if (ofKey !== undefined) yield { chaincode, collection, key: clipped(key), policy: compiler.ofKey(ofKey) }
      else yield { chaincode, collection, policy: general }
    }
  }
}
