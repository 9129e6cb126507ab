import { EXIT_MEANINGS } from '../packages/cli/src/exit.ts'
import type { Output } from '../packages/cli/src/output.ts'
import { commandLine } from '../packages/cli/src/program.ts'

type Command = ReturnType<typeof commandLine>

const nameOf = (command: Command): string => (command.parent === null ? '' : `${nameOf(command.parent)} `) + command.name()
const subcommands = (command: Command): Command[] => command.createHelp().visibleCommands(command)
/** Escapes the characters that Markdown would interpret, except within backticks. */
const escaped = (text: string): string => text.replace(/`[^`]*`|[<*]/g, (found) => (found.length > 1 ? found : `\\${found}`))
const sentence = (text: string): string => escaped(text[0]!.toUpperCase() + text.slice(1))

function table(heading: string, rows: readonly (readonly string[])[]): string[] {
  const lines = [[heading, 'Meaning'], ['---', '---'], ...rows].map(
    (row) => `| ${row.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`,
  )
  return rows.length === 0 ? [] : [lines.join('\n')]
}

function overview(command: Command): string[] {
  const linkTo = (name: string) => `[\`${name}\`](#${name.replaceAll(' ', '-')})`
  return table(
    'Command',
    subcommands(command).map((each) => [linkTo(nameOf(each)), sentence(each.description())]),
  )
}

/** Returns the notes and examples that follow the options in a command's help. Commander can only print them. */
function notes(command: Command): string[] {
  let printed = ''
  command
    .configureHelp({ formatHelp: () => '' })
    .configureOutput({ writeOut: (text) => (printed += text) })
    .outputHelp()
  return printed
    .trim()
    .split(/\n\n|\n(?=Examples?:)/)
    .filter((part) => part !== '')
    .map((part) => {
      if (/^Examples?:/.test(part)) return `${part.replace('\n', '\n\n```sh\n').replace(/^ {2}\$ /gm, '')}\n\`\`\``
      return /^ /m.test(part) ? `\`\`\`text\n${part}\n\`\`\`` : escaped(part)
    })
}

function section(command: Command, level: string): string[] {
  const help = command.createHelp()
  const options = command.options.filter(({ hidden }) => !hidden)
  return [
    `${level} ${nameOf(command)}`,
    `${sentence(command.description())}.`,
    `\`\`\`text\n${help.commandUsage(command)}\n\`\`\``,
    ...table(
      'Argument',
      command.registeredArguments
        .filter(({ description }) => description !== '')
        .map((each) => [`\`${each.name()}\``, escaped(help.argumentDescription(each))]),
    ),
    ...table(
      'Option',
      options.map((each) => [`\`${each.flags}\``, escaped(help.optionDescription(each)) + (each.mandatory ? ' (required)' : '')]),
    ),
    ...overview(command),
    ...notes(command),
    ...subcommands(command).flatMap((each) => section(each, `${level}#`)),
  ]
}

/** Renders docs/reference/cli.md from the definitions of the commands. */
export function renderCliReference(): string {
  // No command runs, so nothing uses the output.
  const program = commandLine({} as Output)
  return `${[
    '# Command line',
    'In a project, run the `heddle` command as `npx heddle`. Add `--help` to any command to see its part of this page.\n' +
      'The [README of `@heddle/cli`](../../packages/cli/README.md) shows how the commands work together.',
    '`npm run docs:reference` generates this page from the code.',
    ...overview(program),
    ...subcommands(program).flatMap((command) => section(command, '##')),
    '## Exit codes',
    ...table('Code', Object.entries(EXIT_MEANINGS)),
  ].join('\n\n')}\n`
}
