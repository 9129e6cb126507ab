// Only the author of a package runs its code to describe it. Whoever approves the package reads the description from a file.

import { existsSync, realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { messageOf } from '@heddle/api/utilities'
import type { ChaincodeDefinition } from '@heddle/sdk'
import { CommandError } from '../errors.ts'
import { readManifest } from '../packages/manifest.ts'

const GET_METADATA = 'org.hyperledger.fabric:GetMetadata'

/**
 * Imports the module of a typed contract, and returns its metadata.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export async function metadataOfModule(module: string): Promise<Uint8Array> {
  try {
    if (!existsSync(module))
      throw new Error('there is no such file; build the project, or check "heddle.contracts" in package.json')
    const { default: exported } = await import(pathToFileURL(resolve(module)).href)
    // A CommonJS module that was compiled from ES code has its default export one level down.
    const contract = exported?.default ?? exported
    if (typeof contract?.createClient !== 'function') throw new Error('its default export is not the result of defineContract')
    return (await contract.invoke({ getStringArgs: () => [GET_METADATA] })).payload
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--contract ${module}: ${messageOf(cause)}`, { path: module }, { cause })
  }
}

/**
 * Returns the metadata of the contract that a project runs, after checking that this is the expected one. A peer runs the project's `main`,
 * or its start script, which may load any file. Unless `main` is plainly all there is, this starts the project and asks it.
 *
 * @param source the module or the metadata file from which `expected` comes
 * @throws CommandError COMMAND_BAD_ARGUMENT if the project runs another contract; ChaincodeError CHAINCODE_LOAD_FAILED
 */
export async function metadataOfProject(folder: string, source: string, expected: Uint8Array): Promise<Uint8Array> {
  const manifest = readManifest(folder)
  const main = manifest.main ?? 'index.js'
  const isMain = existsSync(join(folder, main)) && realpathSync(join(folder, main)) === realpathSync(source)
  const isStarted =
    (manifest.scripts?.start !== undefined || existsSync(join(folder, 'server.js'))) &&
    /fabric-(shim|contract-api|chaincode-node)/.test(JSON.stringify(manifest))
  if (isMain && !isStarted) return expected

  const [{ createNetwork }, { default: processes }] = await Promise.all([
    import('@heddle/sdk'),
    import('@heddle/fabric/processes'),
  ])
  await using network = await createNetwork({
    base: import.meta.url,
    organizations: ['Author'],
    chaincodeRuntime: 'worker',
    processChaincode: processes({ development: true }),
    log: { level: 'silent' },
  })
  const ask = async (name: string, code: ChaincodeDefinition): Promise<Uint8Array> => {
    await network.channel('main').deploy(name, code)
    // Chaincode that has no metadata is another contract too.
    return network
      .gateway('Author')
      .contract(name)
      .evaluate(GET_METADATA)
      .catch(() => new Uint8Array(0))
  }
  const check = (found: Uint8Array, what: string): Uint8Array => {
    if (withoutCode(found) === withoutCode(expected)) return found
    const message = `${source} is not the contract that the package would run, which comes from ${what} in package.json. Name that contract, or build the project again. If the project has several contracts, declare them under "heddle.contracts" in package.json`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { path: source })
  }
  const started = check(await ask('started', { project: folder }), isStarted ? 'the start script' : `"main": "${main}"`)
  // The sandbox runs `main` even if there is a start script. A `main` that does not load describes nothing.
  const loaded = isStarted && !isMain ? await ask('loaded', { module: folder }).catch(() => undefined) : undefined
  if (loaded !== undefined) check(loaded, `"main": "${main}"`)
  return started
}

/** Leaves out the hashes of code, which differ between a source and its compiled form. */
function withoutCode(metadata: Uint8Array): string | undefined {
  try {
    return JSON.stringify(JSON.parse(Buffer.from(metadata).toString()), (key, value) =>
      Array.isArray(value) && /^x-(tables|events)$/.test(key)
        ? value.map(({ steps, profile, upgrades, ...rest }) => rest)
        : value,
    )
  } catch {
    return undefined
  }
}
