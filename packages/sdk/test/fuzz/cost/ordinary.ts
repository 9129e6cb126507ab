// The seeds of the search: what an honest client of a small application sends. None of them is large or unusual.
import { createHash } from 'node:crypto'
import * as model from '@heddle/api/model'
import { defineChaincode, type Network } from '@heddle/sdk'
import { descendants, find, jsonContent, type Node, parse, type Resolver } from './tree.ts'

/** A request that the member sends after it has perhaps changed its own part of the channel config. */
export interface Single {
  readonly kind: 'transaction' | 'proposal'
  readonly request: Node
  readonly update?: { readonly group: Node; readonly envelope: Node }
}

export interface Step {
  /** The ordinary transaction from which it descends. */
  readonly name: string
  readonly request: Node
  /** How often it is sent. Each round continues the distinct lists of the one before, and so names further keys. */
  rounds: number
}

/** Transactions that meet what the earlier ones have stored, in a network that has seen no other input. */
export interface Sequence {
  readonly kind: 'sequence'
  readonly steps: Step[]
}

export type Input = Single | Sequence

export const CHANNEL = 'main'
const ANY_MEMBER = "OR('VictimMSP.member', 'MalloryMSP.member')"
const KEY = 'key'
export const OWNER = 'alice'
const VALUE = JSON.stringify({ owner: OWNER, size: 5, parts: [1, 2], color: 'blue' })

const role = (mspIdentifier: string, role = 0) => ({ principal: model.MSPRole.encode({ mspIdentifier, role }) })
/** The key's owner, the member, or a peer of the other organization may write the key. */
const KEY_POLICY = model.SignaturePolicyEnvelope.encode({
  rule: { nOutOf: { n: 1, rules: [{ signedBy: 0 }, { nOutOf: { n: 1, rules: [{ signedBy: 2 }, { signedBy: 1 }] } }] } },
  identities: [
    role('OwnerMSP'),
    role('MalloryMSP'),
    {
      principalClassification: model.MSPPrincipalClassification.COMBINED,
      principal: model.CombinedPrincipal.encode({ principals: [role('VictimMSP'), role('VictimMSP', model.MSPRoleType.PEER)] }),
    },
  ],
})

const chaincode = defineChaincode({
  async put(stub) {
    await stub.getState('absent')
    await stub.putState(KEY, VALUE)
    stub.setEvent('changed', Buffer.from(KEY))
  },
  async protect(stub) {
    await stub.putState(KEY, VALUE)
    await stub.setStateValidationParameter(KEY, KEY_POLICY)
  },
  async list(stub) {
    for await (const { key } of stub.getStateByRange('a', 'y')) await stub.getState(key)
    await stub.putState('Listed', VALUE)
  },
  async hide(stub) {
    await stub.getPrivateData('shared', 'absent')
    await stub.putPrivateData('shared', KEY, VALUE)
  },
  async hideAndProtect(stub) {
    await stub.putPrivateData('shared', KEY, VALUE)
    await stub.setPrivateDataValidationParameter('shared', KEY, KEY_POLICY)
  },
  get: (stub) => stub.getState(KEY),
  restrict: (stub) => stub.setStateValidationParameter(KEY, KEY_POLICY),
  remove: (stub) => stub.deleteState(KEY),
  lend: (stub) => stub.putPrivateData('brief', KEY, VALUE),
  purge: (stub) => stub.purgePrivateData('shared', KEY),
  wait: (stub) => stub.putState('Waited', VALUE),
})

const collection = { policy: ANY_MEMBER, requiredPeerCount: 0 }
export const ASSETS = {
  chaincode,
  endorsement: ANY_MEMBER,
  collections: [
    { ...collection, name: 'brief', blockToLive: 1 },
    { ...collection, name: 'shared', blockToLive: 1_000_000, endorsementPolicy: { signaturePolicy: ANY_MEMBER } },
  ],
}
export const INDEXES = [
  { name: 'byOwner', fields: ['owner', 'parts'] },
  { name: 'hiddenByOwner', fields: ['owner', 'parts'], collection: 'shared' },
]

/** The lives of a key, and of the chaincode's definition. */
const STORIES = [
  ['protect', 'get', 'put'],
  ['put', 'get', 'list', 'restrict', 'put', 'remove', 'list'],
  ['hideAndProtect', 'hide'],
  ['hide', 'hide', 'purge'],
  ['lend', 'wait', 'wait'],
  ['define', 'hide', 'put'],
]
export const BEGINNINGS = STORIES.map(([first]) => first)

