import { join } from 'node:path'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { formatAddress } from '@heddle/api/internal/model/address'
import { encodePem, pemBlocks } from '@heddle/api/internal/model/pem'
import { splitRevocationLists } from '@heddle/api/internal/model/revocation-lists'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { MspDefinition } from '@heddle/identity-x509/internal/ca/msp-definition'
import { BUNDLE_FORMAT, BUNDLE_VERSION, type OrganizationBundle, parseBundle } from '../../pki/bundle.ts'
import { findMspMaterial, readCertificate } from '../../pki/existing-material.ts'
import { readMspFolder } from '../../pki/msp-folder.ts'
import { organizationPath } from '../../pki/organization-path.ts'
import { readPublic } from '../../pki/prepared-folder.ts'
import { listedNodes } from '../channels/channel-definition.ts'
import { unknownName } from '../unknown-name.ts'

/**
 * Returns the public bundle of an organization in a prepared data folder. Write it with `JSON.stringify`. It uses no private key, and
 * works while the nodes run.
 *
 * @param organization needed only if the configuration lists several
 * @throws NetworkError NETWORK_NOT_PREPARED, NETWORK_UNKNOWN_NAME; ConsortiumError BUNDLE_INVALID if others could not use the bundle,
 * for example because a node has a wildcard address
 */
export async function exportBundle(config: NetworkConfig, organization?: string): Promise<OrganizationBundle> {
  const { name, group, mspId } = chooseOrganization(config, organization)
  const { folder } = config
  if (folder === undefined)
    throw new NetworkError('NETWORK_NOT_PREPARED', 'an in-memory network has no bundle; set storage.folder')
  const prepared = await readPublic(folder)
  const found = prepared.organizations.find(({ definition }) => definition.mspId === mspId)
  if (found === undefined) throw new NetworkError('NETWORK_NOT_PREPARED', `${folder} has no certificate of ${name}`, { name })

  // Revocations and renewals since the folder was prepared are not in `public/`.
  const own = join(organizationPath(folder, 'peer', name), 'msp')
  const current = (await findMspMaterial(own)) === undefined ? found.definition : (await readMspFolder(own, mspId)).definition
  const certificateOf = await nodeCertificates(folder, mspId)
  const has = (all: readonly { readonly name: string }[]): boolean => all.some((each) => each.name === name)
  const tlsRoots = found.definition.tlsRoots ?? (found.tlsRoot === undefined ? [] : [found.tlsRoot])
  const bundle = {
    format: BUNDLE_FORMAT,
    version: BUNDLE_VERSION,
    name,
    group,
    sections: [...(has(config.organizations) ? ['application'] : []), ...(has(config.orderers) ? ['orderer'] : [])],
    msp: withSingleBlocks({ ...found.definition, tlsRoots, revocationLists: current.revocationLists ?? [] }),
    nodes: (['peer', 'orderer'] as const).flatMap((role) =>
      listedNodes(config, name, role, certificateOf).map((node) => ({
        name: node.name,
        role,
        address: formatAddress(node.address),
        service: node.service && formatAddress(node.service),
        certificate: node.certificate,
      })),
    ),
  }
  return parseBundle(JSON.stringify(bundle), `the bundle of ${name}`)
}

/** Returns a function that gives the current certificate (PEM) of an organization's node, or throws NETWORK_NOT_PREPARED. */
export async function nodeCertificates(folder: string, mspId: string): Promise<(node: string) => string> {
  const certificates = new Map<string, string>()
  for (const node of (await readPublic(folder)).nodes.filter((each) => each.mspId === mspId)) {
    const renewed = await readCertificate(join(new DataFolder(folder).msp(node.name), 'signcerts', 'cert.pem'))
    certificates.set(node.name, renewed === undefined ? blocksOf([node.certificate])[0]! : encodePem('CERTIFICATE', renewed.raw))
  }
  return (node) => {
    if (certificates.has(node)) return certificates.get(node)!
    throw new NetworkError('NETWORK_NOT_PREPARED', `${folder} has no certificate of ${node}`, { name: node })
  }
}

/**
 * Returns the named organization of a configuration, or else its only one.
 *
 * @throws NetworkError
 */
export function chooseOrganization({ organizations, orderers }: NetworkConfig, wanted: string | undefined) {
  const all = [...organizations, ...orderers]
  const names = [...new Set(all.map(({ name }) => name))]
  if (wanted === undefined && names.length > 1)
    throw new NetworkError(
      'NETWORK_BAD_ARGUMENT',
      `the configuration lists several organizations; choose one of ${names.join(', ')}`,
    )
  const found = all.find(({ name }) => name === (wanted ?? names[0]))
  if (found === undefined) throw unknownName('organization', wanted!, names)
  return found
}

/** A file in an MSP folder may hold a chain of certificates, or text around them. */
function blocksOf(files: readonly string[]): readonly string[] {
  return [
    ...new Set(
      files.flatMap(splitRevocationLists).flatMap((text) => pemBlocks(text).map(({ kind, bytes }) => encodePem(kind, bytes))),
    ),
  ]
}

function withSingleBlocks({ mspId, nodeOus, organizationalUnits = [], ...lists }: MspDefinition): MspDefinition {
  const first = (text: string): string => blocksOf([text])[0]!
  return {
    mspId,
    roots: [],
    ...Object.fromEntries(
      Object.entries(lists).flatMap(([name, files]) => (files.length === 0 ? [] : [[name, blocksOf(files)]])),
    ),
    ...(nodeOus === undefined ? {} : { nodeOus }),
    ...(nodeOus && nodeOus.certifier !== undefined ? { nodeOus: { ...nodeOus, certifier: first(nodeOus.certifier) } } : {}),
    ...(organizationalUnits.length === 0
      ? {}
      : { organizationalUnits: organizationalUnits.map(({ unit, certificate }) => ({ unit, certificate: first(certificate) })) }),
  }
}
