import { systemRandom } from '@heddle/api/internal/environment/random'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import { systemClock } from '@heddle/api/utilities'
import { CONSORTIUM_ORDERING } from '@heddle/core/internal/config/defaults'
import type { ChannelDefinition, NetworkDefinition, PluginChoice } from '@heddle/core/internal/config/definition'
import { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'
import { checkCanOrder } from '../../compose/plugins/check-consenter.ts'
import { checkOrderers } from '../../compose/plugins/load-plugins.ts'
import { openIdentity } from '../../compose/plugins/open-identity.ts'
import { ordererNames } from '../../compose/plugins/ordering-setup.ts'
import { resolveConfig } from '../../config/resolve-config.ts'
import { checkBundles, type OrganizationBundle, parseBundle } from '../../pki/bundle.ts'
import { OrganizationIdentities } from '../../pki/identities.ts'
import { createGenesis } from '../channels/channel-registry.ts'
import { baseUrl } from '../create-network.ts'
import { validateConfigBlock } from './config-block.ts'

/** The options of {@link foundChannel}. `batch`, `capabilities`, `policies` and `acls` are those of a channel in network.yaml. */
export interface FoundChannelOptions extends Pick<ChannelDefinition, 'batch' | 'capabilities' | 'policies' | 'acls'> {
  /** The name of the channel. */
  readonly name: string
  /** The founding members. At least one must have orderers, and at least one must be in the application section. */
  readonly bundles: readonly OrganizationBundle[]
  /** The ordering plugin, which is checked but not started. Default: `raft`. */
  readonly ordering?: PluginChoice<'ordering'>
  /** The identity plugin of the members, which checks the block. Default: `x509`. */
  readonly identity?: PluginChoice<'identity'>
  /** The location from which a plugin's name is resolved: pass `import.meta.url`. Default: the working directory. */
  readonly base?: string | URL
}

/**
 * Creates the genesis block of a channel from public bundles. It needs no key and no data folder, so anyone can do it. Each call gives a
 * different block: all members must join with the same one.
 *
 * @throws ConsortiumError BUNDLE_INVALID, BUNDLE_PRIVATE_KEY, BUNDLE_CONFLICT; ConfigError for invalid options; PluginError, also if the
 * plugin cannot order this channel
 */
export async function foundChannel(options: FoundChannelOptions): Promise<Block> {
  // Bundles from code may never have been validated.
  const bundles = options.bundles.map((bundle, index) => parseBundle(JSON.stringify(bundle) ?? '', `bundle ${index + 1}`))
  checkBundles(bundles)
  const config = resolveConfig(definitionOf(bundles, options), { from: 'code', base: baseUrl(options.base) })
  const ordering = await loadPlugin('ordering', config.ordering, config.base)
  checkOrderers(config, ordering)
  const organizations = new Map(bundles.map((bundle) => [bundle.name, identitiesOf(bundle)]))
  const genesis = createGenesis(config, config.channels[0]!, ordering, organizations, new Map(), systemClock)
  // A block that no member could load or order must not be sent around.
  using identity = await openIdentity(config)
  await checkCanOrder(ordering, validateConfigBlock(genesis, identity.provider), ordererNames(config))
  return genesis
}

/** Describes the members as one network, so that the channel is validated and built like one in a file that lists them all. */
function definitionOf(bundles: readonly OrganizationBundle[], options: FoundChannelOptions): NetworkDefinition {
  const { name: channel, bundles: _, base: __, identity, ordering = CONSORTIUM_ORDERING[0].name, ...settings } = options
  const inSection = (section: 'application' | 'orderer', role: string) => {
    const members = bundles.filter(({ sections }) => sections.includes(section))
    if (members.length === 0)
      throw new NetworkError('NETWORK_BAD_ARGUMENT', `a channel needs an organization with ${role}s, but no bundle is from one`)
    return members.map(({ name, group, msp: { mspId }, nodes }) => ({
      name,
      mspId,
      group,
      labels: nodes.filter((node) => node.role === role).map((node) => node.name.slice(0, -name.length - 1)),
    }))
  }
  const nodes = bundles.flatMap((bundle) => bundle.nodes)
  return {
    organizations: inSection('application', 'peer').map(({ labels, ...rest }) => ({
      ...rest,
      peers: labels.length === 0 ? 0 : labels,
    })),
    orderers: inSection('orderer', 'orderer').map(({ name, labels, ...rest }) => ({
      ...rest,
      organization: name,
      nodes: labels,
    })),
    channels: { [channel]: settings },
    ordering,
    ...(identity !== undefined && { identity }),
    nodes: Object.fromEntries(nodes.map(({ name, address }) => [name, address])),
    services: Object.fromEntries(nodes.flatMap(({ name, service }) => (service === undefined ? [] : [[name, service]]))),
  }
}

function identitiesOf({ name: organization, msp, nodes }: OrganizationBundle): OrganizationIdentities {
  const { mspId } = msp
  const environment = { clock: systemClock, random: systemRandom(), deterministic: false }
  const identities = new OrganizationIdentities(organization, mspId, environment, msp)
  for (const { name, role, certificate } of nodes) {
    if (presentedCertificate(certificate).notAfter < systemClock.now())
      throw new ConsortiumError(
        'BUNDLE_INVALID',
        `the certificate of ${name} has expired; ${organization} must export a new bundle`,
      )
    identities.add({ name, mspId, role, certificate, privateKey: '', identity: serializeIdentity(mspId, certificate) })
  }
  return identities
}
