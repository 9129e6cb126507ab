// What the backend does for a person who signs in the browser. It never has that person's key.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { relay } from '@heddle/rest'
import type { Network } from '@heddle/sdk'
import { receiptTrust } from '@heddle/sdk/admin'
import type { FastifyInstance } from 'fastify'
import { LETTERS } from '../client.ts'
import { EXPORTER_BANK, IMPORTER_BANK } from '../organizations.ts'
import { ENROLL_PATH, type Enrollment, type EnrollmentRequest, NAME_PATTERN, RELAY_PATH } from './protocol.ts'

const REQUEST = {
  type: 'object',
  properties: { name: { type: 'string', pattern: `^${NAME_PATTERN}$` }, request: { type: 'string', maxLength: 4096 } },
  required: ['name', 'request'],
}

/** Adds the enrollment and the relay of the importer's bank. */
export async function addSigningRoutes(app: FastifyInstance, network: Network, channel: string): Promise<void> {
  const { name: organization } = network.config.organizations.find(({ mspId }) => mspId === IMPORTER_BANK)!
  const peer = network.peers.find(({ mspId }) => mspId === IMPORTER_BANK)!.host
  await app.register(relay, { prefix: RELAY_PATH, peer, channel, chaincodes: [LETTERS.name] })

  // A real bank takes the name from the person's session. Whoever can call this route can act for the bank.
  app.post<{ Body: EnrollmentRequest }>(ENROLL_PATH, { schema: { body: REQUEST } }, ({ body }): Enrollment => {
    const registration = { enrollmentId: body.name, role: 'client' } as const
    const { certificate } = network.organization(organization).authority.issue(registration, { request: body.request })
    return { channel, certificate }
  })
}

/** Writes the file with which an outsider verifies receipts, and returns its path. A regulator would get it from the members themselves. */
export async function writeTrustFile(network: Network, channel: string): Promise<string> {
  const { identity, base, folder } = network.config
  // The example never updates the organizations, so the genesis block has their current roots.
  const block = (await network.channel(channel).block(0))!.encode()
  const policy = `AND('${IMPORTER_BANK}.peer', '${EXPORTER_BANK}.peer')`
  const trust = await receiptTrust(block, { identity, base, chaincodes: [LETTERS.name], policy })
  const path = join(folder!, 'trust.json')
  await writeFile(path, `${JSON.stringify(trust, null, 2)}\n`)
  return path
}
