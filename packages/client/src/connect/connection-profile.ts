import { resolve } from 'node:path'
import { checkShape, pathText, type Schema } from '@heddle/api/internal/config/check-shape'
import { ConnectError } from '../gateway/errors.ts'
import { findOrganization, unknownName } from './names.ts'

/** The fields of a Fabric connection profile that `connect` reads. It ignores all others. */
export interface ConnectionProfile {
  readonly client?: { readonly organization?: string }
  readonly channels?: Readonly<Record<string, unknown>>
  readonly organizations: Readonly<Record<string, { readonly mspid: string; readonly peers?: readonly string[] }>>
  readonly peers: {
    readonly [name: string]: {
      /** `grpcs://HOST:PORT`, or `grpc://HOST:PORT` for plain text. */
      readonly url: string
      readonly tlsCACerts?: { readonly pem?: string | readonly string[]; readonly path?: string }
      readonly grpcOptions?: { readonly 'ssl-target-name-override'?: string; readonly hostnameOverride?: string }
    }
  }
}

export const TEXT: Schema = { type: 'string' }
export const fields = (properties: Record<string, Schema>, ...required: string[]): Schema => ({
  type: 'object',
  properties,
  required,
})
export const mapOf = (additionalProperties: Schema): Schema => ({ type: 'object', additionalProperties })
const ORGANIZATION = fields({ mspid: TEXT, peers: { type: 'array', items: TEXT } }, 'mspid')
const GRPC_OPTIONS = fields({ 'ssl-target-name-override': TEXT, hostnameOverride: TEXT })
const PEER = fields({ url: TEXT, tlsCACerts: fields({ path: TEXT }), grpcOptions: GRPC_OPTIONS }, 'url')
const PROFILE = fields(
  { client: fields({ organization: TEXT }), organizations: mapOf(ORGANIZATION), peers: mapOf(PEER) },
  'organizations',
  'peers',
)

/**
 * Selects an organization from a profile, and the peers that the options name or else all of that organization.
 *
 * @param folder the base of relative paths
 * @param source names the profile in errors
 * @throws ConnectError CONNECT_BAD_ARGUMENT
 */
export function readProfile(
  profile: ConnectionProfile,
  folder: string,
  options: {
    readonly organization?: string
    readonly peer?: string | readonly string[]
    readonly identity?: { readonly mspId?: string }
  },
  source = 'connection profile',
) {
  const [problem] = checkShape(PROFILE, profile)
  if (problem !== undefined)
    throw new ConnectError('CONNECT_BAD_ARGUMENT', `${source}: ${pathText(problem.path)} ${problem.message}`)
  const all = Object.entries(profile.organizations).map(([name, { mspid, peers = [] }]) => ({ name, mspId: mspid, peers }))
  // The peer sees transient data, so the client's organization is never guessed among several.
  const wanted =
    options.organization ??
    options.identity?.mspId ??
    profile.client?.organization ??
    (all.length === 1 ? all[0]!.name : undefined)
  const organization = wanted === undefined ? undefined : findOrganization(all, wanted)
  if (organization === undefined) throw unknownName('organization', wanted, Object.keys(profile.organizations))
  const known = Object.keys(profile.peers)
  const names = options.peer === undefined ? organization.peers.filter((name) => known.includes(name)) : [options.peer].flat()
  const unknown = names.find((name) => !known.includes(name))
  if (names.length === 0 || unknown !== undefined) throw unknownName('peer', unknown, known)
  const peers = [...new Set(names)].map((name) => {
    const { url, tlsCACerts, grpcOptions } = profile.peers[name]!
    const { pem, path } = tlsCACerts ?? {}
    const roots = pem ?? (path && resolve(folder, path)) ?? []
    const serverName = grpcOptions?.['ssl-target-name-override'] ?? grpcOptions?.hostnameOverride
    const endpoint = { address: url.replace(/^grpcs?:\/\/|\/$/g, ''), tls: !url.startsWith('grpc://') && { roots, serverName } }
    return { endpoint, name, mspId: all.find((each) => each.peers.includes(name))?.mspId }
  })
  return { peers, mspId: organization.mspId, channels: Object.keys(profile.channels ?? {}) }
}
