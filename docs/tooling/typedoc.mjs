// Writes the API pages from the docstrings, or with `--check` only says what is missing: a part of the public API without a docstring is an
// error, and so is a type that it takes or gives and nobody can import. `npm run docs` calls it.
import { existsSync, readdirSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Application } from 'typedoc'
import { unpublishedTypes } from './published-types.mjs'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '../..')
const isCheck = process.argv.includes('--check')
const tsconfig = resolve(root, 'docs/tooling/tsconfig.json')
const packageFile = (path) => resolve(root, 'packages', path)

/** Returns the source files of a package's public entries. */
function entriesOf(name) {
  const folder = packageFile(`${name}/src/entries`)
  const others = existsSync(folder) ? readdirSync(folder).map((file) => resolve(folder, file)) : []
  return [packageFile(`${name}/src/index.ts`), ...others]
}

const PACKAGES = ['sdk', 'api', 'core', 'consensus-kit', 'storage', 'identity-x509', 'chaincode-node', 'testkit', 'compare']
const entries = PACKAGES.flatMap(entriesOf)
const entriesExcept = (...paths) => entries.filter((entry) => !paths.map(packageFile).includes(entry))
// The model is Fabric's own messages, which their .proto files document: pages for it, but no demand for docstrings.
const MODEL = 'api/src/entries/model.ts'
// This entry hands Heddle's internals to the testkit, so it gets no pages.
const TESTING = 'sdk/src/entries/testing.ts'

const app = await Application.bootstrap({
  name: 'Heddle',
  entryPoints: isCheck ? entriesExcept(TESTING, MODEL) : entriesExcept(TESTING),
  tsconfig,
  // The build and the tests check types; this TypeScript is another one.
  skipErrorChecking: true,
  excludePrivate: true,
  excludeInternal: true,
  excludeExternals: true,
  readme: 'none',
  sort: ['source-order'],
  out: resolve(root, 'docs/api'),
  logLevel: isCheck ? 'Error' : 'Warn',
  validation: { notExported: false, invalidLink: !isCheck, notDocumented: false },
})

const project = await app.convert()
if (project === undefined) process.exit(1)

const isDocumented = (reflection) =>
  reflection.hasComment() || (reflection.signatures ?? []).some((signature) => signature.hasComment())
/** Every export of every entry point; what is exported twice is a reference the second time. */
const undocumented = (project.children ?? [])
  .flatMap((entry) => entry.children ?? [])
  .filter((reflection) => !reflection.isReference() && !isDocumented(reflection))

if (isCheck) {
  for (const { name, sources } of undocumented) {
    console.error(`${name} has no docstring (${sources?.[0]?.fileName ?? 'unknown file'})`)
  }
  const checked = entriesExcept(TESTING, MODEL, 'sdk/src/entries/inspect.ts')
  // A plugin must be able to name these types without core or the SDK.
  const forPlugins = ['api', 'consensus-kit', 'storage', 'identity-x509', 'chaincode-node'].flatMap(entriesOf)
  const unpublished = [
    ...unpublishedTypes({ root, tsconfig, entryPoints: entriesExcept(TESTING), checked }),
    ...unpublishedTypes({
      root,
      tsconfig,
      entryPoints: forPlugins,
      checked: forPlugins.filter((each) => checked.includes(each)),
    }),
  ]
  for (const line of unpublished) console.error(line)
  process.exitCode = undocumented.length + unpublished.length === 0 ? 0 : 1
} else {
  app.validate(project)
  await app.generateDocs(project, resolve(root, 'docs/api'))
  console.error(`docs/api/index.html: ${app.logger.warningCount} warnings`)
}
