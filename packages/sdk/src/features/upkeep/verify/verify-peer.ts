import { join, relative, sep } from 'node:path'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { levelStateDb } from '@heddle/storage/internal/state-db/level/plugin'
import { VerifyError } from '../../../ledger-tools/offline/errors.ts'
import { stateFolderIn } from '../../../ledger-tools/offline/ledger-folder.ts'
import { ScratchFolder } from '../../../ledger-tools/offline/scratch-folder.ts'
import { configuredNodes, openStoppedNode, stateDbOf } from '../../../ledger-tools/stopped-node.ts'
import type { VerifyReport } from './report.ts'
import { versionOf } from './stored-state.ts'
import { replayFolder, type VerifyFolderOptions, verifyFolder } from './verify-folder.ts'

/**
 * Like `verifyFolder`, but uses the network's identity plugin, and compares the state in whichever database the configuration gives the peer. Unless that is
 * LevelDB, the peer must be stopped.
 *
 * @param folder a folder of one of the network's peers that contains one ledger
 * @throws VerifyError; DiskError DISK_LOCKED if the peer is running; StateError if the database cannot be reached
 */
export async function verifyPeer(config: NetworkConfig, folder: string, given: VerifyFolderOptions = {}): Promise<VerifyReport> {
  const options = given.identity === undefined ? { ...given, identity: config.identity, base: config.base } : given
  const nodes = new DataFolder(config.folder ?? '').nodes
  // NODE/ledgers/CHANNEL/state
  const [node = '', , channel] = relative(nodes, (await stateFolderIn(folder)) ?? nodes).split(sep)
  const peer = configuredNodes(config).find(({ name, role }) => name === node && role === 'peer')
  if (peer === undefined || channel === undefined) {
    const message = `${folder} is not the ledger of one peer of this network, such as ${join(nodes, 'PEER/ledgers/CHANNEL')}`
    throw new VerifyError('VERIFY_NO_LEDGER', message, { folder })
  }
  const plugin = await stateDbOf(config, node)
  if (plugin.name === levelStateDb.name || !plugin.capabilities.durable) return verifyFolder(folder, options)

  await using stopped = await openStoppedNode(config, peer)
  const stores = stopped.own(await plugin.create(stopped.context))
  const state = stopped.own(await stores.open(channel))
  await state.open?.()
  await using scratch = await ScratchFolder.create()
  const stored = { savePoint: () => state.savePoint(), entries: () => state.entries(), reader: () => state }
  const stateVersion = await versionOf((await stateFolderIn(folder))!)
  return await (await replayFolder(folder, scratch, { ...options, state: stored, stateVersion })).report()
}
