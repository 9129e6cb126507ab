import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { presentedCertificate } from '@heddle/identity-x509'
import { loadConfigFile, type NetworkConfig } from '@heddle/sdk'
import { mspFolderOf, readMspFolder } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { callService } from '../network/ca-service.ts'
import { withCommandErrors } from '../network/client.ts'
import { openChain } from '../network/open-chain.ts'
import { runningPublisher } from '../network/running-ca.ts'
import { organizationsOf } from '../network/selection.ts'
import type { Output } from '../output.ts'
import { readPemInput } from '../read-input.ts'
import { type AuthorityOptions, caBody, decoded, serviceInfo, serviceOf, withAuthority } from './ca.ts'
import { update } from './channel-update.ts'

export interface RevokeOptions extends AuthorityOptions {
  readonly reason?: string
}

/** Fabric CA's ErrCertAlreadyRevoked. */
const ALREADY_REVOKED = 66

/** What a CA has revoked. Channels know nothing of it yet. */
interface Revoked {
  /** The CA's new revocation list (PEM). */
  readonly crl: string
  /** The CA's organization, if the network file has it. */
  readonly organization: string | undefined
  readonly isNode: boolean
}

/** The identity or certificate that the user has named. */
interface Target {
  readonly name: string
  readonly certificate: string | undefined
  readonly serial: string
}

/**
 * Revokes certificates at their CA and, for a user, on the organization's channels. A node needs a new key first, or the channel would
 * lose it, so its operator updates the channels later.
 *
 * @throws CommandError COMMAND_REVOCATION_PENDING if a channel still accepts the user
 */
export async function revoke(name: string, options: RevokeOptions, output: Output): Promise<void> {
  const certificate = /\.(pem|crt|cer)$/i.test(name) ? readPemInput(name) : undefined
  const presented = certificate === undefined ? undefined : presentedCertificate(certificate)
  const serial = presented?.serialNumber ?? name.replaceAll(':', '').toLowerCase()
  const target = { name: presented?.commonName ?? name, certificate, serial }
  const { crl, organization, isNode } = await (options.url === undefined ? revokeInFolder : revokeAtService)(target, options)
  const command = `heddle channel update --crl ${options.url === undefined ? organization : `${organization ?? 'ORGANIZATION'}=FILE`}`
  if (isNode)
    return options.json === true
      ? output.json({ event: 'revoked', name, crl, channels: [] })
      : output.print(`revoked ${name}; once it has a new key, update each channel with \`${command}\`\n`)
  const { channels, problems } =
    organization === undefined
      ? {
          channels: [],
          problems: [`${options.config} is missing, or its data folder has no administrator of this CA's organization`],
        }
      : await publish(crl, organization, options.config)
  if (target.name === 'admin' && options.url === undefined)
    output.log('commands sign updates as `admin`; give it a new key with `heddle ca renew admin`')
  const done = channels.map((channel) => `channel ${channel} refuses ${name}\n`).join('')
  if (problems.length === 0)
    return options.json === true
      ? output.json({ event: 'revoked', name, crl, channels })
      : output.print(done || `revoked ${name}\n`)
  if (options.json !== true) output.print(done)
  const message =
    `the CA has revoked ${name}, who can STILL TRANSACT on each channel that no earlier run has updated:${problems.map((each) => `\n  ${each}`).join('')}\n` +
    `run this command again once that is fixed, or have an administrator run \`${command}\` for each channel` +
    (options.url === undefined ? '' : ', with a FILE from `heddle ca crl`')
  throw new CommandError('COMMAND_REVOCATION_PENDING', message, { name, crl, channels })
}

function revokeInFolder({ name, certificate, serial }: Target, options: RevokeOptions): Promise<Revoked> {
  return withAuthority(options, async (authority) => {
    const member = authority.members.find(
      (each) => each.name === name || presentedCertificate(each.certificate).serialNumber === serial,
    )
    const crl = await authority.revoke(certificate ?? name)
    return { crl, organization: authority.name, isNode: member?.role === 'peer' || member?.role === 'orderer' }
  })
}

async function revokeAtService({ name, certificate, serial }: Target, options: RevokeOptions): Promise<Revoked> {
  const { reason } = options
  const network = existsSync(options.config) ? await loadConfigFile(options.config) : undefined
  // The service identifies a certificate by its serial number and its issuer's key ID.
  const aki =
    certificate === undefined
      ? presentedCertificate((await serviceInfo(options)).certificate).subjectKeyId
      : presentedCertificate(certificate).authorityKeyId
  const service = await serviceOf(options)
  const result = await callService(service, 'POST', 'revoke', 'token', {
    ...(certificate !== undefined || /^[0-9a-f]{16,}$/.test(serial) ? { serial, aki } : { id: name }),
    ...(reason === undefined ? {} : { reason }),
    ...caBody(options),
    gencrl: true,
  }).catch((error: CommandError) => {
    if (error.data?.code !== ALREADY_REVOKED) throw error
  })
  // A repeated request gets no list, but the channels may still lack it.
  const crl = decoded(result?.CRL || (await callService(service, 'POST', 'gencrl', 'token', caBody(options))).CRL)
  const isNode = network !== undefined && organizationsOf(network).some(({ nodes }) => nodes.includes(name))
  return { crl, organization: network && (await organizationWithCa(network, aki)), isNode }
}

/** A list in the MSP of another organization would revoke nobody, so the CA's key decides, and not `--organization`. */
async function organizationWithCa(network: NetworkConfig, keyId: string | undefined): Promise<string | undefined> {
  for (const { kind, name, mspId } of organizationsOf(network)) {
    const folder = mspFolderOf(network.folder ?? '', kind, name, 'user', 'admin')
    if (!existsSync(folder)) continue
    const { roots, intermediates = [] } = (await readMspFolder(folder, mspId)).definition
    if ([...roots, ...intermediates].some((each) => presentedCertificate(each).subjectKeyId === keyId)) return name
  }
  return undefined
}

/** Puts a list into each channel of an organization. Returns the channels that have it, and why the others do not. */
async function publish(crl: string, organization: string, config: string): Promise<{ channels: string[]; problems: string[] }> {
  const network = await loadConfigFile(config)
  const orders = network.orderers.some(({ name }) => name === organization)
  const listed = network.channels.filter((each) => orders || each.organizations.includes(organization)).map(({ name }) => name)
  const channels: string[] = []
  const problems: string[] = []
  // Fabric's commands can join a node to a channel that the file does not list.
  const joined = await withCommandErrors(async () => {
    using chain = await openChain({ config, organization, as: 'admin' })
    return await chain.channels()
  }).catch(() => [])
  const quiet: Output = { print() {}, json() {}, log() {} }
  const updateChannel =
    (await runningPublisher(network.folder!, organization)) ??
    ((channel: string, file: string) =>
      update({ config, organization, channel, crl: [`${organization}=${file}`], yes: true }, quiet))
  const folder = await mkdtemp(join(tmpdir(), 'heddle-'))
  try {
    const file = join(folder, 'crl.pem')
    await writeFile(file, crl)
    for (const channel of new Set([...listed, ...joined]))
      await updateChannel(channel, file).then(
        () => channels.push(channel),
        (error: Error) => problems.push(`channel ${channel}: ${error.message}`),
      )
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
  return { channels, problems }
}
