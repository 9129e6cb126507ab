// Runs a task of this repository, even in a fresh clone: installs from the lockfile, selects the lockfile's Node, builds what changed and starts
// the task. It needs only Node 20 and npm. Each step logs one line to standard error; standard output belongs to the task.
import { spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { basename, delimiter, dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'

const root = resolve(dirname(fileURLToPath(import.meta.url)), '..')
const [task, ...args] = process.argv.slice(2)
// npm runs scripts in the root; paths in arguments are relative to the user's working directory.
const userFolder = process.env.INIT_CWD ?? process.cwd()

const log = (line) => process.stderr.write(`heddle: ${line}\n`)
const fail = (line) => {
  log(line)
  process.exit(1)
}

/** V8 options that some supported Node versions lack. An unknown option makes Node exit. */
const RECENT_OPTIONS = ['--external-memory-accounted-in-global-limit', '--invocation-count-for-turbofan=500']

// With thousands of transactions in flight, objects outlive a small young generation and are copied twice: nearly all of them with Node's
// default of 16 MiB, few with 256 MiB. Four garbage collector threads would compete with the signature workers for two cores. Each transaction
// allocates about 25 KB outside the heap; by default every 64 MB of that triggers a full collection, so it is counted like heap memory instead.
// Much of the code runs once per transaction, and by default would be optimized only after 3,000 of them.
const LOAD_OPTIONS = ['--min-semi-space-size=256', '--max-semi-space-size=256', '--v8-pool-size=2', ...RECENT_OPTIONS]

function supportedOptions(options) {
  if (!options.some((option) => RECENT_OPTIONS.includes(option))) return options
  const { stdout } = spawnSync(node, ['--v8-options'], { encoding: 'utf8' })
  return options.filter((option) => !RECENT_OPTIONS.includes(option) || stdout.includes(option.split('=')[0]))
}

const CREATE_USAGE = `Usage: npm run create -- FOLDER

Writes a starter project with a typed contract, a test and a client into FOLDER, which must be new or empty, and installs it.
The project gets an archive of every Heddle package, so it does not need this clone afterward. It installs only those that a contract needs,
and \`npx heddle add\` installs the others.
`

const DOCS_USAGE = `Usage: npm run docs -- [--serve] [--port PORT] [--base PATH]

Builds the documentation site into docs/dist. The build fails if a link is broken or an export has no docstring.

  --serve      serve the site on this machine after building it
  --port PORT  the port for --serve; 0 picks a free one (default: 4173)
  --base PATH  the path under which the site is hosted, such as /heddle/ (default: /)
`

/**
 * The tasks. Each lists the programs that it runs in order, as [file, arguments, options], and whether it needs the build, or only
 * that of the packages. `check` examines the arguments before anything is installed. `tools` is a folder with its own lockfile, which only
 * that task installs. `advice` is the last line of a failure.
 */
const tasks = {
  build: { about: 'compile every package', steps: () => [] },
  create: {
    about: 'write a starter project that does not need this clone: npm run create -- FOLDER',
    check: checkNewProject,
    build: 'packages',
    steps() {
      // Once the clone is installed, npm runs this script with the lockfile's Node, which is not the user's.
      const options = isSupportedNode(process.env.npm_node_execpath ?? process.execPath) ? [] : ['--with-node']
      return [['scripts/create.ts', [resolve(userFolder, args[0]), ...options]]]
    },
  },
  prepare: {
    about: 'build the package that installs Heddle into a project; npm runs this for `npm pack` and `npm install GIT_URL`',
    check() {
      // npm also runs this script after every installation in a clone. Only when it packs a folder does it give that folder's path.
      if (!isAbsolute(process.env.npm_package_resolved ?? '')) process.exit(0)
      // The npm commands that this task runs must not inherit these.
      for (const name of ['npm_package_resolved', 'npm_config_dry_run']) delete process.env[name]
    },
    // npm installs the dependencies of a Git repository itself.
    install: process.env.npm_command === 'pack',
    build: 'packages',
    advice:
      'Heddle could not be built. Remove the cause above and try again, or choose another commit or tag with GIT_URL#REF. ' +
      'To investigate, run `npm pack` in a clone of Heddle.',
    steps: () => [['scripts/installer/build.ts', []]],
  },
  start: {
    about: 'run the letter of credit',
    steps: () => [['examples/letter-of-credit/dist/main.js', args, { nodeArgs: LOAD_OPTIONS }]],
  },
  test: {
    about: 'lint, type-check and run the fast tests',
    steps: () => [
      [
        'node_modules/@biomejs/biome/bin/biome',
        ['ci', '--diagnostic-level=error', '--reporter=summary', '.'],
        { quiet: true, log: 'lint and format' },
      ],
      ['node_modules/oxlint/bin/oxlint', ['.'], { quiet: true, log: 'check for dropped promises' }],
      ['node_modules/typescript/bin/tsc', ['-p', 'tsconfig.test.json'], { log: 'type-check the tests' }],
      ...pageFolders().map((folder) => ['node_modules/typescript/bin/tsc', ['-p', folder]]),
      [
        'node_modules/vitest/vitest.mjs',
        ['run', '--project=units', '--project=services', '--project=isolated', ...args],
        { log: 'tests', cwd: root },
      ],
    ],
  },
  lint: {
    about: 'check lint rules and formatting',
    steps: () => [
      ['node_modules/@biomejs/biome/bin/biome', ['check', ...or(args, '.')]],
      ['node_modules/oxlint/bin/oxlint', or(args, '.')],
    ],
  },
  format: {
    about: 'format the sources',
    build: false,
    steps: () => [['node_modules/@biomejs/biome/bin/biome', ['check', '--write', ...or(args, '.')]]],
  },
  bench: { about: 'run a benchmark: npm run bench -- NAME [--json]', steps: bench },
  fuzz: {
    about:
      'feed the decoders a million mutated inputs, search for expensive ones, or flood nodes: npm run fuzz -- [cost | flood]',
    steps() {
      if (args[0] === 'flood') return [['test/system/flood/main.ts', args.slice(1)]]
      if (args[0] !== 'cost') return [['packages/sdk/test/fuzz/main.ts', args]]
      const hooks = pathToFileURL(join(root, 'packages/sdk/test/support/use-built-sources.ts'))
      return [['packages/sdk/test/fuzz/cost/main.ts', args.slice(1), { nodeArgs: ['--expose-gc', `--import=${hooks}`] }]]
    },
  },
  sim: { about: 'test ordering plugins in the deterministic simulator', steps: () => [['packages/testkit/sim/main.ts', args]] },
  nightly: {
    about: 'compare the cost with the last release, and simulate and fuzz with new seeds: npm run nightly -- [CHECK] [--run N]',
    steps: () => [['scripts/nightly.ts', args]],
  },
  soak: {
    about: 'run a network under load for 30 minutes, and then overload it',
    steps: () => vitest('--project=soak', '--reporter=verbose'),
  },
  image: {
    about: 'build the container image, and commit a transaction in it',
    build: false,
    steps: () => [['scripts/image/main.ts', args]],
  },
  verify: {
    about: 'validate a folder of blocks from block 0',
    steps: () => [['packages/cli/dist/main.js', ['verify', ...args]]],
  },
  docs: {
    about: 'build the documentation site: npm run docs -- [--serve]',
    check: docsOptions,
    tools: 'docs/tooling',
    build: false,
    steps: () => [['docs/tooling/main.ts', [JSON.stringify(docsOptions())]]],
  },
  'docs:benchmarks': {
    about: 'write the results in docs/reference/benchmarks.md: npm run docs:benchmarks -- REPORT.json',
    build: false,
    steps: () => [['scripts/benchmark-docs.ts', args]],
  },
  'docs:comparison': {
    about:
      'write the results in docs/guides/choose-consensus.md; with `links` or `committees`, only that table; with a report of `bench model`, its errors',
    steps: () => [['scripts/comparison-docs.ts', args]],
  },
  'docs:reference': {
    about: 'write the references of errors, commands, configuration and protocol limits from the code',
    steps: () => [['scripts/reference-docs.ts', args]],
  },
  'test:slow': {
    about: 'run the test files named *.slow.test.ts',
    // These tests spend a third of their time waiting for timers and other processes.
    steps: () => vitest('--project=slow*', `--maxWorkers=${Math.ceil(availableParallelism() * 1.5)}`),
  },
  'test:chaincode': {
    about: 'run chaincode on three versions of fabric-shim, in Go, in Java and in the sandbox',
    steps: () => vitest('--project=chaincode'),
  },
  'test:browser': {
    about: 'drive the documentation site, the explorer and the letter of credit in Chromium',
    steps: () => vitest('--project=browser'),
  },
  'test:system': {
    about: 'run the tests that start processes or servers: npm run test:system -- [FOLDER] [-t TITLE] [--full]',
    steps: () => vitest('--project=system'),
  },
  'test:cluster': {
    about: 'run the image on a Docker engine and on Kubernetes, which needs root on Linux',
    steps: () => vitest('--project=cluster'),
  },
  'test:fabric': {
    about: "run mixed networks with Fabric's programs, which are in the folder FABRIC_BIN",
    steps() {
      if (process.env.FABRIC_BIN) return vitest('--project=fabric', '--no-file-parallelism')
      log(
        "test:fabric was not run: set FABRIC_BIN to the folder with Fabric's peer, orderer, cryptogen, configtxgen and osnadmin",
      )
      return []
    },
  },
}

if (task === undefined || !(task in tasks)) {
  const width = Math.max(...Object.keys(tasks).map((name) => name.length))
  fail(
    `unknown task ${task ?? '(none)'}; available tasks:\n${Object.entries(tasks)
      .map(([name, { about }]) => `  ${name.padEnd(width)}  ${about}`)
      .join('\n')}`,
  )
}
tasks[task].check?.()
if (tasks[task].advice !== undefined) process.on('exit', (status) => status === 0 || log(tasks[task].advice))
if (tasks[task].install !== false) await install('.')
if (tasks[task].tools !== undefined) await install(tasks[task].tools)
const node = chooseNode()
if (tasks[task].build !== false) build(tasks[task].build)
await runSteps(tasks[task].steps())

/** Vitest rejects options that it does not know, so `--full` reaches the tests as a variable. */
function vitest(...options) {
  const env = args.includes('--full') ? { HEDDLE_TEST_FULL: '1' } : {}
  return [['node_modules/vitest/vitest.mjs', ['run', ...options, ...args.filter((arg) => arg !== '--full')], { cwd: root, env }]]
}

function or(list, ...otherwise) {
  return list.length > 0 ? list : otherwise
}

/** Exits unless the only argument is a folder that can become a project. */
function checkNewProject() {
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(CREATE_USAGE)
    process.exit(0)
  }
  if (args.length !== 1 || /^(-|$)/.test(args[0]))
    fail(`create takes one folder and no options; put a name with spaces in quotes\n${CREATE_USAGE.trimEnd()}`)
  const folder = resolve(userFolder, args[0])
  if (['packages', 'examples'].some((parent) => dirname(folder) === join(root, parent)))
    fail(`npm would treat ${folder} as a workspace of this clone; name a folder elsewhere`)
  if (!existsSync(folder)) return
  if (!statSync(folder).isDirectory()) fail(`${folder} is a file; name a new or empty folder`)
  if (readdirSync(folder).some((name) => name !== '.git')) fail(`${folder} is not empty; name a new or empty folder`)
}

/** Returns the options of the task `docs`, or exits with its usage. */
function docsOptions() {
  const refuse = (reason) => fail(`${reason}\n${DOCS_USAGE.trimEnd()}`)
  const [flag, text] = [{ type: 'boolean' }, { type: 'string' }]
  let values
  try {
    values = parseArgs({ args, options: { serve: flag, port: text, base: text, help: { ...flag, short: 'h' } } }).values
  } catch (error) {
    refuse(error.message)
  }
  const { serve = false, port = '4173', base = '', help } = values
  if (help) {
    process.stdout.write(DOCS_USAGE)
    process.exit(0)
  }
  if (!/^\d+$/.test(port) || Number(port) > 65_535) refuse(`--port must be a number from 0 to 65535, not ${port}`)
  if (values.port !== undefined && !serve) refuse('--port has no effect without --serve')
  const segments = base.split('/').filter((segment) => segment !== '')
  if (!segments.every((segment) => /^[\w~-][\w.~-]*$/.test(segment)))
    refuse(`--base must be a path such as /heddle/, not ${base}`)
  return { serve, port: Number(port), base: ['', ...segments, ''].join('/') }
}

/** Runs `npm ci` in a folder, unless its lockfile is already installed and the development dependencies have not been pruned. */
async function install(folder) {
  const cwd = join(root, folder)
  const lock = join(cwd, 'package-lock.json')
  const stamp = join(cwd, 'node_modules', '.heddle-installed')
  const wanted = createHash('sha256').update(readFileSync(lock)).digest('hex')
  const hasDevDependencies = existsSync(join(cwd, 'node_modules', 'typescript'))
  if (hasDevDependencies && existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return
  log(`installing from ${join(folder, 'package-lock.json')}`)
  const npm = process.env.npm_execpath
  const command = npm === undefined ? ['npm', []] : [process.execPath, [npm]]
  // The compiler and Node are development and optional dependencies, which NODE_ENV=production or the user's npm settings may omit.
  const options = ['--include=dev', '--include=optional', '--no-audit', '--no-fund', '--loglevel=error']
  const child = spawn(command[0], [...command[1], 'ci', ...options], {
    cwd,
    shell: npm === undefined && process.platform === 'win32',
  })
  const output = []
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => output.push(data))
  const started = Date.now()
  const progressTimer = setInterval(() => log(`still installing (${Math.round((Date.now() - started) / 1000)} s)`), 20_000)
  const status = await new Promise((done) => {
    child.on('error', (error) => done(error.message))
    child.on('close', done)
  })
  clearInterval(progressTimer)
  if (status !== 0) fail(`npm ci failed (${status})\n${Buffer.concat(output)}`)
  writeFileSync(stamp, wanted)
}

/** Returns the lockfile's Node or, if there is none for this platform, the current Node if `engines` allows it. */
function chooseNode() {
  const binary = process.platform === 'win32' ? 'node.exe' : 'node'
  for (const file of [`node-${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`]) {
    const path = join(root, 'node_modules', file, 'bin', binary)
    if (existsSync(path) && spawnSync(path, ['--version']).status === 0) return path
  }
  if (isSupportedNode(process.execPath)) return process.execPath
  return fail(
    `this machine has Node ${process.versions.node}, and the lockfile has no Node 24 for ${process.platform}-${process.arch}: install Node 24.6 or later`,
  )
}

/** Whether `engines` allows this Node program. */
function isSupportedNode(path) {
  const [major, minor] = spawnSync(path, ['--version'], { encoding: 'utf8' }).stdout.match(/\d+/g).map(Number)
  return (major === 22 && minor >= 22) || (major === 24 && minor >= 6) || major > 24
}

/** Builds the workspaces in the folder `only`, or all of them. */
function build(only) {
  if (only !== undefined) log(`building the ${only}`)
  const started = Date.now()
  const run = (file, ...options) => {
    const { status, stdout, stderr } = spawnSync(node, [join(root, file), ...options], { cwd: root, encoding: 'utf8' })
    if (status !== 0) fail(`the build failed\n${stdout}${stderr}`)
  }
  const { references } = JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8'))
  const projects = references.map(({ path }) => path).filter((path) => only === undefined || dirname(path) === only)
  run('node_modules/typescript/bin/tsc', '-b', ...(only === undefined ? [root] : projects))
  for (const project of projects) removeStaleOutput(join(root, project))
  run('scripts/bundle/main.ts')
  for (const folder of pageFolders(only)) {
    // Vite has no incremental build, so it runs only if a source or a library has changed.
    const sources = [folder, join(folder, '../src')]
      .flatMap((each) => readdirSync(each, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
    const hash = createHash('sha256').update(readFileSync(join(root, 'package-lock.json')))
    for (const { parentPath, path = parentPath, name } of sources) hash.update(name).update(readFileSync(join(path, name)))
    const [stamp, wanted] = [join(folder, '../dist/ui/.built'), hash.digest('hex')]
    if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) continue
    run('node_modules/vite/bin/vite.js', 'build', folder)
    writeFileSync(stamp, wanted)
  }
  log(`built (${((Date.now() - started) / 1000).toFixed(1)} s)`)
}

/** The compiler keeps the output of a source that was moved or deleted, and `npm pack` would publish it. */
function removeStaleOutput(project) {
  const output = join(project, 'dist')
  if (!existsSync(output)) return
  for (const file of readdirSync(output, { recursive: true }).filter((each) => each.endsWith('.d.ts.map'))) {
    const stem = file.slice(0, -'.d.ts.map'.length)
    if (existsSync(join(project, 'src', `${stem}.ts`))) continue
    for (const suffix of ['.js', '.js.map', '.d.ts', '.d.ts.map']) rmSync(join(output, stem + suffix), { force: true })
  }
}

/** Returns the `ui/` folders of packages and examples, which hold web pages. */
function pageFolders(only) {
  return (only === undefined ? ['packages', 'examples'] : [only])
    .flatMap((parent) => readdirSync(join(root, parent)).map((name) => join(root, parent, name, 'ui')))
    .filter((folder) => existsSync(join(folder, 'index.html')))
}

/** Finds the benchmark NAME, which is `bench/SUBJECT/NAME.bench.ts`. */
function bench() {
  const files = readdirSync(join(root, 'bench'), { recursive: true }).filter((file) => file.endsWith('.bench.ts'))
  const found = new Map(files.map((file) => [basename(file, '.bench.ts'), join('bench', file)]))
  const [name, ...rest] = args
  const file = found.get(name)
  if (file === undefined)
    fail(`unknown benchmark; usage: npm run bench -- NAME [--json], with NAME one of: ${[...found.keys()].sort().join(', ')}`)
  return [[file, rest, { nodeArgs: ['--expose-gc', ...LOAD_OPTIONS] }]]
}

async function runSteps(steps) {
  const path = `${dirname(node)}${delimiter}${process.env.PATH}`
  // Tests start hundreds of processes, which share one compile cache.
  const compiled = task.startsWith('test') ? { NODE_COMPILE_CACHE: join(root, '.cache', 'compiled') } : {}
  for (const [file, stepArgs, options = {}] of steps) {
    if (options.log !== undefined) log(options.log)
    const child = spawn(node, [...supportedOptions(options.nodeArgs ?? []), resolve(root, file), ...stepArgs], {
      cwd: options.cwd ?? (task === 'test' || task === 'lint' || task === 'format' ? root : userFolder),
      stdio: ['inherit', options.quiet ? 2 : 'inherit', 'inherit'],
      env: { ...compiled, ...process.env, ...options.env, PATH: path, HEDDLE_ROOT: root },
    })
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal))
    const status = await new Promise((done) => child.on('exit', (code, signal) => done(signal === null ? code : 128)))
    if (status !== 0) process.exit(status)
  }
}
