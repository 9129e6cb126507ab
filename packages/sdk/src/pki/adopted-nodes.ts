// The node folders of organizations whose CA is elsewhere. Heddle issues nothing for them: it copies what their own folder has.

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { readCertificate } from '@heddle/api/internal/model/pem'
import type { ServiceConfig } from '@heddle/core/internal/config/definition'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { authoritiesOf, readTlsPair } from './adopted-folder.ts'
import { checkMspOwner } from './existing-material.ts'
import { hasKey, type OrganizationIdentities } from './identities.ts'
import { replaceMspIdentity, writeMspFolder } from './msp-folder.ts'
import { memberPath, organizationPath } from './organization-path.ts'

/**
 * Copies the identity and the TLS certificate of each node whose key is on this machine to `nodes/NAME`.
 *
 * @throws CaError CA_BAD_FOLDER if a node serves clients but has no TLS certificate for its advertised host
 */
export async function installAdoptedNodes(
  folder: string,
  identities: OrganizationIdentities,
  services: readonly ServiceConfig[],
): Promise<void> {
  const { name: organization, mspId } = identities
  const definition = identities.mspDefinition()
  for (const member of identities.all) {
    const { name, role } = member
    if ((role !== 'peer' && role !== 'orderer') || !hasKey(member)) continue
    const target = new DataFolder(folder).node(name)
    await checkMspOwner(join(target, 'msp'), mspId, authoritiesOf(definition))
    const service = services.find((each) => each.name === name)
    if (service !== undefined) {
      const source = join(memberPath(organizationPath(folder, role, organization), organization, role, name), 'tls')
      const bad = (problem: string) => new CaError('CA_BAD_FOLDER', `${name} serves clients, but ${problem}`, { folder: source })
      const [pair, chain] = [await readTlsPair(source, 'server'), identities.externalTlsChain]
      if (chain === undefined) throw bad(`the MSP of ${organization} has no TLS root; copy it to msp/tlscacerts`)
      if (pair === undefined) throw bad(`${source} has no TLS certificate with its key; enroll one at the CA of ${organization}`)
      const { host } = service.address
      if (!coversHost(pair.certificate, host)) {
        const names = readCertificate(pair.certificate).subjectAltName ?? 'no host'
        throw bad(
          `its TLS certificate in ${source} is for ${names}, not ${host}; use one of these hosts, or enroll a new certificate`,
        )
      }
      await writeFileAtomic(join(target, 'tls', 'ca.crt'), chain)
      await writeFileAtomic(join(target, 'tls', 'server.key'), pair.key, 0o600)
      for (const file of ['client.crt', 'client.key'].filter((each) => existsSync(join(source, each))))
        await writeFileAtomic(join(target, 'tls', file), await readFile(join(source, file)), 0o600)
      // Clients may have only the root.
      const certificates = [pair.certificate, ...(definition.tlsIntermediates ?? [])]
      await writeFileAtomic(join(target, 'tls', 'server.crt'), certificates.map((pem) => `${pem.trim()}\n`).join(''))
    }
    await writeMspFolder(join(target, 'msp'), definition)
    await replaceMspIdentity(join(target, 'msp'), member)
  }
}

/** Returns whether a TLS certificate (PEM) is for a host name or IP address. */
export function coversHost(certificate: string, host: string): boolean {
  const parsed = readCertificate(certificate)
  return (isIP(host) === 0 ? parsed.checkHost(host) : parsed.checkIP(host)) !== undefined
}
