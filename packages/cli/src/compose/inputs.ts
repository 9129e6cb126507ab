// The files and environment variables that the network file refers to. Each container gets those that its process reads.

import { existsSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import type { PluginKind } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/sdk'
import { isLoopbackAddress, parseAddress, pluginSpecifiers, variablesIn } from '@heddle/sdk/host'
import type { PluginReference } from '@heddle/sdk/types'
import { isWithin } from '../is-within.ts'
import { isPlugin, PRIVATE_FOLDER, type Project } from './project.ts'

/** The options in which Heddle's plugins take the path of a file or an MSP folder. */
const PATH_OPTIONS: readonly string[] = ['file', 'ca', 'certificate', 'key', 'msp', 'rootCertificate']

/**
 * @param config the containers' network file, resolved
 * @param deployers the services that deploy chaincode
 */
export function addInputs(project: Project, config: NetworkConfig, deployers: readonly string[]): void {
  const { definition, services, peers, orderers, notes } = project
  const authorities = config.authorities.map(({ name }) => name)
  const all = [...orderers, ...peers, ...authorities, ...deployers]
  const protectedFolders = [project.source.folder, config.folder, join(project.folder, PRIVATE_FOLDER)].flatMap((each) =>
    each === undefined ? [] : [each, realPathOf(each)],
  )
  /** A folder above the data would give a container the keys of all others. */
  const holdsKeys = (path: string): boolean => {
    const real = realpathSync(resolve(project.folder, path))
    return protectedFolders.some((each) => isWithin(real, each))
  }
  const exists = (path: string): boolean => existsSync(resolve(project.folder, path))
  const mount = (readers: readonly string[], path: string): void => {
    if (!exists(path)) notes.add(`${path} is not mounted, because it does not exist`)
    else if (holdsKeys(path))
      notes.add(`${path} is not mounted, because it contains the data folder; give it a folder of its own`)
    else for (const reader of readers) project.mount(reader, path, 'read')
  }
  const passOn = (readers: readonly string[], variable: string): void => {
    for (const service of readers.map((reader) => services[reader]!))
      if (!service.env_file?.some((file) => project.passwords.get(file) === variable)) service.environment[variable] = null
  }
  const addOptions = (readers: readonly string[], value: unknown, key = ''): void => {
    if (typeof value === 'object' && value !== null)
      for (const [name, each] of Object.entries(value)) addOptions(readers, each, name)
    if (typeof value !== 'string') return
    const variables = variablesIn(value)
    // Every process loads every plugin, which expands these.
    for (const variable of variables) passOn(all, variable)
    if (key === 'env') passOn(readers, value)
    else if (PATH_OPTIONS.includes(key) && !value.includes('-----BEGIN')) mount(readers, value)
  }
  /** Mounts a module with the package or folder around it, and the project's dependencies. */
  const addCode = (readers: readonly string[], specifier: string): void => {
    if (isPath(specifier)) {
      const folders = exists(specifier) ? foldersAround(specifier, project.folder).filter((each) => !holdsKeys(each)) : []
      const folder = folders.find((each) => exists(join(each, 'package.json'))) ?? folders[0]
      mount(readers, folder ?? specifier)
    }
    for (const path of ['package.json', 'node_modules'].filter(exists)) mount(readers, path)
  }
  const addPlugin = (readers: readonly string[], reference: PluginReference | undefined, kind: PluginKind): void => {
    if (reference === undefined) return
    const use = reference.use as string
    // Any other plugin is in the image.
    if (
      isPath(use) ||
      pluginSpecifiers(kind, use).some((name) => exists(join('node_modules', ...name.split('/', name.startsWith('@') ? 2 : 1))))
    )
      addCode(all, use)
    addOptions(readers, reference.options)
  }

  addPlugin(orderers, config.ordering, 'ordering')
  addPlugin(orderers, config.previousOrdering?.ordering, 'ordering')
  addPlugin(all, config.identity, 'identity')
  addPlugin(all, config.transport, 'transport')
  addPlugin([...orderers, ...peers], config.blockStore, 'blockStore')
  addPlugin(peers, config.dissemination, 'dissemination')
  addPlugin(authorities, config.certificateAuthority, 'certificateAuthority')
  const runtimes = [config.chaincodeRuntime, config.processChaincode, config.externalChaincode]
  for (const runtime of [...runtimes, ...config.chaincodes.map((each) => each.runtime)])
    addPlugin(peers, runtime, 'chaincodeRuntime')
  for (const peer of peers) addPlugin([peer], config.stateDbByPeer[peer] ?? config.stateDb, 'stateDb')
  for (const service of config.peerServices) addPlugin(service.peers ?? peers, service, 'service')
  if (isPlugin(config.identity, 'pkcs11')) notes.add("the image has no PKCS#11 library; build one from it that has your HSM's")

  for (const [name, service] of Object.entries(definition.services ?? {}))
    for (const path of (typeof service === 'object' && service.clientAuthorities) || []) mount([name], path)
  for (const channel of Object.values(definition.channels ?? {}))
    for (const [peer, path] of Object.entries(channel?.snapshots ?? {})) mount([peer], path)
  for (const { name, module, organizations, server } of config.chaincodes) {
    const { project: folder, collections } = definition.chaincodes![name]!
    const runners = config.organizations.flatMap((each) => ((organizations?.includes(each.name) ?? true) ? each.peers : []))
    if (module !== undefined) addCode([...runners, ...deployers], module)
    if (typeof collections === 'string') mount(all, collections)
    addOptions(runners, server?.tls)
    if (folder !== undefined) {
      mount([...runners, ...deployers], folder)
      notes.add(`${folder} is mounted read-only, and the image has no Go or Java; install a package, or use a chaincode server`)
    }
    const addresses = [server?.address ?? [], server?.listen ?? []].flatMap((each) =>
      typeof each === 'string' ? each : Object.values(each),
    )
    if (addresses.some((each) => isLoopbackAddress(parseAddress(each).host)))
      notes.add(`chaincode ${name} has a loopback address, which inside a container is that container`)
  }
}

/** Returns the folders that contain a path, from the nearest up, in the form of that path. A folder contains itself. */
function foldersAround(path: string, base: string): string[] {
  const folders = statSync(resolve(base, path)).isDirectory() ? [path] : []
  for (let folder = dirname(path); !isWithin(resolve(base, folder), base) && dirname(folder) !== folder; folder = dirname(folder))
    folders.push(folder)
  return folders
}

/** Resolves the symbolic links in an absolute path whose end may not exist yet. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path))
}

function isPath(specifier: string): boolean {
  return specifier.startsWith('.') || isAbsolute(specifier)
}
