// What a registry shows of each package. scripts/stage-release.ts adds the links to the repository.
import { expect, it } from 'vitest'
import repository from '../package.json' with { type: 'json' }
import { PACKAGES } from '../packages/cli/src/packages/catalog.ts'
import { heddlePackageOf, packages } from './package-tree.ts'

const { version, license, engines } = repository

it.each(packages)('$name has complete metadata, and the version of the release', ({ name, manifest, dependencies }) => {
  expect(manifest).toMatchObject({
    name: name === 'create' ? 'create-heddle' : `@heddle/${name}`,
    version,
    description: expect.stringMatching(/^(?=.*Heddle).{30,120}$/),
    keywords: expect.arrayContaining(['heddle', 'hyperledger-fabric']),
    author: 'The Heddle contributors',
    license,
    type: 'module',
    // A contract also runs on Fabric's peers, with their Node.
    engines: name === 'contract' ? { node: '>=20' } : engines,
    exports: { './package.json': './package.json' },
    files: expect.arrayContaining([expect.stringMatching(/^dist/)]),
    publishConfig: { access: 'public' },
  })
  for (const field of ['private', 'scripts.preinstall', 'scripts.install', 'scripts.postinstall'])
    expect(manifest).not.toHaveProperty(field)
  expect(Object.entries(dependencies).filter(([each, wanted]) => heddlePackageOf(each) && wanted !== version)).toEqual([])
})

it('heddle add knows every package that a project can use', () => {
  expect([...Object.keys(PACKAGES).map(heddlePackageOf), 'create'].sort()).toEqual(packages.map(({ name }) => name).sort())
})
