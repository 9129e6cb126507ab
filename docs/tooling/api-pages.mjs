// Writes one Markdown page for each public entry of each package into the folder that the argument names.
// It fails if an export has no docstring, or if the API accepts or returns a type that users cannot import.
import { globSync, readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { Application, ReflectionKind } from 'typedoc'
import { unpublishedTypes } from './published-types.mjs'

const root = resolve(import.meta.dirname, '../..')

/** These entries serve Heddle's own packages. */
const PRIVATE = /\/(internal\/\*|testing|version-check|grpc-client|client\/(host|protocol)|sdk\/(host|cli))$/
/** These are Fabric's own messages, which its .proto files document. */
const MODEL = '@heddle/api/model'
/** These entries let users look into structures whose types are not all exported. */
const EXPOSES_INTERNALS = [MODEL, '@heddle/api/ledger', '@heddle/sdk/inspect', '@heddle/testkit/simulator']
/** A plugin must be able to name the types of these packages without core or the SDK. */
const FOR_PLUGINS = ['api', 'consensus-kit', 'storage', 'identity-x509', 'chaincode-node']

const entries = globSync('packages/*/package.json', { cwd: root })
  .sort()
  .flatMap((path) => {
    const { name, exports = {} } = JSON.parse(readFileSync(resolve(root, path), 'utf8'))
    return Object.entries(exports)
      .filter(([entry, { types }]) => types !== undefined && !PRIVATE.test(name + entry.slice(1)))
      .map(([entry, { types }]) => ({
        name: name + entry.slice(1),
        file: resolve(root, dirname(path), types.replace('dist/', 'src/').replace('.d.ts', '.ts')),
      }))
  })

const app = await Application.bootstrapWithPlugins({
  name: 'API reference',
  plugin: [import.meta.resolve('typedoc-plugin-markdown')],
  entryPoints: entries.map(({ file }) => file),
  tsconfig: resolve(import.meta.dirname, 'tsconfig.api.json'),
  // The build checks the types, with a newer compiler than the one that typedoc can use.
  skipErrorChecking: true,
  excludePrivate: true,
  excludeInternal: true,
  excludeExternals: true,
  disableSources: true,
  readme: 'none',
  groupOrder: ['Functions', 'Variables', 'Classes', 'Interfaces', 'Type Aliases', '*', 'References'],
  logLevel: 'Error',
  out: process.argv[2],
  router: 'module',
  entryFileName: 'index',
  excludeScopesInPaths: true,
  hidePageHeader: true,
  hideBreadcrumbs: true,
  sanitizeComments: true,
  useHTMLEncodedBrackets: true,
  useHTMLAnchors: true,
  // VitePress numbers equal headings in another order than typedoc, so their anchors must not collide.
  anchorPrefix: 'api-',
  expandParameters: true,
  parametersFormat: 'table',
  propertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  enumMembersFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true },
})

const entryPoints = app.getDefinedEntryPoints()
if (entryPoints === undefined) process.exit(1)
for (const each of entryPoints) each.displayName = entries.find(({ file }) => file === resolve(each.sourceFile.fileName)).name
const project = app.converter.convert(entryPoints)

const isDocumented = (reflection) => reflection.hasComment() || reflection.signatures?.some((signature) => signature.hasComment())
const undocumented = project.children
  .filter(({ name }) => name !== MODEL)
  .flatMap((entry) => entry.children ?? [])
  // A name that is exported twice is a reference the second time.
  .filter((reflection) => !reflection.isReference() && !isDocumented(reflection))
  .map(({ name, parent }) => `${name} (${parent.name}) has no docstring`)

function unpublishedIn(packages) {
  const chosen = entries.filter(({ name }) => packages.includes(name.split('/')[1]))
  return unpublishedTypes({
    root,
    program: entryPoints[0].program,
    entryPoints: chosen.map(({ file }) => file),
    checked: chosen.filter(({ name }) => !EXPOSES_INTERNALS.includes(name)).map(({ file }) => file),
  })
}

const problems = [
  ...undocumented,
  ...unpublishedIn(FOR_PLUGINS),
  ...unpublishedIn([...FOR_PLUGINS, 'client', 'core', 'sdk', 'testkit', 'compare']),
]
for (const line of problems) console.error(line)

// Every error class would otherwise repeat the members of HeddleError. Its entry links to the base class.
for (const member of project.getReflectionsByKind(ReflectionKind.ClassMember))
  if (member.inheritedFrom !== undefined && /.Error$/.test(member.parent.name)) project.removeReflection(member)
await app.generateOutputs(project)
process.exitCode = problems.length > 0 || app.logger.hasErrors() ? 1 : 0
