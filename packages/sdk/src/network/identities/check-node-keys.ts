import { ConfigError } from '@heddle/api/internal/config/errors'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import type { OrganizationIdentities } from '../../pki/identities.ts'

const REMEDY = {
  new: "give the channel `capabilities: ['V3_0']`",
  existing: 'first add V3_0 to /Channel/Capabilities with a config update',
  block: 'once a config update has added V3_0 to /Channel/Capabilities, join with that config block or a later one',
}

/**
 * Refuses nodes with Ed25519 keys for a channel without the capability V3_0. They would start, but no other node would accept their signatures.
 *
 * @param source where the capabilities come from, which decides the advice
 * @throws ConfigError CONFIG_CONTRADICTION
 */
export function checkNodeKeys(
  channel: string,
  capabilities: ReadonlySet<string>,
  source: keyof typeof REMEDY,
  nodes: readonly { readonly name: string; readonly certificate: string }[],
): void {
  if (capabilities.has('V3_0')) return
  const node = nodes.find(
    ({ certificate }) => certificate !== '' && presentedCertificate(certificate).keyType === 'ed25519',
  )?.name
  if (node === undefined) return
  const message = `${node} has an Ed25519 key, but channel ${channel} lacks the capability V3_0; ${REMEDY[source]}, or enroll it with a P-256 key`
  throw new ConfigError('CONFIG_CONTRADICTION', message, { node, channel })
}

/** Returns an organization's administrator for {@link checkNodeKeys}, if it is known here. A majority may need it, even if it has no nodes. */
export function administratorOf(organization: OrganizationIdentities | undefined) {
  const certificate = organization?.find('admin')?.certificate
  return certificate === undefined ? [] : [{ name: `the administrator of ${organization!.mspId}`, certificate }]
}
