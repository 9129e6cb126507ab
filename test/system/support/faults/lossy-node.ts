// Stands in for `heddle node start`, on a disk that loses unsynced data when the process ends. With HEDDLE_TEST_IGNORE_SYNC=1 it loses everything.
import { once } from 'node:events'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { createNetworkFromFile, Tokens } from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import { writeBehindDisk } from '@heddle/testkit'

const options = { node: { type: 'string' }, config: { type: 'string' }, json: { type: 'boolean' } } as const
const { node = '', config = '' } = parseArgs({ options, allowPositionals: true }).values
const stopped = once(process, 'SIGTERM')
const disk = () => writeBehindDisk(fileDisk(join(dirname(config), 'data/nodes', node)))
const network = await createNetworkFromFile(config, {
  only: [node],
  overrides: { node: (container) => void container.registerInstance(Tokens.Disk, disk()) },
})
process.stdout.write('{"event":"ready"}\n')
await stopped
await network.stop()
process.exit(0)
