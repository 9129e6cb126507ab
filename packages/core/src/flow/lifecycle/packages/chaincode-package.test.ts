import { describe, expect, it } from 'vitest'
import { chaincodePackage } from '../../../../test/support/lifecycle/packages/package.fixture.ts'
import { codeFiles, parseChaincodePackage } from './chaincode-package.ts'

describe('a package that expands greatly', () => {
  it('is refused when it is new, and stays usable if an earlier release installed it', async () => {
    const contents = await parseChaincodePackage(chaincodePackage('cc', 'node', { 'src/data': 'a'.repeat(25 << 20) }))
    await expect(codeFiles(contents, true)).rejects.toThrow('error reading as gzip stream')
    expect((await codeFiles(contents)).get('src/data')).toHaveLength(25 << 20)
  })
})
