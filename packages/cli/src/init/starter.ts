import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { CommandError } from '../errors.ts'
import type { Output } from '../output.ts'
import { installFiles } from '../packages/install-settings.ts'
import { CLI_FOLDER, CLI_MANIFEST, jsonText } from '../packages/manifest.ts'
import { heddlePackages, type PackageSource, packageSource } from '../packages/specifiers.ts'
import { COMPILER_PACKAGES, TSCONFIG, writeFiles } from '../plugin/package-files.ts'

const STARTER_PACKAGES = ['@heddle/cli', '@heddle/client', '@heddle/contract', '@heddle/fabric', '@heddle/sdk']
const SOURCES = ['src/contract.ts', 'src/client.ts', 'test/contract.ts']

const readme = (manager: string): string => `# assets

\`\`\`sh
${manager} install
${manager} test       # checks the types, and runs test/contract.ts on a network in memory
npx heddle dev # serves src/contract.ts, and deploys it again when it changes
\`\`\`

Leave that running, and use the network from another terminal:

\`\`\`sh
${manager} run client # runs src/client.ts
npx heddle ca enroll ann --attribute role=auditor # adds a user
npx heddle query assets list --as ann
\`\`\`

The chaincode has the name of this package. If you rename it, also change the name in the three TypeScript files.

The project has only the packages that you need to develop a contract. \`npx heddle add explorer\` adds a web page for the ledger to \`heddle dev\`,
and \`npx heddle add --help\` lists the other packages. The contract needs only \`@heddle/contract\`, so Heddle's other packages are development
dependencies. Move them to \`dependencies\` if you deploy a client.
`

/**
 * Returns the files of a project with a typed contract, a test and a client, by path.
 *
 * @param manager the package manager that its README names
 */
export async function starterFiles(folder: string, source: PackageSource, manager = 'npm'): Promise<Record<string, string>> {
  const { '@heddle/contract': contract, ...tools } = await heddlePackages(STARTER_PACKAGES, folder, source)
  const { declaration, rootDir, outDir, ...compilerOptions } = TSCONFIG.compilerOptions
  return {
    ...installFiles({
      name: 'assets',
      version: '0.1.0',
      private: true,
      type: 'module',
      main: 'src/contract.ts',
      files: ['src'],
      engines: CLI_MANIFEST.engines,
      scripts: { test: 'tsc && node --test', client: 'node src/client.ts' },
      dependencies: { '@heddle/contract': contract!, zod: '^4.2.0' },
      devDependencies: { ...tools, ...COMPILER_PACKAGES },
    }),
    'tsconfig.json': jsonText({ compilerOptions: { ...compilerOptions, noEmit: true }, include: ['src', 'test'] }),
    '.gitignore': 'node_modules\n.heddle\ndata\n.env\n*.tar\n*.tar.gz\n',
    'README.md': readme(manager),
    ...Object.fromEntries(SOURCES.map((path) => [path, readFileSync(join(CLI_FOLDER, 'templates/starter', path), 'utf8')])),
  }
}

/**
 * Writes the starter project.
 *
 * @throws CommandError COMMAND_FILE_EXISTS, before it writes anything
 */
export async function writeStarter(folder: string, json: boolean, output: Output): Promise<void> {
  const files = await starterFiles(folder, packageSource(folder))
  const path = Object.keys(files).find((each) => existsSync(join(folder, each)))
  if (path !== undefined)
    throw new CommandError('COMMAND_FILE_EXISTS', `${join(folder, path)} already exists; name a new folder`, { path })
  writeFiles(folder, files)
  if (json) output.json({ event: 'written', folder: resolve(folder), files: Object.keys(files) })
  else
    output.print(
      `Created a contract, a test and a client. Next:\n${folder === '.' ? '' : `  cd ${folder}\n`}  npm install\n  npm test\n`,
    )
}
