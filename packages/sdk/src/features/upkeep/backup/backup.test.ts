import { createWriteStream } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { createNetwork } from '@heddle/sdk'
import { backUpNode, checkBackup, recoverChannel } from '@heddle/sdk/admin'
import { expect, it, onTestFinished } from 'vitest'

async function stoppedNetwork() {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-backup-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await using network = await createNetwork({ organizations: ['Org1'], storage: { folder } })
  return { config: network.config, folder, files: () => readdir(folder, { recursive: true }) }
}

it("reports a stream's own error, and leaves nothing behind after a failure", async () => {
  const { config, folder, files } = await stoppedNetwork()
  const before = await files()
  await expect(backUpNode(config, 'peer0.org1', createWriteStream(join(folder, 'no/a.tar')))).rejects.toMatchObject({
    code: 'ENOENT',
  })
  const stream = new PassThrough()
  for (const to of [stream, join(folder, 'a.tar')])
    await expect(backUpNode(config, 'peer7.org1', to)).rejects.toMatchObject({ code: 'BACKUP_NOT_POSSIBLE' })
  expect(stream.destroyed).toBe(true)
  await expect(backUpNode(config, 'peer0.org1', join(folder, 'a.tar'), { withkeys: true } as never)).rejects.toThrow('withKeys')
  expect(await files()).toEqual(before)
  const download: Readable = new Readable({ read: () => void download.destroy(new Error('the download failed')) })
  await expect(checkBackup(download)).rejects.toThrow('the download failed')
  await expect(checkBackup(Readable.from([Buffer.alloc(2000, 1)]))).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' })
})

it('requests a recovery only if the options clearly say so', async () => {
  const { config, files } = await stoppedNetwork()
  const records = async () => (await files()).filter((path) => path.includes('recover'))
  for (const options of [{ peerHeight: 5 }, { lost: [], cancel: true }, { lost: [], confirm: async () => false }])
    await expect(recoverChannel(config, 'main', options)).rejects.toMatchObject({ code: 'RECOVERY_NOT_POSSIBLE' })
  const before = await records()
  await recoverChannel(config, 'main', { lost: [] })
  expect(await records()).not.toEqual(before)
})
