import { execFile, spawnSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { temporaryFolder } from '../support/network/snapshot.fixture.ts'
import { Site } from './damage.fixture.ts'

const PEER = 'peer0.org2'

it('a pruned peer is backed up and verified from a read-only mount', async ({ skip }) => {
  // Permissions do not bind root, as which the tests may run.
  skip(spawnSync('unshare', ['-rm', 'true']).status !== 0, 'it needs a mount namespace')
  const site = await Site.create()
  await site.share('key', 'a private value')
  await site.prune(PEER)
  await site.network.stop()
  const scratch = await temporaryFolder()
  const [config, archive] = [join(scratch, 'network.yaml'), join(scratch, 'peer.tar')]
  await writeFile(config, JSON.stringify({ organizations: ['Org1', 'Org2'], storage: { folder: site.folder } }))
  const program = `import { loadConfigFile } from '@heddle/sdk'
    import { backUpNode, verifyFolder } from '@heddle/sdk/admin'
    const [, config, archive, ledger] = process.argv
    await backUpNode(await loadConfigFile(config), '${PEER}', archive)
    console.log((await verifyFolder(ledger)).verified)`
  const mounted = ['-rm', 'sh', '-c', 'mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" && exec "$@"', site.folder]
  const node = [process.execPath, '--input-type=module', '-e', program, config, archive, site.path(PEER)]
  const { stdout } = await promisify(execFile)('unshare', [...mounted, ...node], { cwd: import.meta.dirname })
  expect(stdout.trim()).toBe('true')
})
