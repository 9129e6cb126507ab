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

const linkTo = (command: Command, text: string): string => `[\`${text}\`](#${nameOf(command).replaceAll(' ', '-')})`
const descendants = (command: Command): Command[] => subcommands(command).flatMap((each) => [each, ...descendants(each)])

interface OptionRow {
  readonly name: string
  readonly cells: readonly string[]
  /** Equal for two options only if their whole help is equal. */
  readonly key: string
}

function optionsOf(command: Command): OptionRow[] {
  const help = command.createHelp()
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((each) => {
      const cells = [`\`${each.flags}\``, escaped(help.optionDescription(each)) + (each.mandatory ? ' (required)' : '')]
      return { name: each.long ?? each.flags, cells, key: cells.join() }
    })
}

/** An option that this many commands have is described only once. */
const MIN_COMMON_USES = 7

/** If a name has several meanings, only the most frequent one is common. */
function commonOptions(program: Command): OptionRow[] {
  return [...Map.groupBy(descendants(program).flatMap(optionsOf), ({ key }) => key).values()]
    .filter((uses) => uses.length >= MIN_COMMON_USES)
    .sort((a, b) => b.length - a.length)
    .map(([option]) => option!)
    .filter((option, _, all) => all.find(({ name }) => name === option.name) === option)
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

function section(command: Command, level: string, common: readonly OptionRow[]): string[] {
  const help = command.createHelp()
  const isCommon = (option: OptionRow) => common.some(({ key }) => key === option.key)
  const options = optionsOf(command)
  const line = (label: string, items: string[]) => (items.length === 0 ? [] : [`${label}: ${items.join(', ')}.`])
  return [
    `${level} ${nameOf(command)}`,
    `${sentence(command.description())}.`,
    // Without arguments, the usage would only repeat the heading.
    ...(command.registeredArguments.length === 0 ? [] : [`\`\`\`text\n${help.commandUsage(command)}\n\`\`\``]),
    ...table(
      'Argument',
      command.registeredArguments
        .filter(({ description }) => description !== '')
        .map((each) => [`\`${each.name()}\``, escaped(help.argumentDescription(each))]),
    ),
    ...table(
      'Option',
      options.filter((option) => !isCommon(option)).map(({ cells }) => cells),
    ),
    ...line(
      '[Common options](#common-options)',
      options.filter(isCommon).map(({ name }) => `\`${name}\``),
    ),
    ...line(
      'Subcommands',
      subcommands(command).map((each) => linkTo(each, each.name())),
    ),
    ...notes(command),
    ...subcommands(command).flatMap((each) => section(each, `${level}#`, common)),
  ]
}

/** Renders docs/reference/cli.md from the definitions of the commands. */
export function renderCliReference(): string {
  // No command runs, so nothing uses the output.
  const program = commandLine({} as Output)
  const common = commonOptions(program)
  return `${[
    '# Command line',
    'In a project, run the `heddle` command as `npx heddle`. Add `--help` to any command to see its part of this page.\n' +
      'The [README of `@heddle/cli`](../../packages/cli/README.md) shows how the commands work together.',
    '`npm run docs:reference` generates this page from the code.',
    ...table(
      'Command',
      subcommands(program).map((each) => [linkTo(each, nameOf(each)), sentence(each.description())]),
    ),
    '## Common options',
    'Many commands share these options. The section of each command names the ones that it takes.',
    ...table(
      'Option',
      common.map(({ cells }) => cells),
    ),
    ...subcommands(program).flatMap((command) => section(command, '##', common)),
    '## Exit codes',
    ...table('Code', Object.entries(EXIT_MEANINGS)),
  ].join('\n\n')}\n`
}
