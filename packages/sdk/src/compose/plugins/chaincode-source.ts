import { existsSync } from 'node:fs'
import { readFile, realpath } from 'node:fs/promises'
import { isAbsolute, join, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ChaincodeConnection, ChaincodeListener, ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { decodePem } from '@heddle/api/internal/files/text'
import type { ChaincodeConfig, ChaincodeServerConfig } from '@heddle/core/internal/config/definition'
import { configuredPackageId } from '@heddle/core/internal/lifecycle/packages/configured-package'
import { resolveModule } from './builtin-plugins.ts'
import { declaredModule } from './project-contracts.ts'
import { projectType } from './project-type.ts'

/** Returns whether two chaincode configurations refer to the same code. */
export function isSameCode(one: ChaincodeConfig, other: ChaincodeConfig): boolean {
  return (
    one.chaincode === other.chaincode &&
    one.module === other.module &&
    one.project === other.project &&
    one.export === other.export &&
    JSON.stringify(one.server) === JSON.stringify(other.server)
  )
}

/**
 * Returns the source from which a node loads a configured chaincode.
 *
 * @param base the URL against which relative paths are resolved
 * @throws PluginError PLUGIN_NOT_FOUND for a missing module; ConfigError CONFIG_INVALID for an unreadable file or a
 * missing address
 */
export async function sourceOf(chaincode: ChaincodeConfig, node: string, base: string | undefined): Promise<ChaincodeSource> {
  const { name, version, server, project, module, export: exported } = chaincode
  if (project !== undefined) {
    const type = await projectType(project).catch((cause: Error) => {
      throw invalid(`${name}.project`, `is not a chaincode project: ${cause.message}`, cause)
    })
    // The runtime looks the module up again after the build. A wrong name should not wait for that.
    if (type === 'node') declaredModule(project, name)
    return { kind: 'project', type, folder: project, version }
  }
  if (server !== undefined) {
    const ids = server.id === undefined ? [configuredPackageId(name, version), name, `${name}:${version}`] : [server.id]
    return { kind: 'server', connection: await connectionOf(name, server, node, base), ids }
  }
  if (module === undefined) return { kind: 'object', value: chaincode.chaincode, ...(base === undefined ? {} : { base }) }
  return {
    kind: 'module',
    url: await chaincodeModule(name, module, base),
    ...(exported === undefined ? {} : { export: exported }),
  }
}

/**
 * Returns the URL of a chaincode's `module`. For the folder of a project that declares its contracts, that is the one with this name.
 *
 * @throws PluginError PLUGIN_NOT_FOUND; ConfigError CONFIG_INVALID
 */
export async function chaincodeModule(name: string, module: string, base: string | undefined): Promise<string> {
  const isPath = module.startsWith('.') || isAbsolute(module)
  const folder = isPath ? [resolve(folderOf(base), module), resolve(module)].find((path) => existsSync(path)) : undefined
  const declared = folder && declaredModule(folder, name)
  return resolveModule(declared ? join(folder, declared) : module, base, `chaincode ${name}: `)
}

/**
 * Returns the URL of the main module of a Node.js project.
 *
 * @param name selects among the contracts that the project declares. An installed package has only its `main`.
 * @throws PluginError PLUGIN_NOT_FOUND; ChaincodeError CHAINCODE_LOAD_FAILED if it is outside the project, where a
 * sandbox would take another folder for the project
 */
export async function mainModuleOf(folder: string, name?: string): Promise<string> {
  const url = await (name === undefined ? resolveModule(folder, undefined) : chaincodeModule(name, folder, undefined))
  if ((await realpath(new URL(url))).startsWith(`${await realpath(folder)}${sep}`)) return url
  throw new ChaincodeError('CHAINCODE_LOAD_FAILED', "the 'main' of the chaincode's package.json must name a file in its project")
}

async function connectionOf(
  name: string,
  { address, listen, dialTimeout, tls }: ChaincodeServerConfig,
  node: string,
  base: string | undefined,
): Promise<ChaincodeConnection | ChaincodeListener> {
  const found = listen?.[node] ?? (typeof address === 'string' ? address : address?.[node])
  if (found === undefined) throw invalid(`${name}.server`, `has no address for ${node}`)
  const pem = (path: string): Promise<string> => pemOf(name, path, base)
  if (listen !== undefined) {
    if (!tls) return { listen: found }
    const [key, certificate, clientAuthority] = await Promise.all([
      pem(tls.key!),
      pem(tls.certificate!),
      pem(tls.rootCertificate),
    ])
    return { listen: found, tls: { key, certificate, clientAuthority } }
  }
  if (!tls) return { address: found, dialTimeout }
  return {
    address: found,
    dialTimeout,
    tls: {
      rootCertificate: await pem(tls.rootCertificate),
      ...(tls.key === undefined ? {} : { client: { key: await pem(tls.key), certificate: await pem(tls.certificate!) } }),
      ...(tls.serverName === undefined ? {} : { serverName: tls.serverName }),
    },
  }
}

async function pemOf(name: string, path: string, base: string | undefined): Promise<string> {
  try {
    return decodePem(await readFile(resolve(folderOf(base), path)))
  } catch (cause) {
    throw invalid(`${name}.server`, `names the file ${path}, which cannot be read: ${(cause as Error).message}`, cause)
  }
}

function folderOf(base: string | undefined): string {
  return base?.startsWith('file:') ? fileURLToPath(new URL('.', base)) : process.cwd()
}

function invalid(key: string, reason: string, cause?: unknown): ConfigError {
  const message = `chaincodes.${key} ${reason}`
  return new ConfigError('CONFIG_INVALID', message, { problems: [{ path: `chaincodes.${key}`, message: reason }] }, { cause })
}