const inTransaction: Resolver = (field, siblings, keys) => {
  const key = siblings[0]?.text ?? keys.at(-1) ?? ''
  if (field === 'common.Payload.data') return model.Transaction
  if (field === 'common.MSPPrincipal.principal') return siblings.length > 0 ? model.CombinedPrincipal : model.MSPRole
  if (field === 'kvrwset.KVWrite.value' && key.startsWith('namespaces/fields/')) return model.LifecycleStateData
  if (field !== 'lifecycle.StateData.bytes' || key.endsWith('/EndorsementInfo')) return undefined
  return key.endsWith('/Collections') ? model.CollectionConfigPackage : model.ChaincodeValidationInfo
}

const inProposal: Resolver = (field) =>
  ({ 'protos.Proposal.header': model.Header, 'protos.Proposal.payload': model.ChaincodeProposalPayload })[field]

const PREIMAGES = new Map([KEY, VALUE].map((text) => [createHash('sha256').update(text).digest().toString('latin1'), text]))

/** Parses a transaction into a form that stays valid whatever is stored, and in which its private data and its JSON can change. */
function stepOf(name: string, payload: Uint8Array): Step {
  const request = parse(model.Payload, payload, inTransaction)
  for (const { node, parent } of descendants(request)) {
    if (PREIMAGES.has(node.text!)) Object.assign(node, { text: PREIMAGES.get(node.text!), isHashed: true })
    if (node.text === VALUE) Object.assign(node, jsonContent(VALUE))
    if (node.name.endsWith('.pvtRwsetHash')) delete node.text
    // Each key has another owner.
    if (node.text === 'OwnerMSP') node.isDistinct = true
    if (/\.(reads|hashedReads)$/.test(node.name) && !namesKey(node))
      parent.fields = parent.fields!.filter((each) => each !== node)
  }
  return { name, request, rounds: 1 }
}

/** Whether a node is a read or a write of the key that the steps of a sequence share. */
export const namesKey = (node: Node): boolean => node.name.startsWith('kvrwset.') && node.fields?.[0]?.text === KEY

/** Whether a node defines or uses the collection that the steps of a sequence share. */
export const namesCollection = (node: Node): boolean =>
  /\.(config|collectionHashedRwset)$/.test(node.name) && (find(node, '.collectionName') ?? find(node, '.name'))?.text === 'shared'

/** Returns the transaction with which the organizations have defined the chaincode. */
async function definitionIn(network: Network): Promise<Uint8Array> {
  for (let number = 1; ; number++) {
    const { payload } = (await network.channel(CHANNEL).block(number))!.envelope(0)
    if (Buffer.from(payload).includes('CommitChaincodeDefinition')) return payload
  }
}

/** Lets the member's peer endorse ordinary calls, and returns what the member would send. Nothing is submitted. */
export async function ordinaryInputs(network: Network): Promise<{ singles: Single[]; sequences: Sequence[] }> {
  await network.peer('peer0.mallory').start()
  const contract = network.gateway('Mallory').contract('assets')
  const payloads = new Map([['define', await definitionIn(network)]])
  const singles: Single[] = []
  const alone = ['put', 'protect', 'list', 'hide']
  for (const name of [...alone, ...STORIES.flat()]) {
    if (payloads.has(name)) continue
    const proposal = contract.newProposal(name, {
      arguments: ['argument'],
      transient: { secret: 'value' },
      endorsingOrganizations: ['MalloryMSP'],
    })
    const { proposalBytes } = model.ProposedTransaction.decode(proposal.getBytes()).proposal!
    const { payload } = model.PreparedTransaction.decode((await proposal.endorse()).getBytes()).envelope!
    payloads.set(name, payload)
    if (alone.includes(name)) singles.push({ kind: 'transaction', request: parse(model.Payload, payload, inTransaction) })
    if (name === 'put' || name === 'hide')
      singles.push({ kind: 'proposal', request: parse(model.Proposal, proposalBytes, inProposal) })
  }
  await network.peer('peer0.mallory').stop()
  const sequences = STORIES.map(
    (names): Sequence => ({ kind: 'sequence', steps: names.map((name) => stepOf(name, payloads.get(name)!)) }),
  )
  return { singles, sequences }
}
