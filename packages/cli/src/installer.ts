// The `heddle` command that `npm install GIT_URL` gives. npm cannot install single packages of a Git repository, so it gets this
// program with an archive of each package, and the program moves the archives into the project. scripts/installer/build.ts bundles it.
import process from 'node:process'
import { Command } from 'commander'
import { installRelease } from './actions/install-release.ts'
import { addCommand } from './commands/add.ts'
import { Exit } from './exit.ts'
import { isSupportedVersion, UNSUPPORTED_NODE } from './node-version.ts'
import { terminal } from './output.ts'
import { CLI_MANIFEST } from './packages/manifest.ts'
import { runProgram } from './run-program.ts'

const OTHER_COMMANDS =
  'The other commands come with the first package that you add: run `npx heddle add cli`, or `npx heddle add sdk`.'

const program = new Command('heddle')
  .description('Install Heddle into the project around the working directory.')
  .version(`heddle ${CLI_MANIFEST.version} (node ${process.version})`, '-V, --version', 'print the version')
  .addHelpText('after', `\n${OTHER_COMMANDS}`)
  .exitOverride()
addCommand(program, terminal, installRelease)
program
  .command('upgrade')
  .description("replace the project's packages of Heddle with those of this release")
  .option('--json', 'print one JSON object')
  .action(({ json }: { json?: true }) => installRelease([], '.', json === true, terminal))
program.showHelpAfterError(OTHER_COMMANDS)

if (isSupportedVersion(process.versions.node)) process.exitCode = await runProgram(program, process.argv.slice(2), terminal)
else {
  terminal.log(UNSUPPORTED_NODE)
  process.exitCode = Exit.FAILED
}
