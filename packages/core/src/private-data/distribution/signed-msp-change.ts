// What the administrators of a member have agreed to when they signed a config update.

import { isDeepStrictEqual } from 'node:util'
import type { IdentityProvider } from '@heddle/api'
import type { Membership, SignedData } from '@heddle/api/identity'
import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ConfigUpdateEnvelope,
  decoded,
  Envelope,
  FabricMSPConfig,
  MSPConfig,
  MSPRoleType,
  SerializedIdentity,
  sha256Hex,
} from '@heddle/api/model'
import { verifiedIdentities } from '../../channel/policy/signed-data.ts'
import { signedData } from '../../channel/update/authorize-update.ts'

/** The fields of an MSP whose entries are added and removed one by one. */
const LISTS = ['rootCerts', 'intermediateCerts', 'admins', 'revocationList', 'tlsRootCerts', 'tlsIntermediateCerts'] as const

/** Returns the signatures of a valid config update, by the MSP ID that each signer claims. They are not verified. */
export function signaturesByMsp(envelope: Envelope): ReadonlyMap<string | undefined, readonly SignedData[]> {
  const update = ConfigUpdateEnvelope.decode(new EnvelopeView(Envelope.encode(envelope)).data)
  return Map.groupBy(signedData(update), ({ identity }) => decoded(() => SerializedIdentity.decode(identity).mspid))
}

/**
 * Whether an administrator of a membership has made one of the signatures. The role decides and not the channel's policies, because the
 * other members can rewrite those.
 */
export async function isSignedByAdministrator(
  signatures: readonly SignedData[],
  membership: Membership,
  provider: IdentityProvider,
): Promise<boolean> {
  const signers = await verifiedIdentities(membership, provider, signatures)
  return signers.some((signer) => membership.satisfies(signer, rolePrincipal(signer.mspId, MSPRoleType.ADMIN)))
}

/**
 * Applies the difference between two definitions of an MSP to the trusted one. All are serialized msp.MSPConfigs.
 *
 * An update always carries the whole definition. If others have slipped a root into `before`, the member's next revocation list comes
 * with that root and with the member's signature. The signature therefore counts only for what the update changes.
 *
 * @param before undefined if the update readmits the MSP
 */
export function applySignedChange(trusted: Uint8Array, before: Uint8Array | undefined, after: Uint8Array): Uint8Array {
  if (before === undefined || Buffer.compare(before, trusted) === 0) return after
  const [base, from, to] = [trusted, before, after].map(fieldsOf)
  // An identity plugin's own format cannot be taken apart.
  if (base === undefined || from === undefined || to === undefined) return trusted
  const merged = { ...to }
  for (const field of differences(base, from)) Object.assign(merged, { [field]: base[field] })
  for (const field of LISTS) {
    const [wasTrusted, wasListed, isListed] = [base, from, to].map((msp) => new Set(msp[field].map((entry) => sha256Hex(entry))))
    merged[field] = [
      ...to[field].filter((entry) => wasTrusted!.has(sha256Hex(entry)) || !wasListed!.has(sha256Hex(entry))),
      // The others have dropped these, so the member has not agreed to their removal.
      ...base[field].filter((entry) => !wasListed!.has(sha256Hex(entry)) && !isListed!.has(sha256Hex(entry))),
    ]
  }
  return differences(merged, to).length === 0 ? after : MSPConfig.encode({ config: FabricMSPConfig.encode(merged) })
}

/**
 * Adds the revocation lists of a later definition to the trusted one. They are the only change that needs no signature to count, because
 * only the member's CAs can make them, and they give no access. Even the removal of a CA can give some.
 */
export function withRevocationsOf(trusted: Uint8Array, after: Uint8Array): Uint8Array {
  const [base, to] = [trusted, after].map(fieldsOf)
  if (base === undefined || to === undefined) return trusted
  const listed = new Set(to.revocationList.map((list) => sha256Hex(list)))
  const revocationList = [...base.revocationList.filter((list) => !listed.has(sha256Hex(list))), ...to.revocationList]
  const merged = { ...base, revocationList }
  return differences(merged, to).length === 0 ? after : MSPConfig.encode({ config: FabricMSPConfig.encode(merged) })
}

/** Returns the names of the fields in which two definitions differ; none if either has an identity plugin's own format. */
export function changedFields(trusted: Uint8Array, current: Uint8Array): string[] {
  const [from, to] = [trusted, current].map(fieldsOf)
  return from === undefined || to === undefined ? [] : differences(from, to)
}

function differences(a: FabricMSPConfig, b: FabricMSPConfig): (keyof FabricMSPConfig)[] {
  const fields = Object.keys({ ...a, ...b }) as (keyof FabricMSPConfig)[]
  return fields.filter((field) => !isDeepStrictEqual(a[field], b[field]))
}

/** The copy makes all byte fields instances of one class, which `isDeepStrictEqual` requires of equal values. */
function fieldsOf(definition: Uint8Array): FabricMSPConfig | undefined {
  return fabricMspOf(new Uint8Array(definition), 'a member')
}
