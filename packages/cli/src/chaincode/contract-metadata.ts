import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { messageOf } from '@heddle/api/utilities'
import { CONTRACT_METADATA_FILE } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { TarEntry } from './tar.ts'

/**
 * Imports the module of a typed contract, and returns its metadata as a file for its package. Only its author does this. Whoever approves
 * the package reads the file, and so need not run the code.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export async function contractMetadataFile(module: string): Promise<TarEntry> {
  try {
    const { default: contract } = await import(pathToFileURL(resolve(module)).href)
    if (typeof contract?.createClient !== 'function') throw new Error('its default export is not the result of defineContract')
    const { payload } = await contract.invoke({ getStringArgs: () => ['org.hyperledger.fabric:GetMetadata'] })
    return { name: CONTRACT_METADATA_FILE, content: payload }
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--contract ${module}: ${messageOf(cause)}`, { path: module }, { cause })
  }
}
