import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { chaincodePackage, tar } from '../../../test/support/lifecycle/packages/package.fixture.ts'
import { packageSource } from '../running/installed-chaincode.ts'
import { LifecycleRefusal } from '../system-chaincode/refusal.ts'
import { codeFiles, MAX_DESCRIPTION_BYTES, parseChaincodePackage } from './chaincode-package.ts'
import { INDEX_FOLDER, parseIndexFiles } from './index-files.ts'

describe('a package that expands greatly', () => {
  it('is refused when it is new, and stays usable if an earlier release installed it', async () => {
    const contents = await parseChaincodePackage(chaincodePackage('cc', 'node', { 'src/data': 'a'.repeat(25 << 20) }))
    await expect(codeFiles(contents, true)).rejects.toThrow('error reading as gzip stream')
    expect((await codeFiles(contents)).get('src/data')).toHaveLength(25 << 20)
  })
})

describe('the archive of the code', () => {
  const entry = (name: string, content: string | Uint8Array, type = '0') => tar({ [name]: content }, type).subarray(0, -1024)
  const filesOf = (...entries: Uint8Array[]) =>
    codeFiles({ label: 'cc', type: 'node', path: '', code: gzipSync(Buffer.concat(entries)) })
  const hidden = entry('src/index.js', 'hidden')
  const records = entry('pax', '6 a=b\n'.repeat(100_000), 'x')

  it.each([
    ['a name that no file can have', [entry('long', 'a/'.repeat(2_049), 'L'), entry('a', '')], 'a name is longer'],
    ['very large headers', [records, records, entry('a', '')], 'the headers of an entry exceed'],
    [
      'a file that tar takes for the content of another',
      [entry('pax', '13 size=1024\n', 'x'), entry('a', ''), hidden],
      'ambiguous',
    ],
    ['a folder whose content tar takes for a file', [entry('src/', hidden, '5')], 'ambiguous'],
  ])('is refused with %s', async (_, entries, reason) => {
    await expect(filesOf(...entries)).rejects.toThrow(reason)
  })

  it('may repeat the size of a file in a pax header', async () => {
    const files = await filesOf(entry('pax', '10 size=2\n10 path=b\n', 'x'), entry('a', 'ab'), entry('c', 'c'))
    expect([...files.keys()]).toEqual(['b', 'c'])
  })
})

describe('the JSON files of a package', () => {
  const padding = ' '.repeat(MAX_DESCRIPTION_BYTES)

  it.each([
    ['is very large', `{"label":"cc"}${padding}`],
    ['has a label that cannot be converted to a string', '{"label":{"toString":1}}'],
  ])('are refused if metadata.json %s', async (_, metadata) => {
    const bytes = gzipSync(tar({ 'metadata.json': metadata, 'code.tar.gz': gzipSync(tar({})) }))
    await expect(parseChaincodePackage(bytes)).rejects.toThrow(LifecycleRefusal)
  })

  it('are refused if connection.json is very large', async () => {
    const bytes = chaincodePackage('cc', 'ccaas', { 'connection.json': `{"address":"host:1"}${padding}` })
    await expect(packageSource('id', await parseChaincodePackage(bytes), 'peer0')).rejects.toThrow('connection.json exceeds')
  })

  it('share one limit if they are indexes, which stay in memory', () => {
    const content = Buffer.from(`{"index":{"fields":["a"]}}${padding.slice(MAX_DESCRIPTION_BYTES / 2)}`)
    const { indexes, problems } = parseIndexFiles(
      new Map(['a', 'b'].map((name) => [`${INDEX_FOLDER}/indexes/${name}.json`, content])),
    )
    expect(indexes.map(({ name }) => name)).toEqual(['a'])
    expect(problems).toEqual([expect.stringContaining('b.json exceeds the limit')])
  })
})
