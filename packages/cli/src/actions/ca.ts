import { createPrivateKey } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { newKeyFor, presentedCertificate } from '@heddle/identity-x509'
import type { NetworkConfig } from '@heddle/sdk'
import { ignoreInGit, openStoredCas, readMspFolder, replaceMspIdentity, writeMspFolder } from '@heddle/sdk/host'
import { isDevConfig } from '../dev/client-config.ts'
import { CommandError } from '../errors.ts'
import { type CaService, callService } from '../network/ca-service.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type LocalCa, runningCa } from '../network/running-ca.ts'
import { organizationOf } from '../network/selection.ts'
import { type Output, table } from '../output.ts'
import { readPemInput } from '../read-input.ts'

export interface AuthorityOptions {
  readonly config: string
  readonly organization?: string
  readonly url?: string
  readonly identity?: string
  readonly tlsRoot?: string
  readonly caName?: string
  readonly json?: true
}

export interface EnrollOptions extends AuthorityOptions {
  readonly role: string
  readonly affiliation?: string
  readonly attribute?: readonly string[]
  readonly secret?: string
  readonly profile?: string
  readonly csr?: string
  readonly keyType?: string
  readonly output?: string
}

export interface RegisterOptions extends AuthorityOptions {
  readonly role: string
  readonly affiliation?: string
  readonly attribute?: readonly string[]
  readonly secret?: string
  readonly maxEnrollments?: string
}

const ROLES = ['client', 'admin', 'peer', 'orderer'] as const

/** Issues a certificate and, unless a CSR is given, a key. */
export async function enroll(name: string, options: EnrollOptions, output: Output): Promise<void> {
  const request = options.csr === undefined ? undefined : readPemInput(options.csr)
  if (options.url !== undefined) return enrollAtService(name, request, options, output)
  if (options.keyType !== undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', '--key-type needs --url; in a data folder, network.yaml decides the type')
  const role = roleOf(options.role)
  const { affiliation } = options
  const attributes = attributesOf(options.attribute)
  const member = { role, attributes, ...(affiliation === undefined ? {} : { affiliation }) }
  await withAuthority(options, async (authority) => {
    if (options.output !== undefined) await claimMspFolder(options.output, name)
    const own = request === undefined ? await authority.enroll(name, member) : await authority.certify(name, request, member)
    const folder =
      options.output === undefined ? (request === undefined ? folderOf(authority, name) : undefined) : resolve(options.output)
    if (options.output !== undefined) await authority.writeMsp(folder!, own)
    printCertificate('enrolled', name, own.certificate, folder, options, output)
  })
}

async function enrollAtService(name: string, given: string | undefined, options: EnrollOptions, output: Output): Promise<void> {
  if (options.secret === undefined) throw new CommandError('COMMAND_BAD_ARGUMENT', '--secret is required with --url')
  const generated = given === undefined ? newKeyFor(name, undefined, options.keyType) : undefined
  const service = await serviceOf(options)
  const { profile, caName } = options
  const folder = options.output ?? (generated === undefined ? undefined : `${name}/msp`)
  if (folder !== undefined) await claimMspFolder(folder, name)
  const result = await callService(
    service,
    'POST',
    'enroll',
    { basic: [name, options.secret] },
    {
      certificate_request: given ?? generated!.request,
      ...(profile === undefined ? {} : { profile }),
      ...(caName === undefined ? {} : { caname: caName }),
    },
  )
  const certificate = decoded(result.Cert)
  const { CAChain } = (result.ServerInfo ?? {}) as { CAChain?: unknown }
  if (folder !== undefined) {
    const definition = { mspId: options.organization ?? 'MSP', roots: [decoded(CAChain)] }
    await writeMspFolder(resolve(folder), definition, { certificate, privateKey: generated?.privateKey })
  }
  printCertificate('enrolled', name, certificate, folder === undefined ? undefined : resolve(folder), options, output)
}

/** Prepares a folder for an identity's certificate and key. It must not have those of another, whose certificate would be lost. */
async function claimMspFolder(folder: string, name: string): Promise<void> {
  const path = join(folder, 'signcerts', 'cert.pem')
  const owner = existsSync(path) ? presentedCertificate(readPemInput(path)).commonName : name
  if (owner?.split('@')[0]?.toLowerCase() !== name.split('@')[0]!.toLowerCase())
    throw new CommandError('COMMAND_FILE_EXISTS', `${path} is the certificate of ${owner}; choose another folder with -o`, {
      path,
    })
  await ignoreInGit(folder, ['keystore'])
}

/** Replaces an identity's key and certificate. Certificates expire after one year by default. */
export async function renew(name: string, options: AuthorityOptions, output: Output): Promise<void> {
  if (options.url === undefined)
    return withAuthority(options, async (authority) => {
      const wasRevoked = authority.members.some((each) => each.name === name && each.isRevoked)
      const { role, certificate } = await authority.renew(name)
      const isNode = role === 'peer' || role === 'orderer'
      if (wasRevoked && !isNode) output.log(`${name} was revoked, and can transact again with the new key`)
      const folder = isNode ? `${authority.path}/${role}s/${name}/msp` : folderOf(authority, name)
      printCertificate('renewed', name, certificate, folder, options, output)
      if (!isNode || options.json === true) return
      if (role === 'orderer')
        output.print(
          `first update each channel with \`heddle channel update\`: \`--remove ${name} --add ${name}\` for Raft, \`--recertify ${name}\` for BFT\n`,
        )
      output.print(
        `its TLS key is unchanged; to replace that too, remove nodes/${name}/tls and ${authority.path}/${role}s/${name}/tls\n`,
      )
      output.print(
        `if the node runs in a separate process, run \`heddle node prepare\`, copy nodes/${name} to its machine and restart it\n`,
      )
    })
  const { identity, caName } = options
  if (identity === undefined)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--identity is required: the MSP folder of ${name} to renew`)
  const service = await serviceOf(options)
  const folder = resolve(identity)
  const old = presentedCertificate((await readMspFolder(folder, 'MSP')).certificate!)
  // The service refuses the name if the folder is that of another identity.
  const { privateKey, request } = newKeyFor(old.commonName === name ? old.subject : name, undefined, old.keyType)
  const body = { certificate_request: request, ...(caName === undefined ? {} : { caname: caName }) }
  const certificate = decoded((await callService(service, 'POST', 'reenroll', 'token', body)).Cert)
  if (!old.hasSameOwner(certificate))
    output.log(`warning: the CA gave ${name} another subject or issuer, so contracts now see it as another owner`)
  await ignoreInGit(folder, ['keystore'])
  await replaceMspIdentity(folder, { certificate, privateKey })
  printCertificate('renewed', name, certificate, folder, options, output)
}

/** Renews the CA's own certificate with the same key. */
export async function renewAuthority(options: AuthorityOptions, output: Output): Promise<void> {
  await withAuthority(options, async (authority, { nodes }) => {
    await authority.renewAuthority()
    const { name } = authority
    const { serialNumber, notAfter } = presentedCertificate(authority.authority.certificate)
    const until = new Date(notAfter).toISOString()
    if (options.json === true) return output.json({ event: 'renewed', authority: name, serialNumber, notAfter: until })
    output.print(`certificate ${serialNumber} of the CA of ${name}, valid until ${until}\n`)
    output.print(`update each channel with \`heddle channel update --authority ${name}\`\n`)
    if (nodes.length > 0) output.print('then run `heddle node prepare`, and distribute data/public and the node folders again\n')
  })
}

