import { readFileSync } from 'node:fs'
import process from 'node:process'
import { Command } from 'commander'
import { addCommand } from './commands/add.ts'
import { backupCommands } from './commands/backup.ts'
import { benchCommand } from './commands/bench.ts'
import { blocksCommand } from './commands/blocks.ts'
import { caCommand } from './commands/ca.ts'
import { chaincodeCommand } from './commands/chaincode.ts'
import { channelCommand } from './commands/channel.ts'
import { completionCommand } from './commands/completion.ts'
import { configCommand } from './commands/config.ts'
import { deployCommand } from './commands/deploy.ts'
import { devCommand } from './commands/dev.ts'
import { exploreCommands } from './commands/explore.ts'
import { fabricCommands } from './commands/fabric.ts'
import { findNetwork } from './commands/find-network.ts'
import { initCommand } from './commands/init.ts'
import { orgCommand } from './commands/org.ts'
import { pluginCommand } from './commands/plugin.ts'
import { privateDataCommand } from './commands/private-data.ts'
import { receiptCommands } from './commands/receipt.ts'
import { snapshotCommand } from './commands/snapshot.ts'
import { stateCommand } from './commands/state.ts'
import { statusCommand } from './commands/status.ts'
import { transactCommands } from './commands/transact.ts'
import { upCommands } from './commands/up.ts'
import { verifyCommand } from './commands/verify.ts'
import { EXIT_MEANINGS } from './exit.ts'
import type { Output } from './output.ts'
import { runProgram } from './run-program.ts'

/** Defines all commands. Their actions are imported only when they run. */
export function commandLine(output: Output): Command {
  const program = new Command('heddle')
    .description('Compose, run and inspect permissioned ledgers modeled on Hyperledger Fabric.')
    .version(version(), '-V, --version', 'print the version')
    .helpCommand(false)
    .showHelpAfterError('(heddle --help shows the commands)')
    .exitOverride()
    .configureOutput({ writeOut: (text) => output.print(text), writeErr: (text) => output.log(text.trimEnd()) })
    .addHelpText('after', '\nRun `heddle help exit-codes` for the meaning of exit statuses.')
    // An action could fail to link against packages of mixed versions, before the SDK gets to run this check.
    .hook('preAction', async () => void (await import('@heddle/sdk/version-check')))
    .hook('preAction', (_, command) => findNetwork(command, output))
  initCommand(program, output)
  addCommand(program, output)
  devCommand(program, output)
  upCommands(program, output)
  deployCommand(program, output, `heddle:${packageVersion()}`)
  statusCommand(program, output)
  transactCommands(program, output)
  blocksCommand(program, output)
  stateCommand(program, output)
  exploreCommands(program, output)
  orgCommand(program, output)
  channelCommand(program, output)
  chaincodeCommand(program, output)
  privateDataCommand(program, output)
  caCommand(program, output)
  snapshotCommand(program, output)
  backupCommands(program, output)
  fabricCommands(program, output)
  verifyCommand(program, output)
  receiptCommands(program, output)
  benchCommand(program, output)
  configCommand(program, output)
  pluginCommand(program, output)
  completionCommand(program, output)
  helpCommand(program, output)
  inherit(program)
  return program
}

/** Runs a command line and returns the exit status. */
export function run(args: readonly string[], output: Output): Promise<number> {
  return runProgram(commandLine(output), args, output)
}

function helpCommand(program: Command, output: Output): void {
  program
    .command('help')
    .description('show help for a command or for the topic exit-codes')
    .argument('[command...]')
    .option('--json', 'print the exit codes as one JSON object')
    .addHelpText('after', '\nExample:\n  $ heddle help chaincode install')
    .action((words: string[], { json }: { json?: true }) => {
      if (words.join(' ') === 'exit-codes') {
        if (json === true) output.json(EXIT_MEANINGS)
        else
          output.print(
            Object.entries(EXIT_MEANINGS)
              .map(([status, meaning]) => `${status.padStart(3)}  ${meaning}\n`)
              .join(''),
          )
        return
      }
      let found: Command = program
      for (const word of words) {
        const next = found.commands.find((each) => each.name() === word)
        if (next === undefined) return void found.parse([word], { from: 'user' })
        found = next
      }
      found.outputHelp()
    })
}

/** Applies the program's output and exit settings to all subcommands. After a usage error, each points to its own help. */
function inherit(command: Command, path = command.name()): void {
  for (const each of command.commands) {
    const own = `${path} ${each.name()}`
    each.copyInheritedSettings(command)
    each.helpCommand(false)
    each.showHelpAfterError(`(${own} --help shows the usage)`)
    inherit(each, own)
  }
}

function version(): string {
  return `heddle ${packageVersion()} (node ${process.version})`
}

function packageVersion(): string {
  const manifest = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }
  return manifest.version
}
