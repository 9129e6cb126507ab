// Makes a package run one contract of its project, and describe that same contract.

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { CONTRACT_METADATA_FILE, declaredContracts } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { jsonText, type Manifest, readManifest } from '../packages/manifest.ts'
import { readTextInput } from '../read-input.ts'
import { metadataOfModule, metadataOfProject } from './contract-metadata.ts'
import { typeOfProject } from './project.ts'
import type { TarEntry } from './tar.ts'

const START_FILE = 'heddle-start.mjs'

/** How a package differs from the folder of its project. */
export interface Selection {
  /** The name of the contract, if the project declares several. */
  readonly name?: string
  /** Takes the place of the project's package.json. */
  readonly manifest?: Manifest
  /** Further files, which replace those of the project. */
  readonly added?: readonly TarEntry[]
  /** The files to leave out, by their names in the package. */
  readonly omitted?: readonly string[]
}

const described = (content: Uint8Array): TarEntry => ({ name: CONTRACT_METADATA_FILE, content })

/**
 * Selects the contract of a project's package.
 *
 * @param contract a name that the project declares, or the path of a module
 * @throws CommandError COMMAND_BAD_ARGUMENT; ConfigError CONFIG_INVALID; ChaincodeError CHAINCODE_LOAD_FAILED
 */
export async function selectContract(folder: string, contract: string | undefined): Promise<Selection> {
  if ((await typeOfProject(folder)) !== 'node') {
    if (contract === undefined) return {}
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--contract is for Node.js projects, and ${folder} is none`, { folder })
  }
  const manifest = readManifest(folder)
  const contracts = declaredContracts(folder)
  if (contracts !== undefined) {
    const all = [...contracts]
    const isMeant = ([, module]: [string, string]) => contract === undefined || resolve(contract) === join(folder, module)
    const meant = contracts.has(contract!) ? all.filter(([name]) => name === contract) : all.filter(isMeant)
    if (meant.length === 1) return declaredSelection(folder, manifest, ...meant[0]!)
    const message = `a package runs one contract, so pass --contract with one of ${[...contracts.keys()].join(', ')}`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { folder })
  }
  if (contract !== undefined)
    return { added: [described(await metadataOfProject(folder, contract, await metadataOfModule(contract)))] }
  // An approval would trust a typed contract's metadata that lies in the project just as much.
  const saved = join(folder, CONTRACT_METADATA_FILE.replace(/^src\//, ''))
  const text = existsSync(saved) ? readTextInput(saved) : ''
  return text.includes('"x-encoding"') ? { added: [described(await metadataOfProject(folder, saved, Buffer.from(text)))] } : {}
}

/**
 * Returns the metadata file for the package of a chaincode server, whose code is not known here.
 *
 * @param contract a name that the project in the working directory declares, or the path of a module
 */
export async function describeServer(contract: string): Promise<TarEntry> {
  return described(await metadataOfModule(declaredContracts('.')?.get(contract) ?? contract))
}

/** Points both `main` and the start script at the module, so that every peer, also Fabric's, sees a project with one contract. */
async function declaredSelection(folder: string, own: Manifest, name: string, module: string): Promise<Selection> {
  const { heddle, scripts: { start, ...scripts } = {}, ...rest } = own
  const hasShim = rest.dependencies?.['fabric-shim'] !== undefined
  const manifest = { ...rest, main: module, scripts: hasShim ? { ...scripts, start: `node ${START_FILE}` } : scripts }
  const added = [
    described(await metadataOfModule(join(folder, module))),
    { name: 'src/package.json', content: Buffer.from(jsonText(manifest)) },
  ]
  // Without a start script, npm would start this file.
  if (!hasShim) return { name, manifest, added, omitted: module === 'server.js' ? [] : ['src/server.js'] }
  const specifier = `./${pathToFileURL(join(folder, module)).href.slice(pathToFileURL(join(folder, '/')).href.length)}`
  const code = `import shim from 'fabric-shim'\nimport exported from ${JSON.stringify(specifier)}\n\nshim.start(exported.default ?? exported)\n`
  return { name, manifest, added: [...added, { name: `src/${START_FILE}`, content: Buffer.from(code) }] }
}
