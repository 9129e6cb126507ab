import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock as clock, seededRandom } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { openClientTls } from './client-tls.ts'
import { openTlsAuthority } from './tls-authority.ts'

it('leaves a TLS CA from a later release unchanged and does not suggest removing it', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-tlsca-'))
  const open = () => openTlsAuthority(folder, 'peer', 'Org1', { clock, random: seededRandom('tls') })
  try {
    const file = join((await open()).path, 'tlsca', 'authority.json')
    const later = JSON.stringify({ ...JSON.parse(await readFile(file, 'utf8')), version: 2 })
    await writeFile(file, later)
    await expect(open()).rejects.toMatchObject({
      code: 'NETWORK_DATA_CORRUPT',
      message: expect.stringMatching(/format version 2, this release knows 1: use the release that wrote it$/),
    })
    expect(await readFile(file, 'utf8')).toBe(later)
  } finally {
    await rm(folder, { recursive: true })
  }
})

it("stores only the administrator's TLS client certificate", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-tlsca-'))
  const environment = { clock, random: seededRandom('tls') }
  try {
    const { path } = await openTlsAuthority(folder, 'peer', 'Org1', environment)
    for (const user of ['admin', 'user1', 'admin@partner.example'])
      expect(await openClientTls(folder, 'peer', 'Org1', user, environment)).toBeDefined()
    expect(await readdir(join(path, 'users'))).toEqual(['Admin@org1'])
  } finally {
    await rm(folder, { recursive: true })
  }
})