function folderOf({ path, name }: LocalCa, user: string): string {
  return `${path}/users/${capital(user)}@${name.toLowerCase()}/msp`
}

function printCertificate(
  event: 'enrolled' | 'renewed',
  name: string,
  certificate: string,
  folder: string | undefined,
  options: AuthorityOptions,
  output: Output,
): void {
  const { serialNumber, notAfter } = presentedCertificate(certificate)
  const until = new Date(notAfter).toISOString()
  if (options.json === true) output.json({ event, name, serialNumber, notAfter: until, msp: folder ?? null, certificate })
  else if (folder === undefined) output.print(certificate)
  else output.print(`${folder}\ncertificate ${serialNumber} of ${name}, valid until ${until}\n`)
}

/** Registers an identity, which can then enroll with its secret. */
export async function register(name: string, options: RegisterOptions, output: Output): Promise<void> {
  if (options.url === undefined)
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      'registration requires a CA service (--url); to use the CA in the data folder, run `heddle ca enroll` directly',
    )
  const { affiliation, secret, maxEnrollments, caName } = options
  if (maxEnrollments !== undefined && !/^(-1|\d{1,9})$/.test(maxEnrollments))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--max-enrollments ${maxEnrollments}: expected a number, or -1 for no limit`)
  const attributes = Object.entries(attributesOf(options.attribute))
  const result = await callService(await serviceOf(options), 'POST', 'register', 'token', {
    id: name,
    type: roleOf(options.role),
    ...(affiliation === undefined ? {} : { affiliation }),
    ...(secret === undefined ? {} : { secret }),
    ...(maxEnrollments === undefined ? {} : { max_enrollments: Number(maxEnrollments) }),
    ...(caName === undefined ? {} : { caname: caName }),
    attrs: attributes.map(([attribute, value]) => ({ name: attribute, value, ecert: true })),
  })
  if (options.json === true) output.json({ event: 'registered', name, secret: result.secret })
  else output.print(`${String(result.secret)}\n`)
}

/** Lists the enrolled identities. */
export async function list(options: AuthorityOptions, output: Output): Promise<void> {
  const identities =
    options.url === undefined
      ? await withAuthority(options, async (authority) => authority.members.map(memberRow))
      : await serviceIdentities(options)
  if (options.json === true) return output.json({ identities })
  output.print(table(identities.map((each) => Object.values(each).map(String))))
}

function memberRow({ name, role, certificate, isRevoked }: LocalCa['members'][number]) {
  const { serialNumber, notAfter } = presentedCertificate(certificate)
  return { name, role, serialNumber, notAfter: new Date(notAfter).toISOString(), status: isRevoked ? 'revoked' : 'enrolled' }
}

async function serviceIdentities(options: AuthorityOptions) {
  const { identities } = await callService(await serviceOf(options), 'GET', `identities${caQuery(options)}`, 'token')
  return ((identities ?? []) as { id?: unknown; type?: unknown; affiliation?: unknown }[]).map(({ id, type, affiliation }) => ({
    name: String(id),
    role: String(type),
    affiliation: String(affiliation ?? ''),
  }))
}

/** Prints a new CRL. */
export async function crl(options: AuthorityOptions, output: Output): Promise<void> {
  const pem =
    options.url === undefined
      ? await withAuthority(options, (authority) => authority.revocationList())
      : decoded((await callService(await serviceOf(options), 'POST', 'gencrl', 'token', caBody(options))).CRL)
  if (options.json === true) output.json({ crl: pem })
  else output.print(pem)
}

/** Prints the CA certificate. */
export async function show(options: AuthorityOptions, output: Output): Promise<void> {
  const info =
    options.url === undefined
      ? await withAuthority(options, async ({ authority }) => ({
          name: authority.commonName,
          certificate: authority.certificate,
        }))
      : await serviceInfo(options)
  const { serialNumber, notAfter } = presentedCertificate(info.certificate)
  const more = { serialNumber, notAfter: new Date(notAfter).toISOString() }
  if (options.json === true) output.json({ ...info, ...more })
  else output.print(`${info.name}, valid until ${more.notAfter}\n${info.certificate}`)
}

export async function serviceInfo(options: AuthorityOptions): Promise<{ name: string; certificate: string }> {
  const result = await callService(await serviceOf(options), 'GET', `cainfo${caQuery(options)}`, 'none')
  return { name: String(result.CAName), certificate: decoded(result.CAChain) }
}

const caQuery = ({ caName }: AuthorityOptions): string => (caName === undefined ? '' : `?ca=${encodeURIComponent(caName)}`)
export const caBody = ({ caName }: AuthorityOptions): object => (caName === undefined ? {} : { caname: caName })

/** Runs `work` on a CA in the data folder, through the process that runs the network if there is one. */
export async function withAuthority<T>(
  options: AuthorityOptions,
  work: (authority: LocalCa, config: NetworkConfig) => Promise<T>,
): Promise<T> {
  const config = await loadNetwork(options.config, { withCaPlugin: true })
  const { name } = organizationOf(config, options.organization)
  const running = config.folder === undefined ? undefined : await runningCa(config.folder, name)
  if (running !== undefined) return work(running, config)
  if (isDevConfig(options.config))
    throw new CommandError('COMMAND_UNREACHABLE', `\`heddle dev\` no longer runs in ${config.folder}`, { folder: config.folder })
  const authorities = await openStoredCas(config)
  try {
    return await work(authorities.get(name), config)
  } finally {
    await authorities.release()
  }
}

