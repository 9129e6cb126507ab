import type { IdentityProvider } from '@heddle/api'
import { checkShape, type Schema } from '@heddle/api/internal/config/check-shape'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import { Block } from '@heddle/api/ledger'
import { FabricMSPConfig, MSPConfig, MSPRole } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { compileSignaturePolicy } from '@heddle/core/internal/channel/policy/signature-policy'
import { type MspDefinition, mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { type IdentitySource, openIdentity } from '../../compose/plugins/open-identity.ts'
import { VerifyError } from '../offline/errors.ts'

/** The content of a trust file, as JSON. It decides whose word counts, so it must not come from whoever presents a receipt. */
export interface ReceiptTrust {
  readonly channel: string
  /** A receipt for any other chaincode is refused. */
  readonly chaincodes: readonly string[]
  /** Whose signatures are required, such as `AND('Org1MSP.peer', 'Org2MSP.peer')`. Only peers count, whatever role it names. */
  readonly policy: string
  /**
   * Whose peers must have endorsed the transaction itself. A valid transaction can have a made-up result, if it writes only what one
   * organization controls. Default: `policy`.
   */
  readonly executionPolicy?: string
  /** The organizations, with their roots and revocation lists in PEM. */
  readonly members: readonly MspDefinition[]
}

/** The options of `receiptTrust`. */
export interface ReceiptTrustOptions extends IdentitySource {
  readonly chaincodes: readonly string[]
  /** Default: a peer of more than half of the organizations. */
  readonly policy?: string | undefined
  /** Default: `policy`, or a peer of more than half of the organizations. */
  readonly executionPolicy?: string | undefined
}

const TEXT = { type: 'string', minLength: 1 } as const
const TEXTS = { type: 'array', items: TEXT } as const
/** A misspelled `revocationLists` must not pass for an empty one. */
const closed = (properties: Record<string, Schema>, required: readonly string[]): Schema => ({
  type: 'object',
  properties,
  required,
  additionalProperties: false,
})
const MEMBER = closed(
  {
    mspId: TEXT,
    roots: TEXTS,
    intermediates: TEXTS,
    revocationLists: TEXTS,
    nodeOus: {},
    organizationalUnits: { type: 'array' },
  },
  ['mspId', 'roots'],
)
const FIELDS = {
  channel: TEXT,
  chaincodes: { ...TEXTS, minItems: 1 },
  policy: TEXT,
  members: { type: 'array', items: MEMBER, minItems: 1 },
} as const
const SCHEMA = closed({ ...FIELDS, executionPolicy: TEXT }, Object.keys(FIELDS))

/**
 * Returns the trust file for a channel's organizations. It believes the block, so get that from a peer that you trust, or compare those of
 * several members. Make a new file after an organization has revoked a certificate or changed its roots.
 *
 * @param configBlock the channel's latest config block, of Heddle or of Fabric
 * @throws VerifyError VERIFY_BAD_TRUST; ChannelError, DecodeError
 */
export async function receiptTrust(configBlock: Uint8Array, options: ReceiptTrustOptions): Promise<ReceiptTrust> {
  using identity = await openIdentity(options)
  const { channel, organizations, mspDefinitions } = channelConfigFromBlock(Block.decode(configBlock), identity.provider)
  const members = organizations.application.flatMap(({ mspId }) => definitionOf(mspDefinitions.get(mspId)!) ?? [])
  const peers = members.map(({ mspId }) => `'${mspId}.peer'`)
  const majority = `OutOf(${(peers.length >> 1) + 1}, ${peers.join(', ')})`
  const { chaincodes, policy = majority, executionPolicy = policy === majority ? policy : `OR(${policy}, ${majority})` } = options
  const trust = { channel, chaincodes, policy, executionPolicy, members }
  loadTrust(trust, identity.provider)
  return trust
}

/** @throws VerifyError VERIFY_BAD_TRUST */
export function loadTrust(trust: ReceiptTrust, provider: IdentityProvider) {
  try {
    const [problem] = checkShape(SCHEMA, trust)
    if (problem !== undefined) throw new Error(`${problem.path}: ${problem.message}`)
    const membership = provider.createMembership(trust.members.map(mspConfig), { ed25519: true })
    const compile = (text: string) => {
      const envelope = parseSignaturePolicy(text)
      for (const { mspIdentifier } of envelope.identities.map(({ principal }) => MSPRole.decode(principal)))
        if (!trust.members.some(({ mspId }) => mspId === mspIdentifier)) throw new Error(`${mspIdentifier} is not a member`)
      const policy = compileSignaturePolicy(envelope, membership)
      if (policy.evaluate([])) throw new Error(`the policy ${text} requires no signature`)
      return policy
    }
    return { membership, policy: compile(trust.policy), executionPolicy: compile(trust.executionPolicy ?? trust.policy) }
  } catch (cause) {
    throw new VerifyError('VERIFY_BAD_TRUST', `the trust file is unusable: ${messageOf(cause)}`, {}, { cause })
  }
}

/** Returns what decides whether a certificate is a peer's. Undefined for an MSP that is not X.509, which has no peers. */
function definitionOf(serialized: Uint8Array): MspDefinition | undefined {
  const { type, config } = MSPConfig.decode(serialized)
  if (type !== 0) return undefined
  const {
    name,
    rootCerts,
    intermediateCerts,
    revocationList,
    organizationalUnitIdentifiers,
    fabricNodeOus: ous,
  } = FabricMSPConfig.decode(config)
  const roles = {
    client: ous?.clientOuIdentifier,
    peer: ous?.peerOuIdentifier,
    admin: ous?.adminOuIdentifier,
    orderer: ous?.ordererOuIdentifier,
  }
  const units = Object.entries(roles).flatMap(([role, ou]) =>
    ou?.organizationalUnitIdentifier ? [[role, ou.organizationalUnitIdentifier]] : [],
  )
  const certifier = roles.peer?.certificate.length ? { certifier: utf8Text(roles.peer.certificate) } : {}
  return {
    mspId: name,
    roots: rootCerts.map(utf8Text),
    intermediates: intermediateCerts.map(utf8Text),
    revocationLists: revocationList.map(utf8Text),
    nodeOus: ous?.enable === true && { ...Object.fromEntries(units), ...certifier },
    organizationalUnits: organizationalUnitIdentifiers.map((ou) => ({
      unit: ou.organizationalUnitIdentifier,
      certificate: utf8Text(ou.certificate),
    })),
  }
}
