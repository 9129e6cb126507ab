import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import type { ProjectType } from '@heddle/api/chaincode-runtime'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { digestOf, inputsOf } from './inputs.ts'

type Files = Readonly<Record<string, string | object>>

let folder: string
beforeEach(() => {
  folder = join(realpathSync(mkdtempSync(join(tmpdir(), 'heddle-inputs-'))), 'project')
})
afterEach(() => rmSync(dirname(folder), { recursive: true }))

function write(files: Files): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), typeof content === 'string' ? content : JSON.stringify(content))
  }
}

/** Each case has the files that are inputs, and then those that are not. */
const CASES: readonly (readonly [title: string, type: ProjectType, inputs: Files, others: Files])[] = [
  [
    'imports, and not the application beside them',
    'node',
    {
      'package.json': { main: 'src/contract.ts', scripts: { start: 'node src/client.ts' } },
      'src/contract.ts': `// It's so.\nimport a from './a.ts'\nexport * from "../../common/b.js"\nconst tables = ['data']`,
      'src/a.ts': "import rates from '../rates.json' with { type: 'json' }\nawait import('./lazy')",
      'src/lazy/index.js': '',
      'rates.json': '',
      '../common/b.ts': '',
      'META-INF/statedb/couchdb/indexes/a.json': '',
    },
    { 'src/client.ts': "import './contract.ts'", 'events.json': '', 'data/a': '', 'README.md': '' },
  ],
  [
    "a contract that calls a table's `require`, and not its client or the ledgers that this names",
    'node',
    { 'package.json': { main: 'src/contract.ts' }, 'src/contract.ts': 'ctx.tables.lots.require({ id }); lots\n.require(key)' },
    { 'src/client.ts': "connect('.heddle/dev')", '.heddle/dev/client.json': '' },
  ],
  [
    'the sources of compiled output, and what the build copies',
    'node',
    {
      'package.json': { main: 'lib/index.js', scripts: { build: 'tsc && npm run copy', copy: 'cp -r schemas/ lib' } },
      'tsconfig.json': { compilerOptions: { outDir: './lib' } },
      'src/index.ts': "import type { A } from './types'",
      'src/types.ts': '',
      'schemas/a.json': '',
    },
    { 'lib/index.js': '', 'src/app.ts': '' },
  ],
  [
    'sources whose output lies beside them',
    'node',
    { 'package.json': {}, 'tsconfig.json': {}, 'index.ts': "import './a.js'", 'a.ts': '' },
    { 'index.js': '', 'a.js': '' },
  ],
  [
    "the start script of Fabric's packages",
    'node',
    { 'package.json': { dependencies: { 'fabric-shim': '2' }, scripts: { start: 'node a.js' } }, 'a.js': '', 'index.js': '' },
    { 'app.js': '' },
  ],
  [
    'files that the code reads',
    'node',
    {
      'package.json': {},
      'index.js':
        "readFileSync(join(__dirname, 'rates.json')); readdirSync('rules'); readFileSync(name + '.csv'); log('.', 'a.log')",
      'rates.json': '',
      'rules/a.txt': '',
      'a.csv': '',
    },
    { 'events.json': '', 'a.log': '' },
  ],
  [
    'the neighbors of a computed import',
    'node',
    { 'package.json': { main: 'cc/index.js' }, 'cc/index.js': 'require(name)', 'cc/a.js': '' },
    { 'app.js': '' },
  ],
  [
    'all code if there are aliases',
    'node',
    { 'package.json': { imports: {} }, 'index.js': '', 'other/a.js': '' },
    { 'events.json': '' },
  ],
  [
    'all code if the source of a bundle is unknown',
    'node',
    { 'package.json': { main: 'build/bundle.js' }, 'src/a.ts': '' },
    { 'build/bundle.js': '', 'events.json': '' },
  ],
  [
    'the packages that Go imports, and embedded files',
    'golang',
    {
      '../go.mod': 'module example.com/m\nreplace other.com/x => ./x',
      '../go.sum': '',
      'main.go': 'import (\n"example.com/m/rules"\n"other.com/x"\n)\n//go:embed forms/*.txt',
      'forms/a.txt': '',
      '../rules/a.go': '',
      '../x/a.go': '',
    },
    { 'main_test.go': '', '../client/main.go': '', 'events.json': '' },
  ],
  [
    "Java's sources and build files",
    'java',
    { 'pom.xml': '', 'src/main/java/build/A.java': '', 'src/main/resources/a.json': '' },
    { 'src/test/java/B.java': '', 'target/a.jar': '', 'events.json': '' },
  ],
]

it.each(CASES)('finds %s', (_, type, inputs, others) => {
  write({ ...inputs, ...others })
  const found = inputsOf({ folder, type }).map((path) => relative(folder, path))
  expect(found.sort()).toEqual(Object.keys(inputs).sort())
})

it('follows a linked package, and not an installed one', () => {
  write({
    'index.js': "require('linked'); require('installed')",
    '../linked/index.js': '',
    'node_modules/installed/index.js': '',
  })
  symlinkSync(join(folder, '../linked'), join(folder, 'node_modules/linked'))
  expect(inputsOf({ folder, type: 'node' })).toEqual([join(folder, '../linked/index.js'), join(folder, 'index.js')])
})

it('has a digest that changes only with the content', () => {
  const digests = ['a', 'a', 'b'].map((content) => {
    write({ 'index.js': content })
    return digestOf([join(folder, 'index.js')])
  })
  expect(digests.map((each) => each === digests[0])).toEqual([true, true, false])
})
