// `npm run create -- FOLDER`: writes the starter project with an archive of every package, and installs it. run.mjs has checked the
// folder and built the packages. It adds `--with-node` if the user's own Node is too old for the project.
import { mkdirSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import process from 'node:process'
import { starterFiles } from '../packages/cli/src/init/starter.ts'
import { quoted } from '../packages/cli/src/output.ts'
import { jsonText, readManifest } from '../packages/cli/src/packages/manifest.ts'
import { VENDOR } from '../packages/cli/src/packages/specifiers.ts'
import { writeFiles } from '../packages/cli/src/plugin/package-files.ts'
import { log, npm, packArchives } from './npm.ts'

const folder = process.argv[2]!
const withNode = process.argv.includes('--with-node')

const ABOUT_ARCHIVES = `
Heddle's packages are installed from their archives in \`${VENDOR}/\`, so commit that folder. \`heddle add\` takes further packages from there too.

To upgrade Heddle, run \`npx --allow-git=root GIT_URL upgrade\` with the URL of Heddle's repository, and commit what it changes.
`

function fail(line: string): never {
  log(line)
  process.exit(1)
}

/** Packs every package into the project. If that fails, it leaves nothing behind. */
async function pack(destination: string): Promise<void> {
  let created: string | undefined
  try {
    created = mkdirSync(destination, { recursive: true })
    await packArchives(destination)
  } catch (error) {
    if (created !== undefined) rmSync(created, { recursive: true })
    fail(`${(error as Error).message}\ncannot write the packages to ${destination}; remove the cause or name another folder`)
  }
}

const archives = join(folder, VENDOR)
await pack(archives)
const files = await starterFiles(folder, { kind: 'archives', folder: archives, owner: folder })
files['README.md'] += ABOUT_ARCHIVES
if (withNode) {
  // npm puts the Node of these packages first on the path of a script, and the heddle command finds it by itself.
  const { optionalDependencies } = readManifest(join(import.meta.dirname, 'node'))
  files['package.json'] = jsonText({ ...JSON.parse(files['package.json']!), optionalDependencies })
  log(`your Node is too old for Heddle, so the project installs Node ${process.versions.node} for its scripts`)
}
writeFiles(folder, files)
// NODE_ENV=production or the user's npm settings may omit the tools and the native parts of libraries.
await npm('installing the project', folder, 'install', '--include=dev', '--include=optional', '--no-audit', '--no-fund').catch(
  (error: Error) =>
    fail(`${error.message}\nthe project is written but not installed; remove the cause and run npm install in ${folder}`),
)
const path = relative(process.cwd(), folder)
const enter = path === '' ? '' : `  cd ${quoted(path.startsWith('..') ? folder : path)}\n`
const useNode = withNode ? '  export PATH="$PWD/node_modules/.bin:$PATH" # in each terminal, for the newer Node\n' : ''
process.stdout.write(
  `Created a contract, a test and a client in ${folder}. Next:\n${enter}${useNode}  npm test\n  npx heddle dev\n`,
)
