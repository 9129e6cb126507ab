#!/usr/bin/env node
// `npm create heddle FOLDER`. This is plain JavaScript without dependencies, so that a Node that is too old still reaches the version check.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import process from 'node:process'

const manager = process.env.npm_config_user_agent?.startsWith('pnpm/') ? 'pnpm' : 'npm'
// NODE_ENV=production or the user's npm settings may omit the tools.
const INSTALL = { npm: 'npm install --include=dev --no-audit --no-fund', pnpm: 'pnpm install' }

const USAGE = `Usage: ${manager} create heddle FOLDER

Writes a starter project with a typed contract, a test and a client into FOLDER, which must be new or empty, and installs it.

Example:
  $ ${manager} create heddle my-ledger`

function checkNode() {
  const [major, minor] = process.versions.node.split('.').map(Number)
  if ((major === 22 && minor >= 22) || (major === 24 && minor >= 6) || major > 24) return
  throw new Error(`Heddle does not run on Node ${process.versions.node}; install Node 24.6 or later, or Node 22 from 22.22 on`)
}

function checkFolder(folder, files, foreignEntry) {
  if (!existsSync(folder)) return
  if (!statSync(folder).isDirectory()) throw new Error(`${folder} is a file; name a new or empty folder`)
  const isInTheWay = (entry) => entry.name in files || !foreignEntry.test(entry.isDirectory() ? `${entry.name}/` : entry.name)
  if (readdirSync(folder, { withFileTypes: true }).some(isInTheWay))
    throw new Error(`${folder} is not empty; name a new or empty folder`)
}

function writeStarter(folder, files) {
  try {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), text, { flag: 'wx' })
    }
  } catch (cause) {
    throw new Error(`cannot write to ${folder} (${cause.code}); name another folder`, { cause })
  }
}

/** Returns the text to print. */
function create(args) {
  if (args.includes('--help') || args.includes('-h')) return USAGE
  checkNode()
  const [given] = args
  if (!given) throw new Error(`name a folder for the project\n${USAGE}`)
  if (args.length > 1 || given.startsWith('-'))
    throw new Error(`expected one folder and no options; put a name with spaces in quotes\n${USAGE}`)
  const folder = resolve(given)
  const starter = JSON.parse(readFileSync(new URL('../dist/starter.json', import.meta.url), 'utf8'))
  checkFolder(folder, starter[manager], new RegExp(starter.foreignEntry))
  writeStarter(folder, starter[manager])
  process.stderr.write(`create-heddle: installing the project with ${manager}\n`)
  // Package managers are batch files on Windows, which only a shell can start.
  if (spawnSync(INSTALL[manager], { cwd: folder, shell: true, stdio: 'inherit' }).status !== 0)
    throw new Error(
      `the project is written but not installed; fix the problem above, and run \`${manager} install\` in ${folder}`,
    )
  const quoted = /^[\w@./:-]+$/.test(given) ? given : `'${given.replaceAll("'", "'\\''")}'`
  const enter = folder === process.cwd() ? '' : `  cd ${quoted}\n`
  return `Created a contract, a test and a client in ${folder}. Next:\n${enter}  ${manager} test\n  npx heddle dev`
}

try {
  // pnpm passes on the `--` that npm needs before an option.
  process.stdout.write(`${create(process.argv.slice(2).filter((arg) => arg !== '--'))}\n`)
} catch (error) {
  process.stderr.write(`create-heddle: ${error.message}\n`)
  process.exitCode = 1
}
