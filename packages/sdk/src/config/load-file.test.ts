import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { loadConfigFile } from './load-file.ts'

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-config-'))
})
afterAll(() => rm(folder, { recursive: true }))

const file = async (name: string, text: string | Uint8Array): Promise<string> => {
  const path = join(folder, name)
  await writeFile(path, text)
  return path
}

describe('loadConfigFile', () => {
  it('reads both YAML and JSON', async () => {
    const yaml = await loadConfigFile(
      await file('network.yaml', 'organizations: [Org1, { name: Org2, peers: 2 }]\nchannels:\n  trade:\n'),
    )
    const json = await loadConfigFile(
      await file(
        'network.json',
        JSON.stringify({ organizations: ['Org1', { name: 'Org2', peers: 2 }], channels: { trade: {} } }),
      ),
    )
    expect(yaml.organizations).toEqual(json.organizations)
    expect(yaml.channels).toEqual(json.channels)
    expect(yaml.organizations[1]?.peers).toEqual(['peer0.org2', 'peer1.org2'])
  })

  it('reports the line and column of an unknown key', async () => {
    const path = await file('typo.yaml', 'organizations:\n  - name: Org1\n    pears: 2\n')
    await expect(loadConfigFile(path)).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: `${path}:3:5: organizations[0].pears is unknown; did you mean 'peers'?`,
    })
  })

  it('reports the line and column of a syntax error', async () => {
    const path = await file('broken.yaml', 'organizations: [Org1\nname: x\n')
    await expect(loadConfigFile(path)).rejects.toMatchObject({
      code: 'CONFIG_SYNTAX',
      message: expect.stringContaining(`${path}:`),
    })
  })

  it('supports YAML anchors and merge keys', async () => {
    const text = 'organizations:\n  - &one { name: Org1, peers: 2, clients: [desk] }\n  - { <<: *one, name: Org2 }\n'
    const { organizations } = await loadConfigFile(await file('merge.yaml', text))
    expect(organizations[1]).toMatchObject({ name: 'Org2', peers: ['peer0.org2', 'peer1.org2'], clients: ['desk'] })
    const wrong = await file('merge-typo.yaml', text.replace('peers', 'pears'))
    await expect(loadConfigFile(wrong)).rejects.toThrow("organizations[1].pears is unknown; did you mean 'peers'?")
  })

  it('explains that a version needs quotes', async () => {
    const path = await file('version.yaml', 'organizations: [Org1]\nchaincodes: { cc: { module: ./cc.js, version: 1.0 } }\n')
    await expect(loadConfigFile(path)).rejects.toThrow('chaincodes.cc.version must be a string, not 1: put it in quotes')
  })

  it('rejects text that is not UTF-8, except in comments', async () => {
    const comment = await file('comment.yaml', Buffer.from('# geprüft\norganizations: [Org1]\n', 'latin1'))
    expect((await loadConfigFile(comment)).organizations[0]!.name).toBe('Org1')
    const name = await file('name.yaml', Buffer.from('# geprüft\norganizations: [Bänk]\n', 'latin1'))
    await expect(loadConfigFile(name)).rejects.toMatchObject({
      code: 'CONFIG_SYNTAX',
      message: `${name}:2:17: the text is not valid UTF-8; save it as UTF-8`,
    })
  })

  it('rejects a missing file', async () => {
    await expect(loadConfigFile(join(folder, 'none.yaml'))).rejects.toMatchObject({ code: 'CONFIG_FILE_UNREADABLE' })
  })

  it('rejects aliases that expand without bound', async () => {
    const bomb = [
      'a: &a [x,x,x,x,x,x,x,x,x]',
      ...'bcdefgh'.split('').map((name, i) => `${name}: &${name} [${Array(9).fill(`*${'abcdefg'[i]}`).join(',')}]`),
    ]
    await expect(loadConfigFile(await file('bomb.yaml', bomb.join('\n')))).rejects.toThrow(/alias/i)
  })
})
