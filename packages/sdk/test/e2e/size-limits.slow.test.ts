import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@heddle/api/utilities'
import { createNetwork } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const MIB = 1024 * 1024

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-'))
  await writeFile(
    join(folder, 'files.cjs'),
    `exports.invoke = async (stub) => {
      for (const [i, size] of stub.getStringArgs().slice(1).entries()) await stub.putState('key' + i, Buffer.alloc(Number(size), 1))
    }`,
  )
})
afterAll(() => rm(folder, { recursive: true }))

describe.each(['inline', 'worker'])('size limits in the %s runtime', (chaincodeRuntime) => {
  const start = (limits = {}) =>
    createNetwork({
      ...{ organizations: ['Org1'], chaincodeRuntime, limits, logger: silentLogger },
      chaincodes: { files: { module: join(folder, 'files.cjs') } },
    })

  it("follow a change of the channel's AbsoluteMaxBytes", async () => {
    await using network = await start()
    const files = network.gateway('Org1').contract('files')
    await expect(files.submit('put', `${11 * MIB}`)).rejects.toThrow("raise the channel's absoluteMaxBytes, or limits.valueBytes")
    await network.channel('main').setBatchSize({ absoluteMaxBytes: 14 * MIB })
    await files.submit('put', `${11 * MIB}`)
    await expect(files.submit('put', `${13 * MIB}`)).rejects.toThrow(`limit of ${12 * MIB}`)
  })

  it('can be configured', async () => {
    await using network = await start({ valueBytes: 1000, readWriteSetBytes: 2500 })
    const files = network.gateway('Org1').contract('files')
    await files.submit('put', '1000', '1000')
    await expect(files.submit('put', '1001')).rejects.toThrow('limit of 1000')
    await expect(files.submit('put', '1000', '1000', '1000')).rejects.toThrow('limits.readWriteSetBytes')
  })
})
