import type { Command } from 'commander'
import type { add } from '../actions/add.ts'
import { type Output, table } from '../output.ts'
import { PACKAGES, shortName } from '../packages/catalog.ts'
import { example } from './options.ts'

/** `heddle add NAME...`. The installer has the same command with an action of its own. */
export function addCommand(
  program: Command,
  output: Output,
  action: typeof add = async (...args) => (await import('../actions/add.ts')).add(...args),
): void {
  const list = table(Object.entries(PACKAGES).map(([name, purpose]) => ['', shortName(name), purpose]))
  program
    .command('add')
    .description("install further packages of Heddle at this command's version, with the project's package manager")
    .argument('<names...>', 'package names without @heddle/')
    .option('--json', 'print one JSON object')
    .addHelpText('after', `\nPackages:\n${list}${example('heddle add explorer', 'heddle add consensus-kafka statedb-postgres')}`)
    .action((names: string[], { json }: { json?: true }) => action(names, '.', json === true, output))
}
