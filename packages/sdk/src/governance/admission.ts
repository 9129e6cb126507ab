import { formatAddress } from '@heddle/api/internal/model/address'
import type { Config } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
import { presentedCertificate } from '@heddle/identity-x509'
import { addOrdererOrganization, addOrganization } from '../channel-config/edit-config.ts'
import { applicationOrganizationOf, ordererOrganizationOf } from '../network/channels/bundle-definitions.ts'
import type { OrganizationBundle } from '../pki/bundle.ts'
import { checkBundles } from '../pki/bundle.ts'
import { type ChannelMember, channelMembers, mspOf } from './channel-members.ts'

/**
 * Adds an organization from its bundle. Its orderers are listed but do not become consenters: they must fetch the chain first, or the
 * others would wait for them.
 *
 * @param current the channel before any edit, so that an update cannot replace a member by removing it and adding a look-alike
 * @param allowConflicts skips the comparison with what members write alone, by which one could otherwise keep any newcomer out
 * @throws ConsortiumError BUNDLE_CONFLICT, CONSORTIUM_CHANGED_ROOT
 */
export function withBundle(edited: Config, bundle: OrganizationBundle, current: ChannelConfig, allowConflicts: boolean): Config {
  for (const member of channelMembers(current)) {
    const known = bundleOf(member, current)
    if (member.mspId === bundle.msp.mspId) throw alreadyMember(bundle, known, current.channel)
    checkBundles([{ ...known, msp: { mspId: member.mspId, roots: [] }, nodes: [] }, bundle])
    if (!allowConflicts) checkOwnEntries(known, bundle)
  }
  let config = edited
  if (bundle.sections.includes('application')) config = addOrganization(config, applicationOrganizationOf(bundle))
  if (bundle.sections.includes('orderer')) config = addOrdererOrganization(config, ordererOrganizationOf(bundle))
  return config
}

function checkOwnEntries(member: OrganizationBundle, newcomer: OrganizationBundle): void {
  try {
    checkBundles([member, newcomer])
  } catch (cause) {
    if (!(cause instanceof ConsortiumError) || cause.code !== 'BUNDLE_CONFLICT') throw cause
    const message = `${cause.message}; if ${member.name} has copied it, use --allow-conflicts`
    throw new ConsortiumError('BUNDLE_CONFLICT', message, cause.data, { cause })
  }
}

function alreadyMember(bundle: OrganizationBundle, known: OrganizationBundle, channel: string): ConsortiumError {
  const { mspId } = bundle.msp
  const keysOf = ({ msp }: OrganizationBundle) =>
    msp.roots
      .map((pem) => presentedCertificate(pem).publicKey)
      .sort()
      .join()
  if (keysOf(bundle) === keysOf(known)) {
    const message = `channel ${channel} already has the MSP ID ${mspId}; ${known.name} changes its own nodes with --addresses and --add ORDERER`
    return new ConsortiumError('BUNDLE_CONFLICT', message, { mspId })
  }
  const message = `the bundle of ${bundle.name} has the MSP ID ${mspId} of the member ${known.name}, but another root certificate`
  return new ConsortiumError('CONSORTIUM_CHANGED_ROOT', message, { mspId })
}

/** Returns what a member claims, in the form that `checkBundles` compares. */
function bundleOf({ name, mspId, section, nodes }: ChannelMember, channel: ChannelConfig): OrganizationBundle {
  const { rootCerts, intermediateCerts } = mspOf(channel, { section, name })
  const pems = (all: readonly Uint8Array[]) => all.map((each) => Buffer.from(each).toString())
  return {
    format: 'heddle-organization',
    version: 1,
    name,
    group: name,
    sections: [section],
    msp: { mspId, roots: pems(rootCerts), intermediates: pems(intermediateCerts) },
    nodes: nodes.map(({ name: node, address, service, certificate }) => ({
      name: node,
      role: section === 'orderer' ? 'orderer' : 'peer',
      address: formatAddress(address),
      ...(service && { service: formatAddress(service) }),
      certificate,
    })),
  }
}