export async function serviceOf({ url, tlsRoot, identity }: AuthorityOptions): Promise<CaService> {
  const own = identity === undefined ? undefined : await readMspFolder(resolve(identity), 'MSP')
  if (own !== undefined && (own.certificate === undefined || own.privateKey === undefined))
    throw new CommandError('COMMAND_NO_IDENTITY', `${identity} lacks a certificate or key`, { path: identity })
  return {
    url: url!,
    tlsRoot: tlsRoot === undefined ? undefined : readPemInput(tlsRoot),
    identity: own === undefined ? undefined : { certificate: own.certificate!, key: pemOfKey(own.privateKey!) },
  }
}

function pemOfKey(der: Uint8Array): string {
  const key = createPrivateKey({ key: Buffer.from(der), format: 'der', type: 'pkcs8' })
  return key.export({ format: 'pem', type: 'pkcs8' }).toString()
}

export function decoded(value: unknown): string {
  if (typeof value === 'string') return Buffer.from(value, 'base64').toString()
  throw new CommandError('COMMAND_REFUSED', 'the service returned no certificate; check that --url points to a CA')
}

function roleOf(given: string): (typeof ROLES)[number] {
  const found = ROLES.find((role) => role === given)
  if (found !== undefined) return found
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--role ${given}: expected one of ${ROLES.join(', ')}`)
}

function attributesOf(given: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(
    given.map((each) => {
      const at = each.indexOf('=')
      if (at <= 0) throw new CommandError('COMMAND_BAD_ARGUMENT', `--attribute ${each}: expected name=value`)
      return [each.slice(0, at), each.slice(at + 1)]
    }),
  )
}

const capital = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`
