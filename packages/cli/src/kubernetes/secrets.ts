// What a pod gets in Secrets: its own keys, and the files and variables that its process reads.

import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, join, posix, resolve } from 'node:path'
import { DataFolder, listFolderSync, organizationPath, readTlsPair } from '@heddle/sdk/host'
import { type Project, WORKING_FOLDER } from '../compose/project.ts'
import { withoutCredentials } from '../credentials.ts'
import { CommandError } from '../errors.ts'
import { isWithin } from '../is-within.ts'

/** By path, with `/` between its parts. */
export type Files = Map<string, Buffer>

/** The data folder inside a pod. */
export const POD_DATA = '/data'

/** Returns the files below a folder. */
export function filesBelow(folder: string, isWanted: (path: string) => boolean = () => true, at = ''): Files {
  if (!existsSync(join(folder, at))) return new Map()
  if (!statSync(join(folder, at)).isDirectory()) return new Map(isWanted(at) ? [[at, readFileSync(join(folder, at))]] : [])
  const names = listFolderSync(join(folder, at)).filter((name) => name !== 'node_modules')
  return new Map(names.flatMap((name) => [...filesBelow(folder, isWanted, posix.join(at, name))]))
}

/** Returns the folders of a node's keys, by their purpose. */
export async function keyFolders({ source }: Project, node: string): Promise<Record<string, { path: string; files: Files }>> {
  const data = new DataFolder(source.folder!)
  const inPod = (path: string): string => POD_DATA + path.slice(data.root.length).replaceAll('\\', '/')
  const authority = source.authorities.find(({ name }) => name === node)
  if (authority !== undefined) {
    const folder = organizationPath(data.root, authority.kind, authority.organization)
    const isNeeded = (path: string) => /^((tls)?ca\/[^/]+\.(json|pem)|members\.json|.+\/msp\/(sign|ca)certs\/.+)$/.test(path)
    return {
      authority: { path: inPod(folder), files: filesBelow(folder, isNeeded) },
    }
  }
  // A pod must restart to get a file under a new name, and the name of a key changes with the key.
  const pair = await readTlsPair(data.msp(node), 'client')
  const msp = filesBelow(data.msp(node), (path) => !path.startsWith('crls/') && !(pair && /^(keystore|signcerts)\//.test(path)))
  if (pair !== undefined)
    msp.set('signcerts/cert.pem', Buffer.from(pair.certificate)).set('keystore/key.pem', Buffer.from(pair.key))
  if (msp.size === 0)
    throw new CommandError(
      'COMMAND_NO_IDENTITY',
      `${data.msp(node)} is missing; run this command where the keys of ${node} are`,
      { node },
    )
  return {
    msp: { path: inPod(data.msp(node)), files: msp },
    tls: { path: inPod(data.tls(node)), files: filesBelow(data.tls(node), (path) => path !== 'ca.crt') },
  }
}

/** Returns the files beside the network file that `addInputs` has found for a node. */
export function inputFiles({ folder, services, notes }: Project, node: string): Files {
  return new Map(
    services[node]!.volumes.flatMap(({ source, target }) => {
      if (basename(source) === 'node_modules') notes.add('node_modules is left out; build an image that has it in /srv/heddle')
      else if (!isWithin(WORKING_FOLDER, target))
        notes.add(`${source} is not beside the network file; mount it at ${target} with pod.volumes`)
      else return [...filesBelow(resolve(folder), undefined, posix.relative(WORKING_FOLDER, target))]
      return []
    }),
  )
}

/** Returns the variables of this shell that `addInputs` has found for a node. */
export function inputVariables({ services, notes }: Project, node: string): Files {
  const names = Object.keys(services[node]!.environment)
  for (const name of names)
    if (process.env[name] === undefined) notes.add(`${name} is not set here; give it to the pods with pod.env`)
  return new Map(names.flatMap((name) => (process.env[name] === undefined ? [] : [[name, Buffer.from(process.env[name])]])))
}

/**
 * Checks that the network file has no credentials, because it becomes a part of the values and of a ConfigMap.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function checkPublic(value: unknown, path: readonly string[] = [], isLabel = false): void {
  if (typeof value === 'object' && value !== null) {
    // Beside a PIN, `token` is the label of a PKCS#11 token.
    for (const [name, each] of Object.entries(value)) checkPublic(each, [...path, name], name === 'token' && 'pin' in value)
    return
  }
  // Of a variable, only the default is written down.
  const text = `${value as string}`.replace(/\$\{\w+(?::?\?[^}]*|:?-([^}]*))?\}/g, '$1')
  if (withoutCredentials(isLabel ? 'label' : path.at(-1)!, text) !== text)
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `${path.join('.')} has a credential, which must not go into a ConfigMap; refer to a file or a variable instead`,
    )
}
