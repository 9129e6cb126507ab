import { existsSync, statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { checkShape, type Schema } from '@heddle/api/internal/config/check-shape'
import { expandText } from '@heddle/api/internal/config/variables'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { readPemFolder } from '@heddle/api/internal/files/pem-folder'
import { decodeText } from '@heddle/api/internal/files/text'
import { ConnectError } from '../gateway/errors.ts'
import { type ConnectionProfile, fields, mapOf, readProfile, TEXT } from './connection-profile.ts'
import { checkPath, filesIn } from './credentials.ts'
import type { Endpoints } from './endpoint.ts'
import { findOrganization, unknownName } from './names.ts'
import type { ConnectOptions } from './options.ts'

/** What the client reads of the client.json of `heddle dev`, whose folder has the layout of Fabric's test network. */
interface DevNetwork {
  readonly organizations: readonly { readonly name: string; readonly mspId: string; readonly clients: readonly string[] }[]
  readonly channels: Readonly<Record<string, unknown>>
  /** By node, its `HOST:PORT`. */
  readonly services: Readonly<Record<string, string>>
}

const listOf = (items: Schema): Schema => ({ type: 'array', items, minItems: 1 })
const DEV_ORGANIZATION = fields({ name: TEXT, mspId: TEXT, clients: listOf(TEXT) }, 'name', 'mspId', 'clients')
const DEV_FIELDS = {
  name: { enum: ['dev'] },
  organizations: listOf(DEV_ORGANIZATION),
  channels: fields({}),
  services: mapOf(TEXT),
}
const DEV_NETWORK = fields(DEV_FIELDS, ...Object.keys(DEV_FIELDS))

/**
 * Reads a connection profile, or the folder of `heddle dev`.
 *
 * @throws ConnectError
 */
export async function readTargetFile(path: string, options: ConnectOptions): Promise<Endpoints> {
  checkPath('target', path)
  const candidates = [path, join(path, 'client.json'), join(path, 'network.yaml')]
  const file = candidates.find((each) => existsSync(each) && !statSync(each).isDirectory())
  if (file === undefined) {
    const message = `found no network at ${path}; start \`heddle dev\` and wait until it is ready, or pass a connection profile`
    throw new ConnectError('CONNECT_NO_SERVICE', message, { path })
  }
  const bad = (why: string) => new ConnectError('CONNECT_BAD_ARGUMENT', `${file} ${why}`, { path })
  const problems: string[] = []
  const { parse } = await import('yaml')
  const content = await readFile(file)
    .then((bytes) => {
      const expand = (_: unknown, value: unknown) => {
        if (typeof value !== 'string') return value
        // Invalid bytes are harmless only in comments.
        if (value.includes('\ufffd')) decodeText(bytes)
        return expandText(value, process.env, (problem) => problems.push(problem))
      }
      return parse(decodeText(bytes, { fatal: false }), expand, { merge: true, logLevel: 'error' })
    })
    .catch((error) => {
      // The parser's messages quote the file, which may contain a key.
      const { code = error instanceof TypeError ? error.message : 'bad YAML', linePos } = error
      throw bad(`cannot be read: ${code}${linePos ? ` in line ${linePos[0].line}` : ''}`)
    })
  if (file.endsWith('client.json') && checkShape(DEV_NETWORK, content).length === 0)
    return readDevFolder(dirname(file), content, options)
  if (Array.isArray(content?.organizations))
    throw bad('is a network file, which the SDK reads: pass networkFile(PATH) of @heddle/sdk to connect')
  if (problems[0] !== undefined) throw bad(problems[0])
  return readProfile(content as ConnectionProfile, dirname(file), options, file)
}

async function readDevFolder(
  folder: string,
  { organizations, channels, services }: DevNetwork,
  options: ConnectOptions,
): Promise<Endpoints> {
  const all = await Promise.all(
    organizations.map(async ({ name, mspId, clients }) => {
      const path = join(new DataFolder(folder).organizations, 'peerOrganizations', name)
      const user = join(path, 'users', `${options.user ?? clients[0]}@${name}`)
      const found = (await filesIn(join(path, 'users'))).find((each) => each.toLowerCase() === user.toLowerCase())
      const peer = `peer0.${name}`
      const roots = await readPemFolder(
        join(path, 'msp/tlscacerts'),
        (message) => new ConnectError('CONNECT_BAD_ARGUMENT', message),
      )
      const endpoint = {
        address: services?.[peer] ?? '',
        tls: { roots: roots.map(({ text }) => text), serverName: peer },
      }
      return {
        name,
        mspId,
        hasUser: found !== undefined,
        mspFolder: join(found ?? user, 'msp'),
        peer: { name: peer, mspId, endpoint },
      }
    }),
  )
  const wanted = options.organization ?? options.identity?.mspId
  const own = wanted === undefined ? (all.find(({ hasUser }) => hasUser) ?? all[0]) : findOrganization(all, wanted)
  if (own === undefined)
    throw unknownName(
      'organization',
      wanted,
      all.map(({ name }) => name),
    )
  const known = new Map(all.map(({ peer }) => [peer.name, peer]))
  const peers = [...new Set([options.peer ?? own.peer.name].flat())].map((name) => {
    if (!known.has(name)) throw unknownName('peer', name, [...known.keys()])
    return known.get(name)!
  })
  return { peers, mspId: own.mspId, mspFolder: own.mspFolder, channels: Object.keys(channels ?? {}) }
}
